# Which tests each target of the Makefile runs, and with which programs.

# The tests of tests/e2e that `make test` runs: each feature once. `make test-e2e` runs the others.
FEATURES := TestBackUpDamageRestore|TestOneNamespaceIsRestoredAlone|TestPointInTimeRestores|TestRecoverCommand
FEATURES := $(FEATURES)|TestATenantUndeletesBesideRunningControllers|TestJobsOfKubernetesApplications|TestAFullRecoveryIntoANewCluster
FEATURES := ^($(FEATURES)|TestUpgradeIsRolledOutAutomatically|TestAnEtcdGrowsWithItsData|TestRestoreAndBackup|TestAlongsideTheBuiltInDriver)$$
# Each list starts with its slow packages, so that none of them runs alone at the end.
SLOW := ./controller/internal/controllers/{restorejob,backupjob,changelogs,retention,protection,opsrequest}
SLOW += ./controller/internal/{platform/cozystack,restore/keysync} ./tests/{chart/...,conformance,bench/installation} ./hack/...
UNIT := ./controller/internal/controllers/{opsrequest,restorejob} ./controller/... ./backupstrategy/... ./docs
E2E := ./tests/chaos/replay ./tests/e2e/{backuprestore,opsrequest} ./tests/contract ./tests/e2e/gitops ./tests/chaos/faults ./tests/e2e/liverestore
E2E += ./tests/chaos/... ./tests/e2e/... ./tests/env/...
# Whatever is not in E2E, so that a new package cannot be forgotten.
LIST_OTHERS = $(GO) list ./... | grep -vxFf <($(GO) list $(E2E))

# The controller and the plugin that the tests run.
PROGRAMS := $(BIN)/programs
# The overlay gives the controller a clock for retention that tests can put ahead.
OVERLAY := -overlay tests/harness/testdata/overlay.json
# Keeps the output of go test -json, and prints a summary.
REPORT = tee $(BIN)/$@.json | $(GO) run ./hack/testreport
