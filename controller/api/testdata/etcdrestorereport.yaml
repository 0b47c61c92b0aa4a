apiVersion: protection.cozy-etcd.io/v1alpha1
kind: EtcdRestoreReport
metadata:
  name: restore
  namespace: tenant-a
data:
  report.json: '{"formatVersion":1}'
  report.txt: Dry run
