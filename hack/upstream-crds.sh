#!/usr/bin/env bash
# Downloads the upstream CRDs with which controller/conformance compares ours. Each project is pinned to a commit.
# usage: hack/upstream-crds.sh DIR
set -euo pipefail
mkdir -p "${1:?name the directory for the CRDs}"
out=$(cd "$1" && pwd)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# checkout REPOSITORY COMMIT changes into a new checkout of that commit.
checkout() {
  git init -q "$scratch/$1"
  cd "$scratch/$1"
  git fetch -q --depth 1 "https://github.com/$1" "$2"
  git checkout -q FETCH_HEAD
}

checkout cozystack/etcd-operator a60dd5667f531b54012849202445a55d845932ec # v0.5.4
cp charts/etcd-operator/crd-bases/*.yaml "$out"

checkout fluxcd/helm-controller c6187842591276f45cbca7adf3e3a5aa5d233328 # v1.5.0
cp config/crd/bases/*_helmreleases.yaml "$out"

checkout cozystack/cozystack bfde94fd26d35c5f0281a1285f194e7ca3041b6a # v1.6.2
cp packages/system/backup-controller/definitions/backups.*.yaml "$out"
cp packages/system/backupstrategy-controller/definitions/*_etcds.yaml "$out"
cp packages/system/cozystack-controller/definitions/*_workloadmonitors.yaml "$out"
cp packages/system/kamaji/charts/kamaji/crds/*_{datastores,tenantcontrolplanes}.yaml "$out"
cp internal/crdinstall/manifests/*.yaml "$out"
awk -v RS='\n---\n' '/\n  name: ocirepositories[.]source/' internal/fluxinstall/manifests/fluxcd.yaml >"$out/ocirepositories.yaml"
