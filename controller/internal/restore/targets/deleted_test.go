package targets

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// fakeLogOfEvents has one event in some revisions, and ends at revision 20.
type fakeLogOfEvents map[int64]changelog.Event

// Resolve implements ChangeLogs.
func (l fakeLogOfEvents) Resolve(
	_ context.Context, _ verifier.Restore, _ location.Source, _ string, _ changelog.Target, _ verifier.Heads,
	each func(changelog.Revision) error,
) (location.LogPoint, error) {
	for number := range int64(20) {
		if event, has := l[number]; has {
			if err := each(changelog.Revision{Number: number, Events: []changelog.Event{event}}); err != nil {
				return location.LogPoint{}, err
			}
		}
	}
	return location.LogPoint{Revision: 20}, nil
}

func TestOnlyEvidenceOfItsOwnDeletionCountsForAControlPlane(t *testing.T) {
	const (
		listing   = `[{"namespace":"a","name":"gone","uid":"7","dataStoreSchema":"gone"}]`
		deleting  = `[{"namespace":"a","name":"gone","uid":"7","dataStoreSchema":"gone","deleting":true}]`
		successor = `[{"namespace":"a","name":"gone","uid":"8","dataStoreSchema":"gone"}]`
	)
	taken := time.Unix(1_800_000_000, 0)
	backup := func(name string, after time.Duration, cluster, controlPlanes string) *backupsv1alpha1.Backup {
		b := builder.Backup("a", name).Ready().
			WithDriverMetadata(backupsv1alpha1.MetadataLineage, "l").
			WithDriverMetadata(backupsv1alpha1.MetadataClusterUID, cluster).
			WithDriverMetadata(backupsv1alpha1.MetadataControlPlanes, controlPlanes).
			WithArtifact(backupsv1alpha1.BackupArtifact{URI: "s3://b/p/x.db", SizeBytes: 1}).Build()
		b.Spec.TakenAt = metav1.NewTime(taken.Add(after))
		return b
	}
	wipe := changelog.Event{Key: []byte("/gone/namespaces/kube-system"), Deleted: true}
	start := changelog.Event{Key: []byte("/gone/clusterroles/cluster-admin")}

	for name, c := range map[string]struct {
		other    *backupsv1alpha1.Backup
		log      fakeLogOfEvents
		recorded string
		// restored is the revision of the restored state, and target how long after the Backup a recovery target is.
		restored int64
		target   time.Duration
		want     bool
	}{
		"nothing":                           {},
		"the record":                        {recorded: "7", want: true},
		"the record of another":             {recorded: "8"},
		"the record, before the target":     {recorded: "7", target: time.Hour},
		"a later Backup without it":         {other: backup("b", time.Hour, "c", "[]"), want: true},
		"a Backup during the deletion":      {other: backup("b", time.Hour, "c", deleting), want: true},
		"an earlier Backup without it":      {other: backup("b", -time.Hour, "c", "[]")},
		"a later Backup without a list":     {other: backup("b", time.Hour, "c", "")},
		"a Backup after a recovery":         {other: backup("b", time.Hour, "recovered", "[]")},
		"a Backup of a successor":           {other: backup("b", time.Hour, "c", successor)},
		"the log":                           {log: fakeLogOfEvents{12: wipe}, restored: 10, want: true},
		"the log, and a later successor":    {log: fakeLogOfEvents{12: wipe, 14: start}, restored: 10, want: true},
		"the log, and its remains":          {log: fakeLogOfEvents{12: wipe}, restored: 20, want: true},
		"the log, and a successor's keys":   {log: fakeLogOfEvents{12: wipe, 14: start}, restored: 20},
		"a log that ends before the Backup": {log: fakeLogOfEvents{12: wipe}, restored: 30},
	} {
		base := backup("base", 0, "c", listing)
		base.Annotations = map[string]string{
			backupsv1alpha1.AnnotationChangeLog: changelogstate.Base{LogID: "a", Revision: 10, Start: taken}.Annotation(),
		}
		objects := []client.Object{base}
		if c.other != nil {
			objects = append(objects, c.other)
		}
		r := Resolver{Cluster: &unstructured.Unstructured{}}
		r.Reader.Reader = fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects...).Build()
		r.ChangeLogs = c.log
		r.SourceOf = func(context.Context, *backupsv1alpha1.Backup) (location.Source, error) { return location.Source{}, nil }
		cp := &r.Checkpoint
		cp.Job.Namespace, cp.Application, cp.Lineage, cp.TakenAt = "a", base.Spec.ApplicationRef.Name, "l", base.Spec.TakenAt
		cp.Verified = &snapshotinfo.Verified{Revision: c.restored}
		if c.target > 0 {
			cp.Source.Log = &location.LogPoint{Time: taken.Add(c.target)}
		}
		require.NoError(t, clusterspec.AddDeletion(r.Cluster, clusterspec.Deletion{UID: c.recorded, At: metav1.NewTime(taken.Add(time.Minute))}))

		uids, err := r.DeletedAmong(t.Context(), []life.Identity{{Name: "a/gone", UID: "7", Schema: "gone"}})
		require.NoError(t, err, name)
		require.Equal(t, c.want, len(uids) == 1, name)
	}
}
