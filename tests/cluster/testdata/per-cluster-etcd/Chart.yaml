apiVersion: v2
name: kubernetes
version: 0.1.0
