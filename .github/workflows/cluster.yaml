# This workflow has never run, so no release depends on it. It uses the runner's kind, kubectl and Helm.
name: Cluster

on:
  workflow_dispatch:
    inputs:
      row:
        description: The row of tests/cluster/README.md
        type: choice
        default: main
        options: [main, quick-start, runbooks, labeling-policy, claim-policy, admission]

permissions:
  contents: read

jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - run: make test-kind
        env:
          ROW: ${{ inputs.row }}
          KIND_ROUTE: "true"
