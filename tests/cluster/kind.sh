#!/usr/bin/env bash
# Runs one row on a new kind cluster, and deletes that cluster. This script has never run.
# usage: make test-kind [ROW=…] [KIND_ROUTE=true]
set -euo pipefail
cd "$(dirname "$0")/../.."
name=cozy-etcd-test
kubeconfig=$PWD/bin/kind.kubeconfig

make image REGISTRY=ghcr.io/cozy-etcd VERSION=v0.0.0-kind
mkdir -p bin
kind create cluster --name "$name" --kubeconfig "$kubeconfig" --config tests/cluster/testdata/kind.yaml \
  --image "${KIND_IMAGE:-docker.io/kindest/node:v1.34.0}" --wait 5m
trap 'kind delete cluster --name "$name" --kubeconfig "$kubeconfig"' EXIT
kind load image-archive dist/etcd-controller.oci.tar --name "$name"

# Some rows reach Services from this machine.
if [ "${KIND_ROUTE:-}" = true ]; then
  node=$(kubectl --kubeconfig "$kubeconfig" get node "$name-control-plane" -o 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}')
  sudo ip route replace 10.96.0.0/16 via "$node"
fi

make cluster-install KUBECONFIG="$kubeconfig" CONTROLLER_IMAGE=ghcr.io/cozy-etcd/etcd-controller:0.0.0-kind
make test-cluster KUBECONFIG="$kubeconfig" CREDENTIALS=object-store/etcd-backup-credentials DISK_CLASS=standard ROW="${ROW:-main}"
