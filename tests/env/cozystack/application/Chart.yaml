apiVersion: v2
name: kubernetes
description: A fake of Cozystack v1.8.1's Kubernetes application. It has only the application's own etcd, with small keys.
version: 0.0.0
