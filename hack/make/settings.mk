# Settings that all targets of the Makefile share.
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
BIN := $(CURDIR)/bin
GO ?= go
GOTEST_TIMEOUT ?= 50m
RELEASES := $(shell grep '^[[:alnum:]]' hack/releases.txt)
export UPSTREAM_CRDS ?= $(wildcard $(BIN)/upstream-crds)
# A test whose servers are missing fails, instead of skipping.
export COZY_ETCD_REQUIRE_SERVERS := 1
# Pure Go links faster and needs no C library on the machine that runs it; only the race detector needs cgo.
export CGO_ENABLED ?= 0
