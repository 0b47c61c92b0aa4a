etcd: {replicas: 1}
