# Everything but the manual's site builds from Go modules; bin/ holds the tools. `make help` lists the targets.
include hack/make/settings.mk hack/make/tuning.mk hack/make/suites.mk tests/cluster/rows.mk
.DEFAULT_GOAL := help

##@ Run
.PHONY: help
help: ## List the targets
	@awk 'BEGIN {FS = ":.*##"; printf "usage: make TARGET\n"} /^[a-zA-Z0-9_-]+:.*?##/ {printf "  %-16s %s\n", $$1, $$2} /^##@/ {printf "\n%s\n", substr($$0, 5)}' $(MAKEFILE_LIST)

.PHONY: demo
demo: demo-tools ## On the local environment, restore a control plane to a point in time, a namespace, a deleted cluster, and a whole etcd
	@[ -x $(BIN)/demo ] || echo "building the controller, the plugin and the demo, about 2 min" >&2
	@$(SET_VERSION); GO='$(GO)' hack/go-build.sh -ldflags "-s -w $(STAMP)" \
	  -o $(BIN)/ ./controller/cmd/{etcd-controller,kubectl-cozy_etcd} ./tests/demo
	COZY_ETCD_CONTROLLER=$(BIN)/etcd-controller COZY_ETCD_PLUGIN=$(BIN)/kubectl-cozy_etcd $(BIN)/demo

.PHONY: env
env: tools ## Run the local environment until Ctrl-C
	$(GO) build -o $(BIN)/env ./tests/env/cmd/env
	$(BIN)/env

##@ Test
.PHONY: test-unit
test-unit: ## Tests that need no servers
	@mkdir -p $(BIN)
	@GOGC=400 $(GOTEST_CACHED) -json -short $(UNIT) | $(REPORT)

.PHONY: test
test: demo-tools chart-tools programs ## The tests that need no servers, the charts' rendering, and the main job once end to end
	$(BIN)/helm-unittest charts/etcd charts/etcd-controller
	@cacheable=$$($(GO) list ./... | $(call EXCEPT,$(SCRIPT_TESTS) $(SERVERS_ONLY) $(LEFT_TO_E2E))); { status=0; \
	  GOGC=400 $(GOTEST_CACHED) -json -short $$cacheable || status=$$?; \
	  $(GOTEST) -json -short $(SCRIPT_TESTS) || status=$$?; \
	  $(GOTEST_E2E) -json -run '$(MAIN_JOB)' ./tests/e2e/backuprestore && exit $$status; } | $(REPORT)

.PHONY: test-e2e
test-e2e: PACKAGES_AT_ONCE ?= 4
test-e2e: tools programs ## All other tests that need servers, with a sample of the crash replays (CRASH_SEED=…)
	@others=$$($(LIST_WITH_SERVERS) | $(call EXCEPT,$(E2E))); { status=0; \
	  GOGC=400 $(GOTEST) -json $(SLOW) $$others || status=$$?; \
	  $(GOTEST_E2E) -json -skip '$(MAIN_JOB)' $(E2E) && exit $$status; } | $(REPORT)

.PHONY: programs
programs:
	@GO='$(GO)' hack/go-build.sh $(RACE) $(OVERLAY) $(LINK) -o $(PROGRAMS)/ ./controller/cmd/{etcd-controller,kubectl-cozy_etcd} ./hack/cputime

.PHONY: test-monitoring
test-monitoring: tools ## Test the alert rules with promtool, and the dashboards against a real Prometheus
	@hack/build-tools.sh prometheus
	PROMETHEUS_BIN=$(BIN) $(GO) test $(LINK) -count=1 -timeout $(GOTEST_TIMEOUT) ./tests/monitoring/...

