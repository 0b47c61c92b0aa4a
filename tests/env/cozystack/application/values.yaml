etcd:
  replicas: 3
