#!/usr/bin/env bash
# Mutation test of the rule tables: forces each rule to false in turn, and expects at least one TestDecide* test to fail.
# tabletest.Flip, called from TestMain, disables the rule named in FLIP_ROW and lists all rules with FLIP_ROW=?.
# FLIP_PACKAGE names the only package to check, as in: make flip-rows FLIP_PACKAGE=plan
set -euo pipefail
cd "$(dirname "$0")/.."
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
survivors=0
tests=$(git grep -l -E 'tabletest[.]Flip[(]' -- "controller/*/${FLIP_PACKAGE:-*}/*_test.go") ||
  { echo "no rule table in a package named ${FLIP_PACKAGE:-*}"; exit 1; }
for pkg in $(xargs -n1 dirname <<<"$tests" | sort -u); do
  go test -vet=off -ldflags='-s -w' -c -o "$scratch/table.test" "./$pkg"
  run() { (cd "$pkg" && FLIP_ROW=$1 "$scratch/table.test" -test.run "$2" -test.failfast -test.v) >"$scratch/log" 2>&1; }
  run '' '^TestDecide' || { cat "$scratch/log"; echo "$pkg: the tests fail with all rules enabled"; exit 1; }
  grep -q '^--- PASS: TestDecide' "$scratch/log" || { echo "$pkg: no test is called TestDecide…"; exit 1; }
  rules=0
  for rule in $(cd "$pkg" && FLIP_ROW='?' "$scratch/table.test"); do
    rules=$((rules + 1))
    # The examples in TestDecide catch most rules, and are much faster than the tests with random states.
    if run "$rule" '^TestDecide$' && run "$rule" '^TestDecide'; then
      echo "$pkg: no test fails with rule $rule disabled"
      survivors=$((survivors + 1))
    fi
  done
  [ "$rules" -gt 0 ] || { echo "$pkg: no rules found"; exit 1; }
  echo "$pkg: $rules rules checked"
done
[ "$survivors" = 0 ] || { echo "$survivors rules are not tested"; exit 1; }
