package restorejob

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// fakeLogOfDeletion is a change log in which a control plane is deleted.
type fakeLogOfDeletion struct{ schema string }

// Resolve implements ChangeLogs.
func (l fakeLogOfDeletion) Resolve(
	_ context.Context, _ verifier.Restore, _ location.Source, _ string, _ changelog.Target, _ verifier.Heads,
	each func(changelog.Revision) error,
) (location.LogPoint, error) {
	point := location.LogPoint{LogID: "a", Revision: 20, Time: now.Add(time.Minute)}
	if each == nil {
		return point, nil
	}
	deletion := []changelog.Event{{Key: []byte("/" + l.schema + "/namespaces/kube-system"), Deleted: true}}
	return point, each(changelog.Revision{Number: 10, Received: now, Events: deletion})
}

func TestTheRemainsOfADeletedControlPlaneAreRefusedWithAnEarlierState(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	for _, key := range []string{"namespaces/kube-system", "configmaps/kube-system/extension-apiserver-authentication"} {
		_, err := in.keys.Put(t.Context(), "/old/"+key, `{"metadata":{"uid":"1"}}`)
		require.NoError(t, err)
	}
	in.keys.snapshot = snapshots.Of(t, in.keys.Server)
	in.changeLogs = fakeLogOfDeletion{schema: "old"}
	createEarlierBackup := func(name string, age time.Duration, annotations map[string]string) {
		b := newBackup()
		b.Name = name
		b.Annotations = annotations
		b.Spec.TakenAt = metav1.NewTime(now.Add(-age))
		b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = backupstrategy.ControlPlanes{
			{Namespace: in.controlPlaneNS, Name: "kube", DataStoreSchema: "old"},
		}.Encode()
		in.create(b)
	}
	refusal := func(options string) string {
		in.start(`"fromPrefix":"old"` + options)
		job := in.finish("r")
		require.Equal(t, "False/"+backupsv1alpha1.ReasonPrefixNotFound, condition(job, "Ready"), job.Status.Message)
		require.NoError(t, in.admin.Delete(t.Context(), job))
		return job.Status.Message
	}

	require.Contains(t, refusal(`,"recoveryTime":"latest","includeControlPlanes":"kube"`), "deleted after 2027-01-15T07:59:59.999Z")

	createEarlierBackup("manual", 2*time.Hour, nil)
	require.Contains(t, refusal(""), `Backup "manual" of 2027-01-15T06:00:00Z is the last`)

	base := changelogstate.Base{LogID: "a", Revision: 5, Start: now.Add(-time.Hour)}
	createEarlierBackup("base", time.Hour, map[string]string{backupsv1alpha1.AnnotationChangeLog: base.Annotation()})
	require.Contains(t, refusal(""), `deleted after 2027-01-15T07:59:59.999Z: restore Backup "base"`)

	half := newBackup()
	half.Name = "half"
	half.Spec.TakenAt = metav1.NewTime(now.Add(-time.Minute))
	half.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = backupstrategy.ControlPlanes{
		{Namespace: in.controlPlaneNS, Name: "kube", DataStoreSchema: "old", HalfRestored: true},
	}.Encode()
	in.create(half)
	require.Contains(t, refusal(""), `Backup "base" of 2027-01-15T07:00:00Z is the last`, "it was half restored when it was deleted")
	require.Equal(t, 300, in.keys.count(t, "bad"))
}

func TestTheRefusalOfRemainsForASuccessorBeginsWithTheEarlierState(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	ns, _ := r.createKube("a", 0)
	r.changeLogs = fakeLogOfDeletion{schema: "a_kube"}
	r.put(`{"metadata":{"uid":"1"}}`, "/a_kube/configmaps/kube-system/extension-apiserver-authentication", "/a_kube/secrets/shop/late")
	r.backUp(nil, ns)
	refusal := func(options string) string {
		job, _ := r.restore(`"controlPlane":"kube"` + options)
		require.Equal(t, "False/"+backupsv1alpha1.ReasonPrefixNotFound, condition(job, "Ready"), job.Status.Message)
		return job.Status.Message
	}

	earlier := r.backup("good")
	earlier.ObjectMeta = metav1.ObjectMeta{Name: "earlier", Labels: earlier.Labels, Annotations: earlier.Annotations}
	earlier.Spec.TakenAt = metav1.NewTime(earlier.Spec.TakenAt.Add(-time.Hour))
	predecessor := backupstrategy.ControlPlanes{{Namespace: ns, Name: "kube", UID: "predecessor", DataStoreSchema: "a_kube"}}.Encode()
	earlier.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = predecessor
	r.create(earlier)
	require.Contains(t, refusal(""), `Backup "earlier" of`, "the Backup that lists the successor has only the remains")

	// A base is older than the deletion in its log, so it lists the predecessor.
	require.NoError(t, r.admin.Delete(t.Context(), earlier))
	base := r.backup("good")
	base.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = predecessor
	require.NoError(t, r.admin.Update(t.Context(), base))
	require.Regexp(t, `deleted after 2027-01-15T07:59:59.999Z: .*\. The keys below /a_kube/ are only`,
		refusal(`,"recoveryTime":"latest"`), "the time comes first")
}
