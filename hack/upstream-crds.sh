#!/usr/bin/env bash
# Downloads the upstream CRDs with which controller/conformance compares ours. Each project is pinned to a commit.
# usage: hack/upstream-crds.sh DIR
set -euo pipefail
mkdir -p "${1:?name the directory for the CRDs}/next"
out=$(cd "$1" && pwd)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# checkout REPOSITORY COMMIT changes into a new checkout of that commit.
checkout() {
  git init -q "$scratch/$2"
  cd "$scratch/$2"
  git fetch -q --depth 1 "https://github.com/$1" "$2"
  git checkout -q FETCH_HEAD
}

checkout cozystack/etcd-operator 2e55e7f52fc7666f7e2de59e1c46776671bf5368 # v0.5.6
cp charts/etcd-operator/crd-bases/*.yaml "$out"

checkout fluxcd/helm-controller c6187842591276f45cbca7adf3e3a5aa5d233328 # v1.5.0
cp config/crd/bases/*_helmreleases.yaml "$out"

checkout cozystack/cozystack a52effa77b6745a2791b3690756c29ac80155b3a # v1.8.1, with Kamaji 26.9.4-edge
cp packages/system/backup-controller/definitions/backups.*.yaml "$out"
cp packages/system/backupstrategy-controller/definitions/*_etcds.yaml "$out"
cp packages/system/cozystack-controller/definitions/*_workloadmonitors.yaml "$out"
cp packages/system/kamaji/charts/kamaji/crds/*_{datastores,tenantcontrolplanes}.yaml "$out"
cp internal/crdinstall/manifests/*.yaml "$out"
awk -v RS='\n---\n' '/\n  name: ocirepositories[.]source/' internal/fluxinstall/manifests/fluxcd.yaml >"$out/ocirepositories.yaml"

# Newer versions, whose fields our types have too.
checkout cozystack/etcd-operator 2b2819d66cb489a4362fa1afe46d8f563ea4e39c # v0.6.0
cp charts/etcd-operator/crd-bases/*.yaml "$out/next"

checkout cozystack/cozystack adb73c1430b62fb0e55d31f0dfd384e5164b5326 # main, after v1.8.1
cp packages/system/backup-controller/definitions/backups.*.yaml "$out/next"
cp packages/system/backupstrategy-controller/definitions/*_etcds.yaml "$out/next"
