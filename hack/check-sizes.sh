#!/usr/bin/env bash
# Fails on files that outgrow the house style: Go 400 lines, tests and tables 500, chart templates 120, hack scripts 100. Generated files do not count.
set -euo pipefail
cd "$(dirname "$0")/.."
limit() { # limit MAX GREP-OPTIONS…: of the files that git knows
  local max=$1
  shift
  git ls-files | grep "$@" | xargs -d '\n' wc -l | awk -v max="$max" '$2 != "total" && $1 > max {print $2 " has " $1 " lines, at most " max " are allowed: split it by what it does"; bad = 1} END {exit bad}'
}
bad=0
limit 400 -P '^(?!.*(zz_generated|_test\.go$|/api/.*types\.go$)).*\.go$' || bad=1
limit 500 -P '^(?!.*zz_generated).*(_test|types)\.go$' || bad=1
limit 120 -E '^charts/[^/]*/templates/' || bad=1
limit 100 -E '^hack/.*\.sh$' || bad=1
exit $bad
