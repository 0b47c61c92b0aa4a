package targets

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

var now = time.Unix(1_800_000_000, 0)

func newBackup() *backupsv1alpha1.Backup {
	return builder.Backup("", "good").
		WithDriverMetadata(backupsv1alpha1.MetadataRevision, "900").
		WithArtifact(backupsv1alpha1.BackupArtifact{URI: "s3://b/p/x.db", SizeBytes: 1}).
		Ready().
		Build()
}

// fakeChangeLogs is a change log that resolves every target with the function.
type fakeChangeLogs func() (location.LogPoint, error)

// Resolve implements ChangeLogs.
func (f fakeChangeLogs) Resolve(
	context.Context, verifier.Restore, location.Source, string, changelog.Target, verifier.Heads,
	func(changelog.Revision) error,
) (location.LogPoint, error) {
	return f()
}

// resolverCase has Backup "old" of log a, which ended an hour ago, and Backup "new" of the open log b.
type resolverCase struct {
	Resolver
	point location.LogPoint
	err   error
}

func newResolverCase() *resolverCase {
	base := func(name string, b changelogstate.Base) *backupsv1alpha1.Backup {
		backup := newBackup()
		backup.Name = name
		backup.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: b.Annotation()}
		backup.Spec.TakenAt = metav1.NewTime(b.Start)
		return backup
	}
	log := func(id string, revision int64, through time.Time) changelogstate.Log {
		return changelogstate.Log{Head: changelog.Head{Identity: changelog.Identity{LogID: id}, Revision: revision, Through: through}}
	}
	ended := now.Add(-time.Hour)
	c := &resolverCase{point: location.LogPoint{Point: changelog.Point{LogID: "a", Revision: 50, Time: ended}, BaseRevision: 10}}
	c.Resolver = Resolver{
		ChangeLogs: fakeChangeLogs(func() (location.LogPoint, error) { return c.point, c.err }),
		Reader: deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(
			base("old", changelogstate.Base{LogID: "a", Revision: 10, Start: ended.Add(-time.Hour), End: ended, EndRevision: 60, Cause: "Compacted"}),
			base("new", changelogstate.Base{LogID: "b", Revision: 80, Start: now.Add(-30 * time.Minute)}),
		).Build()},
		Checkpoint: checkpoint.Checkpoint{Application: "etcd", Lineage: lineage.Unknown, BeganAt: metav1.NewMicroTime(now)},
		BackupName: "old", Target: changelog.Target{Time: ended}, Lock: &lock.Lock{},
		Logs: changelogstate.State{Logs: changelogstate.Logs{Ended: []changelogstate.Log{log("a", 60, ended)}, Open: new(log("b", 90, now))}},
	}
	return c
}

func TestARefusedTargetNamesWhatIsReachable(t *testing.T) {
	const unreachable = backupsv1alpha1.ReasonRecoveryTargetUnreachable
	beyond := func(d time.Duration) func(*resolverCase) {
		return func(c *resolverCase) {
			c.Target.Time = now.Add(d)
			c.err = fault.Terminalf(unreachable, "after the end")
		}
	}
	for name, c := range map[string]struct {
		change          func(*resolverCase)
		reason, message string
	}{
		"in another window": {beyond(-time.Minute), unreachable, `after the end. Backup "new" reaches the target`},
		"in the gap":        {beyond(-45 * time.Minute), unreachable, "07:00:00Z (before a gap: Compacted) and 2027-01-15T07:30:00Z"},
		"latest of an earlier log": {func(c *resolverCase) { c.Target = changelog.Target{Latest: true} }, unreachable,
			`a newer one follows it. For the end of this log, set spec.options.recoveryRevision to 50`},
		"a failed audit": {func(c *resolverCase) {
			c.Logs.Ledger.Mismatches = []changelogstate.Mismatch{{LogID: "a", From: 10, To: 55}}
		},
			backupsv1alpha1.ReasonChangeLogDamaged, "failed its audit between revisions 10 and 55"},
	} {
		r := newResolverCase()
		c.change(r)
		_, err := r.Resolve(t.Context())
		require.ErrorContains(t, err, c.message, name)
		require.Equal(t, fault.Terminal, fault.ClassOf(err), name)
		require.Equal(t, c.reason, fault.ReasonOf(err, ""), name)
	}
}

