apiVersion: v1
data:
  key.pem: LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0tCk1DNENBUUF3QlFZREsyVndCQ0lFSVArdlhCNjZxODdyWWFZRUVYUFcyT1RsREdNKzJGZEZsU0tnN2YwZ3NodWkKLS0tLS1FTkQgUFJJVkFURSBLRVktLS0tLQo=
kind: Secret
metadata:
  creationTimestamp: "2026-12-26T21:43:08Z"
  name: cozy-etcd-change-log-key
  namespace: tenant-2
  uid: 2594eb22-b814-4e9b-86ea-9b52f56b8b92
type: Opaque
