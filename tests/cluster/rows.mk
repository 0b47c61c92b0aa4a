# The variables and rows of `make test-cluster`. README.md describes them.

# Each variable reaches the tests as TEST_CLUSTER_NAME.
CLUSTER_SETTINGS := CONTEXT BACKUP_CLASS CREDENTIALS CLUSTER_DOMAIN KUBERNETES_VERSION NODE STOP_NODE START_NODE LOCAL_CLASS KEEP CHARTS
CLUSTER_SETTINGS += JOIN_WORKER REMOVE_WORKER WORKER_IMAGE
CLUSTER_SETTINGS += LOCAL_ADDRESS MIRROR_ENDPOINT MIRROR_BUCKET MIRROR_CA MIRROR_CREDENTIALS PERCENT RATE
CLUSTER_SETTINGS += OPERATOR BLOCK_CONTROLLER UNBLOCK_CONTROLLER BLOCK_STORE UNBLOCK_STORE
CLUSTER_SETTINGS += OPERATION ROUNDS COZYSTACK_DRIVER
CLUSTER_SETTINGS += DRILL_DIR DESTROY INTERRUPT_AT EARLIER_PLUGIN MIRROR_HISTORY PATIENCE
CLUSTER_SETTINGS += IMAGE_TAG EARLIER_CHART ETCD_VERSION

# ROW=NAME runs the tests of CLUSTER_TEST_NAME. Any other ROW is a row of TestMatrix.
CLUSTER_TEST_main := TestMainJob
CLUSTER_TEST_quick-start := TestQuickStart/$(OPERATION)
CLUSTER_TEST_getting-started := TestGettingStarted
CLUSTER_TEST_controller-upgrade := TestControllerUpgrade
CLUSTER_TEST_etcd-upgrade := TestEtcdUpgrade
CLUSTER_TEST_shared-access := TestSharedEtcdDoesNotIsolateControlPlanes
CLUSTER_TEST_autoscaler := TestAutoscaler
CLUSTER_TEST_corrections := TestCorrections/$(OPERATION)
CLUSTER_TEST_obstacles := TestObstacles/$(OPERATION)
CLUSTER_TEST_cozystack := TestCozystack$$/$(OPERATION)
CLUSTER_TEST_cozystack-recovery := TestCozystackRecovery
CLUSTER_TEST_one-restart := TestOneRestartPerMember
CLUSTER_TEST_point-in-time := TestPointInTimeNamespace
CLUSTER_TEST_point-in-time-latest := TestPointInTimeLatest
CLUSTER_TEST_cancelled-backup := TestCancelledBackup/$(OPERATION)
CLUSTER_TEST_power-cut := TestPowerCut
CLUSTER_TEST_private-ca := TestPrivateCA
CLUSTER_TEST_recover := TestRecover
CLUSTER_TEST_drill := TestDrill
CLUSTER_TEST_new-prefix := TestNewPrefix
CLUSTER_TEST_bootstrap-token := TestBootstrapToken
CLUSTER_TEST_undelete := TestUndelete$$/$(OPERATION)
CLUSTER_TEST_undelete-incident := TestUndeleteIncident/$(OPERATION)
CLUSTER_TEST_undelete-tenant := TestUndeleteAsATenant/$(OPERATION)
CLUSTER_TEST_workloads := TestWorkloadsAfterARestore
CLUSTER_TEST_good-state := TestGoodState
CLUSTER_TEST_admission := TestAdmission
CLUSTER_TEST_labeling-policy := TestLabelingPolicy
CLUSTER_TEST_claim-policy := TestClaimPolicy/$(OPERATION)
CLUSTER_TEST_download := TestDownload$$/$(OPERATION)
CLUSTER_TEST_download-incident := TestDownloadIncident/$(OPERATION)
CLUSTER_TEST_verdicts := TestVerdicts/$(OPERATION)
CLUSTER_TEST_mirror-incident := TestMirrorIncident/$(OPERATION)
CLUSTER_TEST_workers := TestWorkers$$/$(OPERATION)
CLUSTER_TEST_workers-bench := TestWorkersBench/$(OPERATION)
CLUSTER_TEST_speed := TestSpeed