func TestABackupThatFailsTooIsNotSuggested(t *testing.T) {
	afterTheEnd := fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable, "after the end")
	damagedAfter := func(last int64) error {
		return &changelog.RangeError{Err: fault.Terminalf(backupsv1alpha1.ReasonChangeLogDamaged, "%w", changelog.ErrDamaged), Last: last}
	}
	for name, c := range map[string]struct {
		target    changelog.Target
		err       error
		suggested bool
	}{
		"a time in the future":         {changelog.Target{Time: now.Add(time.Hour)}, afterTheEnd, false},
		"a revision that never came":   {changelog.Target{Revision: 91}, afterTheEnd, false},
		"damage after the newer base":  {changelog.Target{Revision: 90}, damagedAfter(80), false},
		"damage before the newer base": {changelog.Target{Revision: 90}, damagedAfter(79), true},
	} {
		r := newResolverCase()
		r.Target = c.target
		r.err = c.err
		_, err := r.Resolve(t.Context())
		require.ErrorIs(t, err, c.err, name)
		require.Equal(t, c.suggested, strings.Contains(err.Error(), `Backup "new" reaches`), name)
	}
}

// The plugin turns latest into a revision, whose last change may be the last write of a live restore.
func TestTheLastRevisionAfterAFinishedLiveRestoreIsNotHalfRestored(t *testing.T) {
	for revision, half := range map[int64]int{89: 1, 90: 0} {
		r := newResolverCase()
		written := metav1.NewTime(now.Add(-time.Minute))
		r.Logs.Logs.Open.Head.Stored = 90
		r.Target = changelog.Target{Revision: revision}
		r.point.Point = changelog.Point{LogID: "b", Revision: revision, Time: written.Time}
		r.Lock.RecordWrite(lock.LiveWrite{ControlPlane: "tenant/a", From: written, Until: written})
		names, err := r.halfRestoredAt(t.Context(), r.point, &changelogstate.Wipes{})
		require.NoError(t, err)
		require.Len(t, names, half, revision)
	}
}

func TestAResolvedTargetSaysWhatMayBeMissing(t *testing.T) {
	latestOf := func(log string) func(*resolverCase) {
		return func(c *resolverCase) {
			c.Target = changelog.Target{Latest: true}
			c.point.LogID = log
			c.point.Time = now.Add(-time.Minute)
		}
	}
	unverified := func(c *resolverCase) { c.point.EndUnverified = true }
	for want, changes := range map[string][]func(*resolverCase){
		"keys with an etcd lease":                    {func(c *resolverCase) { c.Checkpoint.Prefix = "" }},
		"rounded down to revision 50":                {func(c *resolverCase) { c.point.Uncertain = true }},
		"its head is not recorded":                   {latestOf("imported"), unverified},
		"but it reached revision 90":                 {latestOf("b"), unverified},
		"before this restore began":                  {latestOf("b"), func(c *resolverCase) { c.Serving = true }},
		"ends at 2027-01-15T07:50:00Z, 10m0s before": {latestOf("b"), func(c *resolverCase) { c.point.Time = now.Add(-10 * time.Minute) }},
		"After a gap, etcd was still running": {latestOf("b"), func(c *resolverCase) {
			c.Logs.Logs.Open.Head.Identity = changelog.Identity{LogID: "without a base", Lineage: c.Checkpoint.Lineage}
		}},
		`Backup "manual" of 2027-01-15T08:00:00Z was taken later, but may have older data`: {latestOf("b"), func(c *resolverCase) {
			b := newBackup()
			b.Name = "manual"
			b.Spec.TakenAt = metav1.NewTime(now)
			c.Reader = deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(b).Build()}
		}},
		`tenant/a was deleted after Backup "with"`: {func(c *resolverCase) {
			backup := func(name, controlPlanes string, age time.Duration) *backupsv1alpha1.Backup {
				b := newBackup()
				b.Name = name
				b.Spec.TakenAt = metav1.NewTime(now.Add(-age))
				b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = controlPlanes
				return b
			}
			c.Checkpoint.ControlPlane = "tenant/a"
			c.Reader = deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).
				WithObjects(backup("with", `[{"namespace":"tenant","name":"a"}]`, 3*time.Hour), backup("without", "[]", 2*time.Hour)).Build()}
		}},
		"had not finished writing tenant/a": {func(c *resolverCase) {
			c.Lock.RecordWrite(lock.LiveWrite{ControlPlane: "tenant/a", From: metav1.NewTime(now.Add(-90 * time.Minute))})
		}},
	} {
		r := newResolverCase()
		r.Checkpoint.Prefix = "/a/"
		for _, change := range changes {
			change(r)
		}
		apply, err := r.Resolve(t.Context())
		require.NoError(t, err, want)
		apply(&r.Checkpoint)
		require.Len(t, r.Checkpoint.TargetWarnings, 1, want)
		require.Contains(t, r.Checkpoint.TargetWarnings[0].Text, want)
		note := r.Checkpoint.FinalWarnings()[0]
		require.Equal(t, strings.Contains(want, "lease"), note.Code == checkpoint.CodeLeasedKeysDropped, want)
		require.Equal(t, strings.Contains(want, `Backup "`), len(note.Backups) == 1, want)
		require.Len(t, r.Checkpoint.HalfRestored, len(r.Lock.Writes), want)
	}
}

