#!/usr/bin/env bash
# Installs the named tools into bin/, at the versions pinned by their modules in hack/tools. Up-to-date tools are skipped.
# With PREBUILT=1, the binaries that Kubernetes and etcd publish are downloaded instead of built.
# usage: hack/build-tools.sh [demo|etcd|kube|s3|gen|lint|chart|prometheus|vuln|all]...   (demo: only what the demo runs; all: not prometheus and vuln)
set -euo pipefail
[ "${BASH_VERSINFO[0]}" -ge 4 ] || { echo "this needs Bash 4 or later, and found $BASH_VERSION: use a Linux virtual machine or container" >&2; exit 1; }
cd "$(dirname "$0")/.."
BIN=${BIN:-$PWD/bin}
mkdir -p "$BIN"
export CGO_ENABLED=0

# Missing tools: binaries, packages and minutes to build, by module; and downloads, as "OUT MODULE NAME@VERSION=FILE".
modules=() download=() published=0
declare -A outs=() packages=() minutes=()

# A stamp file next to each binary records the sources it was built from.
stamp() { cat "hack/tools/$1"/* | sha256sum | cut -c1-16; }

# want OUT MODULE PACKAGE MINUTES [NAME@VERSION]: MINUTES is the cold build time on two cores; NAME@VERSION is the published binary.
want() {
  [ -x "$BIN/$1" ] && [ "$(cat "$BIN/$1.stamp" 2>/dev/null)" = "$(stamp "$2")" ] && return
  if [ -n "${5:-}" ] && [ "${PREBUILT:-0}" != 0 ]; then download+=("$1 $2 $5=$BIN/$1"); return; fi
  [ -n "${outs[$2]:-}" ] || modules+=("$2")
  outs[$2]+="$1 " packages[$2]+="$3 " minutes[$2]=$((${minutes[$2]:-0} + $4))
  [ -z "${5:-}" ] || published=1
}

version_of() { awk -v m="$2" '$1 == m || $2 == m {for (i = 1; i <= NF; i++) if ($i ~ /^v[0-9]/) {print $i; exit}}' "hack/tools/$1/go.mod"; }

etcd_of() { # etcd_of MODULE
  local v; v=$(version_of "$1" go.etcd.io/etcd/server/v3)
  want "etcd-${v#v}" "$1" go.etcd.io/etcd/server/v3 1 "etcd@$v"
  want "etcdutl-${v#v}" "$1" go.etcd.io/etcd/etcdutl/v3 0 "etcdutl@$v"
}
etcd() {
  etcd_of etcd3611; etcd_of etcd36; etcd_of etcd35
  want etcdctl etcd36 go.etcd.io/etcd/etcdctl/v3 0 "etcdctl@$(version_of etcd36 go.etcd.io/etcd/server/v3)"
}
kube_part() { # kube_part NAME MINUTES [PACKAGE]
  [ -n "${KUBEBUILDER_ASSETS:-}" ] && [ -x "$KUBEBUILDER_ASSETS/$1" ] && return
  want "$1" kube "${3:-k8s.io/kubernetes/cmd/$1}" "$2" "$1@$(version_of kube k8s.io/kubernetes)"
}
kube() { kube_part kube-apiserver 5; kube_part kube-controller-manager 0 github.com/cozy-etcd/cozy-etcd/hack/tools/kube; }
s3() { want versitygw s3 github.com/cozy-etcd/cozy-etcd/hack/tools/s3 1; }
# etcd36 is the version that the chart installs. The API server also uses it.
demo() { etcd_of etcd36; kube; s3; }
gen() { want controller-gen gen sigs.k8s.io/controller-tools/cmd/controller-gen 1; }
lint() {
  want golangci-lint lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint 4
  want actionlint actionlint github.com/rhysd/actionlint/cmd/actionlint 0
}
vuln() { want govulncheck vuln golang.org/x/vuln/cmd/govulncheck 1; }
prometheus() { for name in prometheus promtool; do want $name prometheus github.com/prometheus/prometheus/cmd/$name 4; done; }
chart() { want helm-unittest helmunittest github.com/helm-unittest/helm-unittest/cmd/helm-unittest 1; }

fetch_all() {
  local out module; go run ./hack/prebuilt "${download[@]#* * }"
  for part in "${download[@]}"; do
    read -r out module _ <<<"$part"
    stamp "$module" >"$BIN/$out.stamp"
  done
}

# download_ahead MODULE...: downloads the dependencies of the tools and of the product while the first build runs.
download_ahead() {
  for module in "$@"; do go list -C "hack/tools/$module" -deps tool ./...; done
  go list -deps ./...
}

build_all() {
  local module took i n=0 ld tags out package
  download_ahead "${modules[@]}" >/dev/null 2>&1 &
  for module in "${modules[@]}"; do
    read -ra out <<<"${outs[$module]}"
    read -ra package <<<"${packages[$module]}"
    n=$((n + 1)) took=${minutes[$module]} ld="-s -w" tags=
    [ "$module" != prometheus ] || tags=remove_all_sd # leaves out the SDKs of the cloud providers
    echo "$n of ${#modules[@]}: building ${out[*]}, $([ "$took" = 0 ] && echo "less than a minute" || echo "about $took min")" >&2
    [ "$module" != kube ] || ld+=" -X k8s.io/component-base/version.gitVersion=$(version_of kube k8s.io/kubernetes) -X k8s.io/component-base/version.gitTreeState=clean"
    # One build per module, so that compiling and linking overlap. No -trimpath, to share the build cache with the product.
    (cd "hack/tools/$module" && ../../go-build.sh -tags "$tags" -ldflags "$ld" -o "$BIN/$module.new/" "${package[@]}")
    for i in "${!out[@]}"; do
      mv "$BIN/$module.new/$(basename "${package[i]%/v3}")" "$BIN/${out[i]}"
      stamp "$module" >"$BIN/${out[i]}.stamp"
    done
    rmdir "$BIN/$module.new"
  done
  wait
}

all() { etcd; kube; s3; gen; lint; chart; }
for family in "${@:-all}"; do "$family"; done
if [ $published = 1 ]; then
  echo "Building Kubernetes and etcd from source once, about $(($(printf '%s+' "${minutes[@]}")0)) min on two cores. PREBUILT=1 downloads them instead: make demo PREBUILT=1" >&2
fi
[ ${#download[@]} = 0 ] || fetch_all
[ ${#modules[@]} = 0 ] || build_all
