apiVersion: v1
data:
  keys.pem: |
    -----BEGIN PUBLIC KEY-----
    MCowBQYDK2VwAyEAM9Mm2G9znptYj5/o1ImNhZRBkFJ18vqdO7OHgQwS2D8=
    -----END PUBLIC KEY-----
kind: ConfigMap
metadata:
  creationTimestamp: "2026-12-26T21:43:08Z"
  name: cozy-etcd-change-log-keys
  namespace: tenant-2
  uid: e60f19db-6da4-480a-a010-ce57918a734d
