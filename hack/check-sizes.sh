#!/usr/bin/env bash
# Enforces file size limits: Go 400 lines, tests and API types 500, chart templates 120, scripts 100. Generated files are exempt.
set -euo pipefail
cd "$(dirname "$0")/.."
limit() { # limit MAX GREP-OPTIONS…: checks the matching tracked files
  local max=$1
  shift
  git ls-files | grep "$@" | xargs -d '\n' wc -l | awk -v max="$max" '
    $2 != "total" && $1 > max {print $2 " has " $1 " lines, at most " max " are allowed: split it by topic"; bad = 1}
    END {exit bad}'
}
bad=0
limit 400 -P '^(?!.*(zz_generated|_test\.go$|/api/.*types\.go$)).*\.go$' || bad=1
limit 500 -P '^(?!.*zz_generated).*(_test|types)\.go$' || bad=1
limit 120 -E '^charts/[^/]*/templates/' || bad=1
limit 100 -E '^hack/.*\.sh$' || bad=1
exit $bad
