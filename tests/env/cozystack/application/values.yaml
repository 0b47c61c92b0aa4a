etcd:
  replicas: 3
# Only this fake has that value. The demo builds no other etcd than that of charts/etcd.
fakeEtcdVersion: 3.6.11
