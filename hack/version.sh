#!/usr/bin/env bash
# Prints the version of the checkout: VERSION if set, or else the highest tag vX.Y.Z of a clean commit, or else a prerelease in the form of
# Go's pseudo-versions, which sorts after the previous tag and is never taken for a release.
set -euo pipefail
cd "$(dirname "$0")/.."
number='(0|[1-9][0-9]*)'
identifier="($number|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
semver="^v$number\.$number\.$number(-$identifier(\.$identifier)*)?(\+[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?$"

if [ -n "${VERSION:-}" ]; then
  [[ v${VERSION#v} =~ $semver ]] || { echo "VERSION=$VERSION is not a semantic version: use one such as v1.2.3" >&2; exit 1; }
  echo "v${VERSION#v}"
  exit
fi
# A source archive has no history, even if it is unpacked inside another repository.
if [ ! -e .git ] || ! commit=$(git rev-parse -q --verify HEAD); then
  echo v0.0.0-dev
  exit
fi

highest() { git -c versionsort.suffix=- tag --no-column --sort=-version:refname "$@" | { grep -E "$semver" || true; } | sed -n 1p; }
dirty=$([ -z "$(git status --porcelain --untracked-files=normal)" ] || echo +dirty)
tag=$(highest --points-at HEAD)
if [ -n "$tag" ] && [ -z "$dirty" ]; then
  echo "$tag"
  exit
fi

previous=$(highest --merged HEAD)
previous=${previous%+*}
case $previous in
"") prefix=v0.0.0- ;;
*-*) prefix=$previous.0. ;;
*) prefix=${previous%.*}.$((${previous##*.} + 1))-0. ;;
esac
echo "$prefix$(TZ=UTC git log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d%H%M%S)-${commit:0:12}$dirty"
