# The fields that were added after release aecc539f, written from the code that added them. Do not edit the sample.
status:
  check:
    terminatingClaims: [etcd-x7k2p]
