#!/usr/bin/env bash
# Generates the deepcopy functions, the CRDs and role of the controller's chart, the API and plugin references, the chart schemas,
# the remedies in the manual, and the CRDs of the mirrored types for the local test environment.
# Run it after editing a type, a marker, a remedy or a chart value.
# usage: hack/generate.sh [--check]   (--check fails when the tree differs from what would be written)
set -euo pipefail
cd "$(dirname "$0")/.."
BIN=${BIN:-$PWD/bin}
hack/build-tools.sh gen
gen=$BIN/controller-gen

ours=(backups/v1alpha1 strategy/v1alpha1 ops/v1alpha1 gitops/v1alpha1 autoscaling/v1alpha1 mirror/v1alpha1 protection/v1alpha1)
mirrors=(etcdoperator/v1alpha2 flux/v2 kamaji/v1alpha1 cozystack/v1alpha1)
paths() { local p; for p in "$@"; do printf 'paths=./controller/api/%s\n' "$p"; done; }
generated=(controller/api charts/etcd-controller tests/env/crds charts/etcd values.schema.json docs/reference/api.md
  docs/reference/plugin.md docs/reference/reasons.md docs/guides/troubleshooting.md controller/internal/cli/check/role.yaml)

"$gen" object paths=./controller/api/...

# Our CRDs keep their descriptions for kubectl explain. The mirrored ones do not need them.
rm -f charts/etcd-controller/files/crds/*.yaml tests/env/crds/*.yaml
mapfile -t args < <(paths "${ours[@]}")
"$gen" crd "${args[@]}" output:crd:dir=charts/etcd-controller/files/crds
go run ./hack/notransitions charts/etcd-controller/files/crds/gitops.*.yaml
go run ./hack/apidocs charts/etcd-controller/files/crds docs/reference/api.md
mapfile -t args < <(paths "${mirrors[@]}")
"$gen" crd:maxDescLen=0 "${args[@]}" output:crd:dir=tests/env/crds

# The controller's RBAC permissions, from the +kubebuilder:rbac markers beside the code that needs them.
rm -f charts/etcd-controller/files/role.yaml
"$gen" rbac:roleName=etcd-controller paths=./controller/... output:rbac:dir=charts/etcd-controller/files
# The plugin embeds a copy, to check that the controller has them.
cp charts/etcd-controller/files/role.yaml controller/internal/cli/check/role.yaml

go run ./controller/internal/restore/joboptions/knownnames charts/etcd-controller/files/known-names.yaml
go run ./controller/internal/cli/plugindocs docs/reference/plugin.md
go run ./controller/internal/domain/remedies/reasondocs docs/reference/reasons.md docs/guides/troubleshooting.md

# The charts' values schemas and the tables of their READMEs, from the comments in values.yaml.
go run ./hack/chartdocs . charts/etcd charts/etcd-controller

if [ "${1:-}" = --check ] && [ -n "$(git status --porcelain -- "${generated[@]}")" ]; then
  git --no-pager diff --stat -- "${generated[@]}"
  git status --short -- "${generated[@]}"
  echo "generated files are stale: run hack/generate.sh and commit" >&2
  exit 1
fi
