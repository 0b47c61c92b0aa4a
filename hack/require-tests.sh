#!/usr/bin/env bash
# Copies the output of `go test -v`, and fails if no test ran or all were skipped.
# usage: go test -v … | hack/require-tests.sh MESSAGE
set -euo pipefail
output=$(mktemp)
trap 'rm -f "$output"' EXIT
tee "$output"

# A test passes even if all its subtests were skipped, so only tests without subtests count.
awk -v message="$1" '
  /^testing: warning: no tests to run/ { unmatched = 1 }
  /^FAIL/ { failed = 1 }
  /^ *--- (PASS|SKIP): / {
    name = $3
    if ($2 == "PASS:") passed[name] = 1
    while (sub("/[^/]*$", "", name)) hasSubtests[name] = 1
  }
  END {
    if (failed) exit 1
    for (name in passed) if (!unmatched && !(name in hasSubtests)) exit 0
    print message
    exit 1
  }
' "$output" >&2
