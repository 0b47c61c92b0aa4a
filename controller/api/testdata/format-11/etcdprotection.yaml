# The fields that were added after release 90f10fa3, written from the code that added them. Do not edit the sample.
status:
  check:
    crashes: [{member: etcd-x7k2p, oomKilled: true}]
    keepOldVolumesRefused: true
