package fleet_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

const lineageAfterLoss = "1a2b3c4d-running"

// tenantAfterLoss has a Backup from before its EtcdCluster lost data, which it returns, and one from after.
func tenantAfterLoss() (tenant, *backupsv1alpha1.Backup) {
	a := fleettest.NewTenant("a")
	a.Backup = nil
	a.Cluster.UID = "running"
	a.Cluster.CreationTimestamp = timeAgo(5 * time.Hour)
	a.Cluster.Annotations = map[string]string{backupsv1alpha1.AnnotationLineage: lineageAfterLoss}
	empty := addBackup(a, "empty", lineageAfterLoss, time.Hour)
	empty.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID] = "running"
	return a, addBackup(a, "with-data", "running", 3*time.Hour)
}

func TestAnEtcdWhoseRevisionFellHasLostData(t *testing.T) {
	a, _ := tenantAfterLoss()

	attention := load(t, a)[0].Attention
	require.Len(t, attention, 1)
	p := attention[0]
	require.Equal(t, protectionv1alpha1.ProblemDataLost, p.Reason)
	require.Equal(t, protectionv1alpha1.AreaService, p.Area, "the alert EtcdUnhealthy selects this area")
	require.False(t, p.Warning)
	require.Regexp(t, "revision went back.* add running to .* Plan nightly", p.Message)
	require.Equal(t, []string{"restore", "with-data", "--method", "Replace"}, p.Command)
}

// The release ends the problem, so the advice must deal with the caches first.
func TestTheAdviceToAcceptALossClearsTheCachesOfAPIServers(t *testing.T) {
	a, _ := tenantAfterLoss()
	require.Regexp(t, "take a Backup and restore it with method Replace.* Then release", load(t, a)[0].Attention[0].Message)

	restoreInto(a, lineageAfterLoss)
	require.Regexp(t, "restart any API server .* and its clients. Then release", load(t, a)[0].Attention[0].Message)
}

func TestALossIsReportedUntilItsLineageIsRestoredOrReleased(t *testing.T) {
	type backup = *backupsv1alpha1.Backup
	for name, c := range map[string]struct {
		change func(a tenant, withData backup)
		want   string
	}{
		"restored": {func(a tenant, _ backup) { restoreInto(a, "running") }, ""},
		"released": {func(a tenant, _ backup) {
			a.Plan.Annotations = map[string]string{backupsv1alpha1.AnnotationReleaseLineages: "running"}
		}, ""},
		"migrated after the loss": {func(a tenant, _ backup) { restoreInto(a, lineageAfterLoss) }, "EarlierLineage"},
		"lost after a recovery from an imported Backup": {func(a tenant, withData backup) {
			restoreInto(a, "running")
			a.Cluster.UID = "running"
			a.Cluster.Annotations[backupsv1alpha1.AnnotationLineage] = lineageAfterLoss
			withData.Labels[backupsv1alpha1.LabelImported] = "true"
		}, "DataLost"},
	} {
		t.Run(name, func(t *testing.T) {
			a, withData := tenantAfterLoss()
			c.change(a, withData)
			reasons := ""
			for _, p := range load(t, a)[0].Attention {
				reasons += p.Reason
			}
			require.Equal(t, c.want, reasons)
		})
	}
}
