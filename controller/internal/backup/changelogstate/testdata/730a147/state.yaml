apiVersion: v1
data:
  application: etcd
  assignment: '{"clusterUID":"a4fa6343-3177-4777-9bf4-d69143e7ffa0","lineage":"a4fa6343-3177-4777-9bf4-d69143e7ffa0","destination":{"endpoint":"http://127.0.0.1:29000","bucket":"backups","prefix":"tenant-1/etcd/","forcePathStyle":true,"credentialsSecretName":"creds"},"flushInterval":"10s"}'
  ledger: '{"plans":["nightly"],"requests":[{"logID":"01284f191a7ad8dd","job":"nightly-29972023-base","at":"2026-12-26T21:43:10.188837876Z"},{"logID":"b9a95912254869ad","job":"nightly-29972024-base","at":"2026-12-26T21:43:19.097501408Z"}]}'
  logs: '{"open":{"head":{"namespace":"tenant-1","application":"etcd","lineage":"a4fa6343-3177-4777-9bf4-d69143e7ffa0","clusterID":"cdf818194e3a8c32","logID":"b9a95912254869ad","start":12,"started":"2026-12-26T21:43:19.061716967Z","stored":12,"chain":"654c15f878154c72968ae9dda4649890860d95e4044380f2f49b83d46833b495","revision":12,"through":"2026-12-26T21:43:19.061716967Z"},"clusterUID":"a4fa6343-3177-4777-9bf4-d69143e7ffa0","destination":{"endpoint":"http://127.0.0.1:29000","bucket":"backups","prefix":"tenant-1/etcd/","forcePathStyle":true,"credentialsSecretName":"creds"},"auth":"false/2"},"ended":[{"head":{"namespace":"tenant-1","application":"etcd","lineage":"a4fa6343-3177-4777-9bf4-d69143e7ffa0","clusterID":"cdf818194e3a8c32","logID":"01284f191a7ad8dd","start":3,"started":"2026-12-26T21:43:10.097548421Z","stored":12,"chain":"ac24f58df7038e69c2e78e006b035d0f90ccd25cd31b573b4f585712fa923810","revision":12,"through":"2026-12-26T21:43:18.90406155Z"},"clusterUID":"a4fa6343-3177-4777-9bf4-d69143e7ffa0","destination":{"endpoint":"http://127.0.0.1:29000","bucket":"backups","prefix":"tenant-1/etcd/","forcePathStyle":true,"credentialsSecretName":"creds"},"auth":"false/1","cause":"AuthChanged"}]}'
  namespace: tenant-1
kind: ConfigMap
metadata:
  creationTimestamp: "2026-12-26T21:43:08Z"
  labels:
    cozy-etcd.io/change-log: "true"
  name: change-log-tenant-1-2304563005d0dbb9
  namespace: tenant-2
  uid: c1f4f2af-1b09-4102-b004-2fd0eb6225d0