.PHONY: test-race
test-race: tools chart-tools ## make test and make test-e2e with the race detector, also in the controller and the plugin
	@rm -rf $(BIN)/races; mkdir -p $(BIN)/races
	@# A race in a child process fails no test, so all processes write their reports to files.
	@status=0; CGO_ENABLED=1 GORACE=log_path=$(BIN)/races/report $(MAKE) -k $(or $(SUITES),test test-e2e) \
	  RACE=-race PROGRAMS=$(PROGRAMS)-race PACKAGES_AT_ONCE=2 GOTEST_TIMEOUT=120m || status=$$?; \
	  if cat $(BIN)/races/* 2>/dev/null; then echo "the race detector reported the races above"; exit 1; fi; exit $$status

.PHONY: crash-replay
crash-replay: GOTEST_TIMEOUT = 300m
crash-replay: tools programs ## Inject a crash, a lost response and an error at each write; the result must not change (CRASH_REPLAY=kill: crashes only)
	CRASH_REPLAY=$${CRASH_REPLAY:-all} $(GOTEST) -v -run DisturbedAtEachWrite ./controller/internal/controllers/{backupjob,restorejob}
	CRASH_REPLAY=$${CRASH_REPLAY:-all} $(GOTEST_E2E) -v -run TestKilledAfterAWrite ./tests/e2e/gitops
	CRASH_REPLAY=$${CRASH_REPLAY:-all} $(GOTEST_E2E) -parallel 5 -v ./tests/chaos/replay

.PHONY: disturb
disturb: tools ## Disturb each type of EtcdOpsRequest, on real members under load and on simulated ones at each write
	DISTURB=all $(GO) test $(LINK) -count=1 -v -timeout 120m -run TestDisturbedRequests ./controller/internal/controllers/opsrequest ./tests/chaos/disturb \
	  | tee $(BIN)/disturb.log | grep -E '^ *\||^ *--- FAIL|^(ok|FAIL|panic)'

# The release whose programs the soak test runs. Only the command line sets it.
COMMIT =
SOAK = SOAK_DIR=$(BIN)/soak SOAK_SEED=$(SEED) SOAK_DURATION=$(DURATION) SOAK_PATIENCE=$(PATIENCE) SOAK_STEPS=$(abspath $(STEPS)) \
  SOAK_RELEASE=$(COMMIT:%=$(PROGRAMS)/%) $(GOTEST_E2E) -v ./tests/soak
soak soak-shorten: GOTEST_TIMEOUT = 0
.PHONY: soak
soak: tools programs released-programs ## Random steps on three tenants, checked against a model (SEED=… DURATION=10m, or STEPS=file to replay)
	@$(SOAK) -run '^TestSoak$$'

.PHONY: soak-shorten
soak-shorten: tools programs released-programs ## Remove steps from a failure of make soak for as long as the same rule breaks (STEPS=file)
	@$(SOAK) -run '^TestShorten$$'

.PHONY: test-upgrade
test-upgrade: ## Upgrade from a release while Plans and change logs run (COMMIT=…; by default the last release)
	@$(MAKE) soak COMMIT=$(or $(COMMIT),$(lastword $(RELEASES))) STEPS=tests/soak/testdata/upgrade.steps

.PHONY: released-programs
released-programs:
	@[ -z "$(COMMIT)" ] || { tree=$$(hack/release-tree.sh $(COMMIT)); \
	  $(GO) build -C "$$tree" $(LINK) -o $(PROGRAMS)/$(COMMIT)/ ./controller/cmd/{etcd-controller,kubectl-cozy_etcd}; }

.PHONY: bench
bench: tools ## Measure overhead, calls, memory, downtime, artifacts (see docs/development/benchmarks.md; by default up to 4 GiB, with 20 GiB of scratch)
	$(GO) test $(LINK) -run '^$$' -bench . -benchtime 1x -count 1 -timeout 180m ./tests/bench/... ./backupstrategy/... ./controller/internal/backup/changelogwriter \
		./controller/internal/cli/recovery/... ./controller/internal/restore/keysync
	$(GO) test $(LINK) -count 1 -v -run 'TestFindingControlPlanesInAFleet/as_many_objects' ./controller/internal/backup/snapshots

.PHONY: flip-rows
flip-rows: ## Disable each rule of the decision tables in turn: a test must fail for each
	hack/flip-rows.sh

.PHONY: upstream-crds
upstream-crds: ## Download the pinned upstream CRDs, which make conformance and make test-e2e then use
	rm -rf $(BIN)/upstream-crds{,.new}
	hack/upstream-crds.sh $(BIN)/upstream-crds.new
	mv $(BIN)/upstream-crds{.new,}

.PHONY: conformance
conformance: ## Check that our CRDs validate like the upstream ones (UPSTREAM_CRDS=folder)
	@if [ -z "$$UPSTREAM_CRDS" ]; then echo "conformance: skipped; run make upstream-crds first, or set UPSTREAM_CRDS"; \
	else $(MAKE) tools && $(GO) test $(LINK) -count=1 -timeout $(GOTEST_TIMEOUT) ./controller/conformance/...; fi

.PHONY: contract
contract: tools ## The operator's contract against a real operator (KUBECONFIG=…, CONTRACT_S3_…: see tests/env/README.md)
	@test -n "$(KUBECONFIG)" || { echo "name the cluster: make contract KUBECONFIG=…"; exit 1; }
	CONTRACT_KUBECONFIG=$(abspath $(KUBECONFIG)) $(GO) test $(LINK) -count=1 -timeout 120m -run TestRealOperator -v ./tests/contract/...

# The suite writes to the store, so an ENDPOINT from the environment does not count.
STORE_SETTINGS := ENDPOINT BUCKET PREFIX REGION VIRTUAL_HOSTED CA_BUNDLE OBJECT_LOCK
.PHONY: test-stores
test-stores: ## A backup, a log, a restore and a mirror on an S3 store (ENDPOINT=… BUCKET=…: see docs/reference/stores.md)
	@[ "$(origin ENDPOINT)" = "command line" ] && [ -n "$(ENDPOINT)" ] || { echo "name the store on the command line: make test-stores ENDPOINT=… BUCKET=…"; exit 1; }
	@hack/build-tools.sh etcd
	@$(foreach s,$(STORE_SETTINGS),TEST_STORE_$(s)='$(if $(filter command line,$(origin $(s))),$($(s)))') \
	  $(GO) test $(LINK) -vet=off -count=1 -timeout 20m -v -run '^TestStore$$' ./tests/stores

# These targets disrupt the cluster, so a KUBECONFIG from the environment does not count.
REQUIRE_CLUSTER = [ "$(origin KUBECONFIG)" = "command line" ] && [ -n "$(KUBECONFIG)" ] || { echo "name the cluster on the command line: make $@ KUBECONFIG=…"; exit 1; }

.PHONY: cluster-install
cluster-install: ## Install what make test-cluster needs on an empty cluster (KUBECONFIG=…, CONTROLLER_IMAGE=…: see tests/cluster/README.md)
	@$(REQUIRE_CLUSTER)
	@tests/cluster/install.sh '$(abspath $(KUBECONFIG))'

.PHONY: test-cluster
test-cluster: ## The main job and the incident matrix on a real cluster (KUBECONFIG=…, ROW=…: see tests/cluster/README.md)
	@$(REQUIRE_CLUSTER)
	@export TEST_CLUSTER_KUBECONFIG='$(abspath $(KUBECONFIG))' $(foreach s,$(CLUSTER_SETTINGS),TEST_CLUSTER_$(s)='$($(s))'); \
	if [ '$(ROW)' = soak ]; then $(MAKE) soak; else $(GO) test $(LINK) -vet=off -count=1 -timeout 240m -v ./tests/cluster \
	  -run '$(if $(ROW),$(or $(CLUSTER_TEST_$(ROW)),TestMatrix/^$(ROW)$$/^$(or $(OPERATION),.*)$$),.)' $(if $(ROW),,-skip 'TestPrivateCA|TestWorkersBench|TestSpeed|TestDefaultSize|TestLargeLiveRestore') \
	  | hack/require-tests.sh 'ROW=$(ROW)$(OPERATION:%= OPERATION=%) ran no test: see tests/cluster/README.md for the names, and for what each row needs'; fi

.PHONY: test-kind
test-kind: ## One row of make test-cluster on a new kind cluster (ROW=main; needs kind, kubectl and Helm)
	@tests/cluster/kind.sh

##@ Build
# Shell code that sets $version, and the linker flag that puts it into a program.
SET_VERSION := version=$$(hack/version.sh)
STAMP := -X github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version.stamped=$$version

.PHONY: build
build: ## Build the controller and the kubectl plugin into bin/
	$(SET_VERSION); $(GO) build -ldflags "-w $(STAMP)" -o $(BIN)/ ./controller/cmd/...

.PHONY: generate
generate: ## Generate deepcopy, CRDs, RBAC, chart schema and tables
	hack/build-tools.sh gen
	hack/generate.sh

.PHONY: docs
docs: SITE_DIR ?= $(BIN)/site
docs: ## Build the manual as a site in bin/site/html (needs Python and npm: see docs/CONTRIBUTING.md)
	@hack/site/build.sh $(SITE_DIR)

.PHONY: tools
tools: ## Build the servers that tests and demo run (kube-apiserver, etcd, S3; PREBUILT=1 downloads the first two)
	@hack/build-tools.sh etcd kube s3

.PHONY: demo-tools
demo-tools:
	@[ "$$(uname)" = Linux ] || { echo "the test servers need Linux, and this is $$(uname): use a Linux virtual machine or container"; exit 1; }
	@hack/build-tools.sh demo

.PHONY: chart-tools
chart-tools:
	@hack/build-tools.sh chart

##@ Release (docs/development/releasing.md)
# hack/release reads REGISTRY, IMAGE_PLATFORMS, PLUGIN_PLATFORMS, SOURCE_URL, OVERWRITE and SIGN from the environment.
RELEASE := $(SET_VERSION); GO='$(GO)' VERSION=$$version $(GO) run $(LINK) ./hack/release

.PHONY: image
image: ## Build the controller's image for this machine's architecture, as dist/etcd-controller.oci.tar
	@$(RELEASE) image

.PHONY: push
push: ## Push the image for amd64 and arm64, and the charts with its digest (REGISTRY=…)
	@$(RELEASE) push

.PHONY: dist
dist: ## Replace dist/ with the image, charts, plugin archives, krew manifest, SBOMs and checksums
	@$(RELEASE) dist

.PHONY: publish
publish: ## Push a tagged commit and create its GitHub release with the files of dist (REGISTRY=…; needs gh)
	@hack/publish.sh

##@ Check
.PHONY: ci
ci: ## Everything that a change must pass
	.ci/run

.PHONY: verify
verify: check-generated lint ## Generated files are current, and lint is clean

.PHONY: check-generated
check-generated: generate
	@git diff --exit-code --stat || { echo "generated files are not current: commit what 'make generate' wrote"; exit 1; }
	@test -z "$$(git status --porcelain --untracked-files=normal)" || { git status --short; echo "uncommitted or ungenerated files"; exit 1; }

.PHONY: lint
lint: ## go vet, golangci-lint and actionlint
	@hack/build-tools.sh lint
	$(BIN)/actionlint -shellcheck= -pyflakes= .github/workflows/*.yaml
	$(GO) vet ./...
	$(BIN)/golangci-lint run ./...

.PHONY: vulncheck
vulncheck: ## govulncheck on the programs of the image and on the plugin (needs vuln.go.dev)
	@hack/build-tools.sh vuln
	BIN=$(BIN) hack/vulncheck.sh

.PHONY: clean
clean: ## Remove built tools and dist/
	rm -rf $(BIN) dist
