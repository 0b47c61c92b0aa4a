#!/usr/bin/env bash
# Publishes a tagged commit: pushes the image and the charts to REGISTRY, then creates the GitHub release with the files of make dist.
# With SIGN=1, cosign signs the checksums here, and the image and the charts in make push.
set -euo pipefail
cd "$(dirname "$0")/.."
fail() { echo "publish: $*; nothing was published" >&2; exit 1; }

version=$(hack/version.sh)
[ -n "$(git tag --points-at HEAD --list "$version")" ] || fail "$version is not a tag of this commit: commit all changes, then tag it"
[ -z "$(git status --porcelain --untracked-files=normal)" ] || fail "the checkout has uncommitted changes: commit or remove them"
[ -n "${REGISTRY:-}" ] || fail "REGISTRY is not set: use make publish REGISTRY=ghcr.io/OWNER"
command -v gh >/dev/null || fail "gh is not installed: see https://cli.github.com"

make dist
[ "${SIGN:-0}" != 1 ] || cosign sign-blob --yes --bundle dist/checksums.txt.sigstore.json dist/checksums.txt
make push
prerelease=false
[[ ${version%+*} != *-* ]] || prerelease=true
gh release create "$version" --verify-tag --generate-notes --prerelease="$prerelease" dist/*
