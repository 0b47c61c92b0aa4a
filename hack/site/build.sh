#!/usr/bin/env bash
# build.sh DIR builds the manual into DIR/html, and keeps the tools that it installs in DIR.
# MKDOCS names an installed mkdocs to use instead of the one in requirements.txt.
set -euo pipefail

mkdir -p "$1"
work=$(cd "$1" && pwd)
site=$(cd "$(dirname "$0")" && pwd)

if [ -z "${MKDOCS:-}" ]; then
  MKDOCS=$work/python/bin/mkdocs
  if ! cmp -s "$site/requirements.txt" "$work/requirements.txt"; then
    python3 -m venv --clear "$work/python"
    "$work/python/bin/pip" install --quiet --requirement "$site/requirements.txt"
    cp "$site/requirements.txt" "$work"
  fi
fi

export MERMAID_SCRIPT=$work/node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js
if [ ! -f "$MERMAID_SCRIPT" ] || ! cmp -s "$site/package-lock.json" "$work/package-lock.json"; then
  rm -rf "$work/node_modules"
  cp "$site/package.json" "$site/package-lock.json" "$work"
  (cd "$work" && npm ci --ignore-scripts --no-audit --no-fund)
fi

# The theme warns that it does not work with MkDocs 2, which requirements.txt does not install.
export NO_MKDOCS_2_WARNING=1
export PYTHONDONTWRITEBYTECODE=1
"$MKDOCS" build --config-file "$site/mkdocs.yml" --site-dir "$work/html"
