package fleet_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// protectionOf returns the protection of a tenant's etcd, followed by the reasons of its problems with Backups.
func protectionOf(t *testing.T, a tenant) string {
	t.Helper()
	e := load(t, a)[0]
	require.False(t, e.ProtectionHidden())
	found := string(e.Protection)
	for _, p := range e.Attention {
		if p.Area == protectionv1alpha1.AreaBackups {
			found += " " + p.Reason
		}
	}
	return found
}

func timeAgo(age time.Duration) metav1.Time { return metav1.NewTime(fleettest.Now.Add(-age)) }

// addBackup adds a Backup that was taken from the first cluster of a lineage.
func addBackup(a tenant, name, lineage string, age time.Duration) *backupsv1alpha1.Backup {
	b := fleettest.NewTenant(a.Plan.Namespace).Backup
	b.Name = name
	b.Spec.TakenAt = timeAgo(age)
	b.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataLineage: lineage, backupsv1alpha1.MetadataClusterUID: lineage}
	a.Others = append(a.Others, b)
	return b
}

func addUncheckedBackup(a tenant) {
	b := addBackup(a, "unchecked", "running", time.Second)
	b.Labels[backupsv1alpha1.LabelVerification] = backupsv1alpha1.VerificationPending
	b.Status.Conditions = nil
}

func TestAnUnreadableStoreMakesTheProtectionUnknown(t *testing.T) {
	for _, reason := range []string{backupsv1alpha1.ReasonStoreUnavailable, backupsv1alpha1.ReasonCredentialsRejected} {
		a := fleettest.NewTenant("a")
		a.Backup.Status.Conditions = []metav1.Condition{{
			Type: backupsv1alpha1.ConditionStored, Status: metav1.ConditionUnknown, Reason: reason, Message: "why",
			LastTransitionTime: timeAgo(10 * time.Second),
		}}
		require.Equal(t, "Protected", protectionOf(t, a), "one failed attempt")
		require.False(t, load(t, a)[0].Expires.After(fleettest.Now.Add(time.Minute)), "the verdict changes without another write")

		a.Backup.Status.Conditions[0].LastTransitionTime = timeAgo(2 * time.Minute)
		require.Equal(t, "Unknown StoreUnreadable", protectionOf(t, a))
		addUncheckedBackup(a)
		require.Equal(t, "Unknown StoreUnreadable", protectionOf(t, a), "a new Backup is no evidence until it is checked")
		addBackup(a, "checked", "running", time.Minute)
		require.Equal(t, "Protected", protectionOf(t, a))
	}
}

func TestAMisplacedBackupStopsProtectingAtOnce(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Backup.Status.Conditions = []metav1.Condition{{
		Type:               backupsv1alpha1.ConditionStored,
		Status:             metav1.ConditionUnknown,
		Reason:             backupsv1alpha1.ReasonDestinationMismatch,
		Message:            "the endpoint differs",
		LastTransitionTime: timeAgo(time.Second),
	}}
	require.Equal(t, "Unknown StoreUnreadable", protectionOf(t, a))

	addBackup(a, "at-new-address", "running", time.Minute)
	require.Equal(t, "Protected StoreUnreadable", protectionOf(t, a))
	remaining := load(t, a)[0].Attention[0]
	require.True(t, remaining.Warning)
	require.Equal(t, "Older Backups cannot be restored: the endpoint differs.", remaining.Message)
}

// restoreInto replaces the tenant's cluster with one that continues a lineage.
func restoreInto(a tenant, lineage string) {
	a.Cluster.UID = types.UID("restored")
	a.Cluster.CreationTimestamp = timeAgo(time.Minute)
	a.Cluster.Annotations = map[string]string{backupsv1alpha1.AnnotationRestoredLineage: `{"lineage":"` + lineage + `","snapshot":"key"}`}
	a.Cluster.Spec.Bootstrap = &etcdv1alpha2.BootstrapSpec{Restore: &etcdv1alpha2.RestoreSpec{}}
	a.Cluster.Spec.Bootstrap.Restore.Source.S3 = &etcdv1alpha2.S3Location{Key: "key"}
}

func TestAnEmptyEtcdReportsTheDataOfAnEarlierLineage(t *testing.T) {
	const earlier, reported = "0b7a1f0e-earlier", "Protected EarlierLineage"
	for name, c := range map[string]struct {
		change func(a tenant, withData *backupsv1alpha1.Backup)
		want   string
	}{
		"reinstalled": {change: func(tenant, *backupsv1alpha1.Backup) {}, want: reported},
		"migrated while empty": {
			change: func(a tenant, _ *backupsv1alpha1.Backup) { restoreInto(a, "running") }, want: reported,
		},
		"released": {want: "Protected", change: func(a tenant, _ *backupsv1alpha1.Backup) {
			a.Plan.Annotations = map[string]string{backupsv1alpha1.AnnotationReleaseLineages: "other, 0b7a1f0e"}
		}},
		"marked for deletion": {want: "Protected", change: func(_ tenant, withData *backupsv1alpha1.Backup) {
			withData.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "true"}
		}},
		"restored": {change: func(a tenant, _ *backupsv1alpha1.Backup) { restoreInto(a, earlier) }, want: "Protected"},
		"restored, and the source has expired": {want: "Protected", change: func(a tenant, withData *backupsv1alpha1.Backup) {
			restoreInto(a, earlier)
			withData.Spec.TakenAt = timeAgo(time.Second)
			withData.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID] = "restored"
		}},
		"recovered from the later of two imported lineages": {want: "Protected", change: func(a tenant, withData *backupsv1alpha1.Backup) {
			restoreInto(a, "running")
			withData.Labels[backupsv1alpha1.LabelImported] = "true"
		}},
	} {
		t.Run(name, func(t *testing.T) {
			a := fleettest.NewTenant("a")
			a.Backup = nil
			a.Cluster.CreationTimestamp = timeAgo(2 * time.Hour)
			addBackup(a, "empty", "running", time.Hour)
			c.change(a, addBackup(a, "with-data", earlier, 3*time.Hour))
			require.Equal(t, c.want, protectionOf(t, a))
			if c.want == reported {
				attention := load(t, a)[0].Attention
				last := attention[len(attention)-1]
				require.Regexp(t, "add 0b7a1f0e to .* Plan nightly", last.Message)
				require.Equal(t, []string{"restore", "with-data", "--method", "Replace"}, last.Command)
			}
		})
	}
}

func TestAWindowWhoseSigningKeyIsLostIsNotShown(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	require.Len(t, load(t, a)[0].ChangeLog.Windows, 2)
	closed, _ := changelogstate.BaseOf(a.Others[0])
	closed.Untrusted = true
	a.Others[0].SetAnnotations(map[string]string{backupsv1alpha1.AnnotationChangeLog: closed.Annotation()})
	require.Len(t, load(t, a)[0].ChangeLog.Windows, 1)
}
