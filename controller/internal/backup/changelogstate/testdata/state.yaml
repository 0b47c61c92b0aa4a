apiVersion: v1
kind: ConfigMap
metadata:
  name: change-log-tenant-a-b9fc01a82f04244f
  namespace: cozy-etcd-system
  labels: {cozy-etcd.io/change-log: "true"}
data:
  namespace: tenant-a
  application: etcd
  assignment: |-
    {"clusterUID":"5c1f","lineage":"5c1f","destination":{"endpoint":"https://s3.example.org","bucket":"backups","prefix":"tenant-a/etcd/","region":"eu","forcePathStyle":true,"credentialsSecretName":"creds"},"flushInterval":"1m0s"}
  logs: |-
    {"open":{"head":{"namespace":"tenant-a","application":"etcd","lineage":"5c1f","clusterID":"cdf818194e3a8c32","logID":"00000000000000bb","start":900,"started":"2026-12-24T12:07:00Z","stored":940,"chain":"abababababababababababababababababababababababababababababababab","revision":950,"through":"2026-12-24T14:00:00Z"},"clusterUID":"5c1f","destination":{"endpoint":"https://s3.example.org","bucket":"backups","prefix":"tenant-a/etcd/","region":"eu","forcePathStyle":true,"credentialsSecretName":"creds"},"auth":"on/7","mergeFrom":921},"ended":[{"head":{"namespace":"tenant-a","application":"etcd","lineage":"5c1f","clusterID":"cdf818194e3a8c32","logID":"00000000000000aa","start":100,"started":"2026-12-24T03:00:00Z","stored":690,"chain":"abababababababababababababababababababababababababababababababab","revision":700,"through":"2026-12-24T11:59:00Z"},"clusterUID":"5c1f","destination":{"endpoint":"https://s3.example.org","bucket":"backups","prefix":"tenant-a/etcd/","region":"eu","forcePathStyle":true,"credentialsSecretName":"creds"},"auth":"on/7","cause":"Compacted"}],"problem":"the store is unavailable"}
  ledger: |-
    {"plans":["nightly"],"requests":[{"logID":"00000000000000bb","job":"nightly-29968567-base","at":"2026-12-24T12:07:01Z"}],"swept":["0000000000000099"],"mismatches":[{"logID":"00000000000000aa","from":120,"to":400,"since":"2026-12-24T03:00:08Z","finding":"1 missing, 0 extra and 0 changed keys"}],"auditFailed":true}
