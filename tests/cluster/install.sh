#!/usr/bin/env bash
# Installs what `make test-cluster` needs on an empty cluster. README.md describes the variables.
# usage: make cluster-install KUBECONFIG=… CONTROLLER_IMAGE=REPOSITORY:TAG
set -euo pipefail
cd "$(dirname "$0")/../.."

: "${CERT_MANAGER_VERSION:=v1.21.2}"
: "${CERT_MANAGER_CHART:=oci://quay.io/jetstack/charts/cert-manager}"
: "${CERT_MANAGER_REGISTRY:=quay.io/jetstack}"
: "${OPERATOR_VERSION:=v0.5.6}"
: "${OPERATOR_CHART:=oci://ghcr.io/cozystack/charts/etcd-operator}"
: "${OPERATOR_IMAGE:=ghcr.io/cozystack/etcd-operator:$OPERATOR_VERSION}"
: "${KAMAJI_VERSION:=26.9.4-edge}"
: "${KAMAJI_REPOSITORY:=https://github.com/clastix/kamaji}"
: "${KAMAJI_IMAGE:=docker.io/clastix/kamaji:$KAMAJI_VERSION}"
: "${STORE_IMAGE:=ghcr.io/versity/versitygw:v1.8.0}"
: "${CONTROLLER_CHART:=charts/etcd-controller}"

fail() {
  echo "$*" >&2
  exit 1
}

check_images() {
  local name
  for name in OPERATOR_IMAGE KAMAJI_IMAGE CONTROLLER_IMAGE; do
    [[ ${!name:-} =~ ^[^@]+:[^:/]+$ ]] || fail "$name=${!name:-}: set it to REPOSITORY:TAG of an image that the nodes have or can pull"
  done
}

# Like the tests, this script ignores current-context, which may point anywhere.
choose_context() {
  [ -s "$kubeconfig" ] || fail "KUBECONFIG=$kubeconfig is missing or empty: name the kubeconfig of a test cluster"
  local names name
  names=$(kubectl --kubeconfig "$kubeconfig" config get-contexts -o name)
  context=${CONTEXT:-$names}
  for name in $names; do
    [ "$name" != "$context" ] || return 0
  done
  fail "CONTEXT=${CONTEXT:-} is not a context of $kubeconfig: set CONTEXT to one of [${names//$'\n'/, }]"
}

kube() { kubectl --kubeconfig "$kubeconfig" --context "$context" "$@"; }

release() { # release NAMESPACE NAME CHART [FLAG...]
  echo "Installing $2 from $3"
  helm --kubeconfig "$kubeconfig" --kube-context "$context" upgrade --install --create-namespace \
    --wait --timeout 10m --namespace "$@" >/dev/null
}

image_values() { echo "image.repository=${1%:*},image.tag=${1##*:},image.pullPolicy=IfNotPresent"; }

install_cert_manager() {
  local part flags=(--set-string "$(image_values "$CERT_MANAGER_REGISTRY/cert-manager-controller:$CERT_MANAGER_VERSION")")
  for part in webhook cainjector startupapicheck; do
    flags+=(--set-string "$part.image.repository=$CERT_MANAGER_REGISTRY/cert-manager-$part,$part.image.tag=$CERT_MANAGER_VERSION")
  done
  release cert-manager cert-manager "$CERT_MANAGER_CHART" --version "$CERT_MANAGER_VERSION" --set crds.enabled=true "${flags[@]}"
}

# Cozystack's package of the operator lacks the policy against deleting members, so it is left out here too.
install_operator() {
  release etcd-operator-system etcd-operator "$OPERATOR_CHART" --version "${OPERATOR_VERSION#v}" \
    --set-string "$(image_values "$OPERATOR_IMAGE")" --set kubeRbacProxy.enabled=false,memberDeletionProtection.enabled=false
}

# Kamaji publishes the charts of all edge releases as version 0.0.0+latest, so only the Git tag pins one.
download_kamaji_chart() {
  git -c advice.detachedHead=false clone --quiet --depth 1 --branch "$KAMAJI_VERSION" "$KAMAJI_REPOSITORY" "$scratch/kamaji"
  KAMAJI_CHART=$scratch/kamaji/charts/kamaji
  # Helm requires the chart of Kamaji's own etcd even if it is turned off. An empty one is enough.
  mkdir -p "$KAMAJI_CHART/charts/kamaji-etcd"
  echo '{apiVersion: v2, name: kamaji-etcd, version: 1.0.0}' >"$KAMAJI_CHART/charts/kamaji-etcd/Chart.yaml"
}

# The chart's default CPU limit would slow down the generation of each control plane's keys.
install_kamaji() {
  [ -n "${KAMAJI_CHART:-}" ] || download_kamaji_chart
  release kamaji-system kamaji "$KAMAJI_CHART" --set-string "$(image_values "$KAMAJI_IMAGE")" \
    --set kamaji-etcd.deploy=false,defaultDatastoreName=,telemetry.disabled=true,resources=null
}

install_store() {
  echo "Installing the S3 store from $STORE_IMAGE"
  sed "s|STORE_IMAGE|$STORE_IMAGE|" tests/cluster/testdata/object-store.yaml | kube apply -f -
  kube -n object-store rollout status deployment/s3 --timeout 10m
}

install_controller() {
  release cozy-etcd-system etcd-controller "$CONTROLLER_CHART" --set-string "$(image_values "$CONTROLLER_IMAGE")" \
    ${CONTROLLER_VALUES:+--values "$CONTROLLER_VALUES"}
}

# The endpoint is an IP address, because some tests use it from outside the cluster.
create_backup_class() {
  local address
  address=$(kube -n object-store get service s3 -o 'jsonpath={.spec.clusterIP}')
  kube apply -f examples/backup/strategy.yaml
  sed "s|s3.object-store.svc|$address|" examples/backup/backupclass.yaml | kube apply -f -
}

kubeconfig=${1:-}
check_images
choose_context
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

install_cert_manager
install_operator
install_kamaji
install_store
install_controller
create_backup_class
echo "Next: make test-cluster KUBECONFIG=$kubeconfig CONTEXT=$context CREDENTIALS=object-store/etcd-backup-credentials ROW=main"
