#!/usr/bin/env bash
# Runs govulncheck on each program of the image, and on the plugin. A finding in one module does not hide those in the others.
# It reads the sources, because the released binaries have no symbols to show which functions they call.
# usage: hack/vulncheck.sh [FLAG...]   (the flags are govulncheck's, such as -db URL)
set -euo pipefail
cd "$(dirname "$0")/.."
govulncheck=${BIN:-$PWD/bin}/govulncheck
export CGO_ENABLED=0 GOOS=linux

status=0
echo "== etcd-controller and the plugin"
"$govulncheck" "$@" ./controller/cmd/{etcd-controller,kubectl-cozy_etcd} || status=1
for module in hack/tools/etcd3[0-9]; do
  echo "== etcd and etcdutl of $module"
  "$govulncheck" -C "$module" "$@" go.etcd.io/etcd/{server,etcdutl}/v3 || status=1
done
exit $status
