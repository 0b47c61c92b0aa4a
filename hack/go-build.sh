#!/usr/bin/env bash
# "go build" for many packages. One compiler runs for each core anyway, and each needs less CPU time with fewer threads and more memory.
# usage: hack/go-build.sh ARGUMENT...
set -euo pipefail
cores=${GOMAXPROCS:-$(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)}
export GOMAXPROCS=$(((cores + 1) / 2)) GOGC=${GOGC:-off} GOMEMLIMIT=${GOMEMLIMIT:-2GiB}
exec "$(dirname "$0")/progress.sh" building "${GO:-go}" build -p $((cores + 1)) "$@"
