apiVersion: ops.cozy-etcd.io/v1alpha1
kind: EtcdOpsRequest
metadata: {name: recover, namespace: tenant-a}
spec: {clusterRef: {name: etcd}, type: RecoverFromQuorumLoss, backupClassName: etcd-s3}
status:
  phase: Proposed
  volumes:
    - {member: etcd-a, claimUID: uid-a, readAt: "2026-01-02T03:04:05Z", revision: 7, raftIndex: 21, logOnlyEntries: 0, uncommittedEntries: 1}
    - {member: etcd-b, claimUID: uid-b, readAt: "2026-01-02T03:04:05Z", message: the volume has no database}
