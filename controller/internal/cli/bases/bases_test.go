package bases

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

type backups = []*backupsv1alpha1.Backup

func at(hour int) time.Time { return time.Date(2026, 12, 24, hour, 0, 0, 0, time.UTC) }

func plain(name, lineage string, hour int) *backupsv1alpha1.Backup {
	return builder.Backup("a", name).
		TakenAt(at(hour)).
		WithDriverMetadata(backupsv1alpha1.MetadataLineage, lineage).
		WithDriverMetadata(backupsv1alpha1.MetadataRevision, "5").
		Ready().
		Build()
}

func imported(name string, hour int) *backupsv1alpha1.Backup {
	b := plain(name, "old", hour)
	b.Labels = map[string]string{backupsv1alpha1.LabelImported: ""}
	return b
}

// hours is the time that a log covers. Each hour has ten revisions, and a log without an end is still open.
type hours struct{ from, to int }

func base(name, lineage string, log hours) *backupsv1alpha1.Backup {
	b := plain(name, lineage, log.from)
	r := changelogstate.Base{LogID: lineage + at(log.to).String(), Revision: int64(10 * log.from), Start: at(log.from)}
	if log.to > 0 {
		r.End = at(log.to)
		r.EndRevision = int64(10 * log.to)
		r.Cause = "Compacted"
	}
	b.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: r.Annotation()}
	return b
}

func cluster(uid, restored string) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: map[string]any{}}
	u.SetUID(types.UID(uid))
	_ = unstructured.SetNestedField(u.Object, "key", "spec", "bootstrap", "restore", "source", "s3", "key")
	lineage.Stamp(u, restored, 0)
	return u
}

func TestChoose(t *testing.T) {
	latest := changelog.Target{Latest: true}
	hour := func(h int) changelog.Target { return changelog.Target{Time: at(h)} }
	gap := backups{
		base("a", "old", hours{from: 1, to: 4}),
		base("b", "old", hours{from: 2, to: 4}),
		base("c", "old", hours{from: 6}),
	}
	recreated := backups{
		base("a", "old", hours{from: 1, to: 4}),
		plain("no-base", "old", 3),
		base("empty", "new", hours{from: 6}),
	}
	for name, c := range map[string]struct {
		backups       backups
		cluster       *unstructured.Unstructured
		target        changelog.Target
		want, refusal string
	}{
		"the newest base before":  {backups: gap, target: hour(3), want: "b"},
		"a revision":              {backups: gap, target: changelog.Target{Revision: 15}, want: "a"},
		"latest, without cluster": {backups: gap, target: latest, want: "c"},
		"in a gap":                {backups: gap, target: hour(5), refusal: "T04:00:00Z (before a gap: Compacted) and 2026-12-24T06:00:00Z"},
		"no log":                  {backups: backups{plain("a", "old", 1)}, target: latest, refusal: "is the base of a change log"},
		"recreated empty":         {backups: recreated, cluster: cluster("new", ""), target: latest, refusal: "restore a"},
		"recreated, by revision":  {backups: recreated, target: changelog.Target{Revision: 70}, refusal: "several lineages"},
		"recreated, by time":      {backups: recreated, cluster: cluster("new", ""), target: hour(2), want: "a"},
		"recreated, no base yet":  {backups: recreated[:2], cluster: cluster("new", ""), target: latest, want: "a"},
		"the lost one had no log": {backups: recreated[1:], cluster: cluster("new", ""), target: latest, refusal: "without a change log"},
		"restored since": {
			backups: backups{base("empty", "new", hours{from: 1, to: 2}), base("a", "old", hours{from: 3})},
			cluster: cluster("third", "old"), target: latest, want: "a",
		},
		"switched off":           {backups: backups{gap[0], plain("n", "old", 9)}, target: latest, refusal: "Backup n of 2026-12-24T09:00:00Z"},
		"imported":               {backups: backups{imported("i", 1), imported("j", 3), imported("k", 5)}, target: hour(4), want: "j"},
		"imported, latest":       {backups: backups{gap[0], imported("j", 5)}, target: latest, want: "j"},
		"imported, by revision":  {backups: backups{imported("i", 1)}, target: changelog.Target{Revision: 5}, want: "i"},
		"imported, too early":    {backups: backups{imported("i", 2)}, target: hour(1), refusal: "about 2026-12-24T02:00:00Z"},
		"imported, then a log":   {backups: backups{imported("i", 1), gap[2]}, target: hour(3), want: "i"},
		"imported, then a gap":   {backups: backups{imported("i", 0), gap[0], gap[2]}, target: hour(5), refusal: "Nearest reachable"},
		"imported, older than c": {backups: backups{imported("i", 1), gap[2]}, target: latest, want: "c"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &Set{Backups: c.backups, cluster: c.cluster}
			b, err := s.Choose(c.target, func(backup string) string { return "restore " + backup })
			if c.refusal != "" {
				assert.ErrorContains(t, err, c.refusal)
			} else if assert.NoError(t, err) {
				assert.Equal(t, c.want, b.Name)
			}
		})
	}
}

func TestAHalfRestoredBaseIsUsedOnlyWhereNoOtherReaches(t *testing.T) {
	half := func(b *backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
		b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = `[{"name":"broken","halfRestored":true},{"name":"healthy"}]`
		b.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionHalfRestored, Status: metav1.ConditionTrue}}
		return b
	}
	objects := fake.NewClientBuilder().WithScheme(api.NewScheme())
	all := backups{
		base("whole", "old", hours{from: 1, to: 4}),
		half(base("covered", "old", hours{from: 2, to: 4})),
		half(base("only", "old", hours{from: 6})),
	}
	for _, b := range all {
		objects.WithObjects(b)
	}
	s := &Set{Namespace: "a", Etcd: "etcd"}
	require.NoError(t, s.read(t.Context(), objects.Build()))
	for hour, want := range map[int]string{3: "whole", 7: "only"} {
		b, err := s.Choose(changelog.Target{Time: at(hour)}, nil)
		require.NoError(t, err)
		require.Equal(t, want, b.Name)
	}
}

func TestABackupOfOneControlPlaneIsTheNewestOnlyForThatOne(t *testing.T) {
	ofKube := builder.Backup("a", "of-kube").TakenAt(at(2)).OfControlPlane("a", "kube").Ready().Build()
	set := &Set{Namespace: "a", Etcd: "etcd"}
	objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(plain("whole", "l", 1), ofKube).Build()
	require.NoError(t, set.read(t.Context(), objects))

	require.Len(t, set.Backups, 1)
	for controlPlane, want := range map[string]string{"a/kube": "of-kube", "a/neighbor": "whole", "": "whole"} {
		require.Equal(t, want, set.Newest(controlPlane).Name, controlPlane)
	}
}

func TestABackupFromAFileIsNeverChosen(t *testing.T) {
	file := builder.Backup("a", "file").TakenAt(at(2)).FromFile("a", "kube").Ready().Build()
	set := &Set{Namespace: "a", Etcd: "etcd"}
	objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(plain("whole", "l", 1), file).Build()
	require.NoError(t, set.read(t.Context(), objects))

	require.Len(t, set.Backups, 1)
	require.Equal(t, "whole", set.Newest("a/kube").Name)
}