func TestARecoveredControlPlaneIsNotReportedAsDeleted(t *testing.T) {
	backup := func(uid string, age time.Duration) *backupsv1alpha1.Backup {
		b := newBackup()
		b.Name = uid
		b.Spec.TakenAt = metav1.NewTime(now.Add(-age))
		b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID] = uid
		b.Spec.DriverMetadata[backupsv1alpha1.MetadataLineage] = "lineage"
		b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = `[{"namespace":"tenant","name":"a",` +
			`"dataStoreSchema":"a","uid":"` + uid + `"}]`
		return b
	}
	r := newResolverCase()
	r.Checkpoint.Lineage = "lineage"
	r.Reader = deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).
		WithObjects(backup("old", 3*time.Hour), backup("new", 2*time.Hour)).Build()}

	backups, err := r.listBackups(t.Context())
	require.NoError(t, err)
	require.Empty(t, r.lostControlPlaneWarnings(t.Context(), backups, r.point))
}

func TestTheWarningAboutARecreatedControlPlaneSaysThatItMayHaveItsDataBack(t *testing.T) {
	backup := func(uid string, age time.Duration) backupsv1alpha1.Backup {
		b := newBackup()
		b.Name = uid
		b.Spec.TakenAt = metav1.NewTime(now.Add(-age))
		b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = `[{"namespace":"tenant","name":"a","uid":"` + uid + `"}]`
		return *b
	}
	r := newResolverCase()
	r.Reader = deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()}

	backups := []backupsv1alpha1.Backup{backup("first", 3*time.Hour), backup("second", 2*time.Hour)}
	require.Regexp(t, `was deleted after Backup "first" of \S+, and recreated. Unless its data have been restored since, `,
		fmt.Sprint(r.lostControlPlaneWarnings(t.Context(), backups, r.point)))
}

func TestTheUIDTellsAMovedControlPlaneFromADeletedOne(t *testing.T) {
	r := newResolverCase()
	current := &kamajiv1alpha1.TenantControlPlane{Namespace: "tenant", Name: "a", UID: "current"}
	r.Reader = deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(current).Build()}
	for uid, want := range map[string]string{"current": "moved to another etcd", "earlier": "deleted", "": "deleted or moved"} {
		last := goodstate.State{ControlPlanes: map[string]string{"tenant/a": uid}}
		require.Equal(t, want, r.fateOf(t.Context(), goodstate.Loss{ControlPlane: "tenant/a", Last: last}))
	}
}

func TestOnlyAReplaceAcrossAChangeOfUsersWarns(t *testing.T) {
	for _, c := range []struct {
		prefix string
		ago    time.Duration
		warns  bool
	}{{"", 90 * time.Minute, true}, {"/a/", 90 * time.Minute, false}, {"", 3 * time.Hour, false}, {"", time.Minute, false}} {
		r := newResolverCase()
		r.Checkpoint.Prefix = c.prefix
		r.Checkpoint.TakenAt = metav1.NewTime(now.Add(-2 * time.Hour))
		r.Logs.Logs.Ended[0].AuthChanges = []changelogstate.Period{{From: now.Add(-c.ago), To: now.Add(time.Second - c.ago)}}
		require.Equal(t, c.warns, strings.Contains(fmt.Sprint(r.warnings(r.point, checkpoint.Note{}, nil)), "passwords"), "%+v", c)
	}
}

// A namespace that is deleted long after a live restore may be the next change of an idle etcd.
func TestARevisionThatOutlastsALiveRestoreIsNotHalfRestored(t *testing.T) {
	r := newResolverCase()
	written := metav1.NewTime(now.Add(-time.Minute))
	r.Target = changelog.Target{Revision: 85}
	r.Logs.Logs.Open.Head.Stored = 90
	r.Lock.RecordWrite(lock.LiveWrite{ControlPlane: "a/kube", From: written, Until: written})
	next := changelog.Point{LogID: "b", Revision: 85, Time: written.Time}
	r.ChangeLogs = fakeChangeLogs(func() (point location.LogPoint, _ error) {
		point.Point = next
		next = changelog.Point{LogID: "b", Revision: 86, Time: now}
		return point, nil
	})
	apply, err := r.Resolve(t.Context())
	require.NoError(t, err)
	apply(&r.Checkpoint)
	require.Empty(t, r.Checkpoint.HalfRestored)
	require.EqualValues(t, 85, r.Checkpoint.Revision)
}
