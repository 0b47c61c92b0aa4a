# The report on a shared etcd, written from the code that added it. Do not edit the sample.
apiVersion: protection.cozy-etcd.io/v1alpha1
kind: EtcdProtection
metadata:
  name: etcd
  namespace: tenant-a
status:
  health: Healthy
  protection: Protected
  replicas: 3
  readyMembers: 3
  isolation:
    authentication: "Off"
    message: the operator has yet to enable the authentication in spec.auth
