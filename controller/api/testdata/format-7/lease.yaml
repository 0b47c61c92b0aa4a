apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: cozy-etcd-protection
  namespace: cozy-etcd-system
  annotations:
    protection.cozy-etcd.io/controller-version: v0.0.0-dev
    protection.cozy-etcd.io/outdated-kubernetes: ""
spec: {leaseDurationSeconds: 60, renewTime: "2026-11-18T10:00:00.000000Z"}
