#!/usr/bin/env bash
# Unpacks the Go sources of a commit, and prints their directory. It is always the same, so that Go's build cache recognizes them.
# usage: hack/release-tree.sh COMMIT
set -euo pipefail
tree=$PWD/bin/releases/$1
if [ ! -d "$tree" ]; then
  if ! git cat-file -e "$1^{commit}" 2>/dev/null; then
    echo "this checkout lacks commit $1: use a clone with full history" >&2
    exit 1
  fi
  rm -rf "$tree.new" && mkdir -p "$tree.new"
  git archive "$1" -- . ':!*.md' ':!*_test.go' ':!*/testdata/*' ':!charts' ':!hack' ':!examples' | tar -x -C "$tree.new"
  mv "$tree.new" "$tree"
fi
echo "$tree"
