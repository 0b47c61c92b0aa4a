#!/usr/bin/env bash
# Fails if the public Go packages in the current directory are incompatible with those of a released commit.
# hack/api-exceptions.txt lists the accepted changes. A commit that the checkout lacks is skipped, except in CI.
# usage: hack/check-api.sh COMMIT...
set -euo pipefail
hack=$(cd "$(dirname "$0")" && pwd)
export CGO_ENABLED=0

: "${1:?name at least one released commit}"

trees=()
for commit in "$@"; do
  # A source archive has no history, even if it is unpacked inside another repository.
  if [ ! -e .git ] || ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    if [ "${CI:-false}" != false ]; then
      echo "check-api: this checkout lacks release $commit: fetch the full history, or correct hack/releases.txt" >&2
      exit 1
    fi
    echo "check-api: skipped the comparison with release $commit, which this checkout lacks: use a clone with full history"
    continue
  fi
  trees+=("$("$hack/release-tree.sh" "$commit")")
done
[ ${#trees[@]} != 0 ] || exit 0

"$hack/build-tools.sh" apidiff
changes=$("${BIN:-$hack/../bin}/apidiff" . "${trees[@]}")
if [ -n "$changes" ] && grep -vxFf "$hack/api-exceptions.txt" <<<"$changes"; then
  echo "check-api: the changes above break programs that were written for those releases: keep the old names and types" >&2
  exit 1
fi
