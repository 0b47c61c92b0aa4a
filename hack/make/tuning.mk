# How the Makefile compiles and runs tests.

LINK := -ldflags=-w

# SMALL_MACHINE=1 saves CPU time, but then make and a plain `go test` share no compiled packages. It is the default with up to two cores.
SMALL_MACHINE ?= $(if $(filter 1 2,$(shell nproc 2>/dev/null)),1)
ifeq ($(SMALL_MACHINE),1)
# Nothing built here is debugged. These libraries are large and use little CPU time, and they compile faster without inlining.
# That saves a first `make demo` three minutes. Releases set their own flags.
NOT_INLINED := $(addprefix k8s.io/,api@ apiextensions-apiserver apiserver client-go cloud-provider component-helpers controller-manager)
NOT_INLINED += k8s.io/kube-aggregator cel.dev/cel-go k8s.io/kubectl k8s.io/kubernetes sigs.k8s.io/gateway-api sigs.k8s.io/kustomize helm.sh oras.land
NOT_INLINED += $(addprefix github.com/,aws cert-manager google/cel-go hashicorp/vault-client-go nats-io segmentio/kafka-go versity)
# The patterns name directories, because Go compiles a pattern of import paths again for each dependency of each test, which takes
# minutes. Such a pattern must be relative, so it first climbs to the root.
MODULES := ../../../../../../../../../../../../../../../..$(shell $(GO) env GOMODCACHE)
export GOFLAGS := $(shell $(GO) env GOFLAGS) -gcflags=all=-dwarf=false $(foreach m,$(NOT_INLINED),'-gcflags=$(MODULES)/$m...=-l -dwarf=false')
# Dozens of servers share the cores, so each gets one thread, collects garbage rarely and uses X25519, the cheapest TLS key exchange.
# With tlsmlkem=0 alone, Go would choose P-384, which costs more than its default. The race detector needs several threads.
SHARED_CORES := GOMAXPROCS=1 GOGC=400 GODEBUG=gcshrinkstackoff=1,tlsmlkem=0,tlsdemote256ecc=0
endif

# Three or four packages keep two cores busy. With more, each test polls for longer, and all of them take more CPU time.
AT_ONCE = $(or $(PACKAGES_AT_ONCE),3)
# `make lint` runs go vet.
GOTEST_CACHED = $(GO) test $(RACE) -vet=off -ldflags='-s -w' -p $(AT_ONCE) -timeout $(GOTEST_TIMEOUT)
# Go's cached results would miss a change of the controller or the plugin, hence -count=1. Only these tests get their CPU time
# measured, because -exec disables that cache.
GOTEST = COZY_ETCD_CONTROLLER=$${COZY_ETCD_CONTROLLER:-$(PROGRAMS)/etcd-controller} COZY_ETCD_PLUGIN=$${COZY_ETCD_PLUGIN:-$(PROGRAMS)/kubectl-cozy_etcd} \
  COZY_ETCD_SERVER_THREADS=1 $(GOTEST_CACHED) -count=1 -exec $(PROGRAMS)/cputime
GOTEST_E2E = $(if $(RACE),,$(SHARED_CORES)) $(GOTEST) -parallel 2
