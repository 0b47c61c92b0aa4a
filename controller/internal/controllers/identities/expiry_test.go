package identities

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
)

// expire lets the date and the notice period pass, and returns the marked Backups.
func (f *fixture) expire() []string {
	f.Helper()
	f.after(400 * day)
	f.after(time.Hour)
	return f.marked()
}

func TestTheDataOfADeletedApplicationExpireAfterANotice(t *testing.T) {
	f := newFixture(t, "14d")
	manual := f.snapshot("first", "manual")
	f.base(manual, time.Time{})
	pinned := f.snapshot("first", "")
	f.annotate(pinned, backupsv1alpha1.AnnotationRemove, "false")
	imported := f.backup(f.snapshot("first", ""))
	imported.Labels[backupsv1alpha1.LabelImported] = "true"
	require.NoError(t, f.Update(t.Context(), imported))
	scheduled := f.snapshot("first", "")
	date := f.deleteApplication("first").Add(14 * day)

	require.Equal(t, date, f.deleted(scheduled).ExpiresAt)
	for _, name := range []string{manual, pinned, imported.Name} {
		require.Zero(t, f.deleted(name).ExpiresAt, name)
	}
	require.Equal(t, time.Second, f.after(date.Sub(f.now)-time.Second))
	require.Empty(t, f.events.Events)

	require.Equal(t, time.Hour, f.after(time.Second))
	require.Regexp(t, "2 Backups will be deleted at .* restore this Backup .* ask an administrator", <-f.events.Events)
	f.after(time.Hour - time.Second)
	require.Empty(t, f.marked())
	require.False(t, f.deleted(manual).LogExpired)

	f.after(time.Second)
	last := f.matching(isLastBackup)[0]
	require.ElementsMatch(t, []string{scheduled, last}, f.marked())
	require.True(t, f.deleted(manual).LogExpired)

	f.remove(backupNamed(scheduled), backupNamed(last))
	f.after(0)
	require.Empty(t, f.matching(isLastBackup))
	require.NotNil(t, f.identity("first"), "the other Backups need it")
}

func TestTheRunsOfAReplacedDefaultPlanExpireWithTheApplication(t *testing.T) {
	f := newFixture(t, "14d")
	const defaultPlan = "cozy-etcd-default-kubernetes-prod-etcd"
	run := f.backup(f.snapshot("first", fmt.Sprint(defaultPlan, "-", f.now.Unix()/60)))
	run.Spec.PlanRef = &corev1.LocalObjectReference{Name: defaultPlan}
	require.NoError(t, f.Update(t.Context(), run))
	f.deleteApplication("first")
	require.Contains(t, f.expire(), run.Name)
}

func TestTheDateFollowsTheMaxAgeThatAppliedAtTheDeletion(t *testing.T) {
	edit := func(maxAge string, before time.Duration) func(*fixture) {
		return func(f *fixture) { f.plan(maxAge); f.after(0); f.now = f.now.Add(before) }
	}
	deletePlan := func(before time.Duration) func(*fixture) {
		return func(f *fixture) { f.remove(planWith("")); f.after(0); f.now = f.now.Add(before) }
	}
	for name, c := range map[string]struct {
		maxAge string
		change func(*fixture)
		want   time.Duration
	}{
		"at least seven days":           {"1d", edit("1d", 0), 7 * day},
		"no maxAge":                     {"", edit("", 0), 0},
		"invalid":                       {"soon", edit("soon", 0), 0},
		"raised just before":            {"14d", edit("30d", 0), 30 * day},
		"removed just before":           {"14d", edit("", 0), 0},
		"lowered just before":           {"30d", edit("14d", 50*time.Minute), 30 * day},
		"lowered an hour before":        {"30d", edit("14d", time.Hour), 14 * day},
		"set just before":               {"", edit("14d", 0), 0},
		"the Plan is deleted with it":   {"14d", deletePlan(5 * time.Minute), 14 * day},
		"the Plan was deleted long ago": {"14d", deletePlan(day), 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, c.maxAge)
			backup := f.snapshot("first", "")
			f.after(0)
			c.change(f)
			began := f.deleteApplication("first")
			if c.want == 0 {
				require.Zero(t, f.deleted(backup).ExpiresAt)
				require.Empty(t, f.expire())
			} else {
				require.Equal(t, began.Add(c.want), f.deleted(backup).ExpiresAt)
			}
		})
	}
}

func TestNeitherThePlanNorANamesakeChangesTheDate(t *testing.T) {
	f := newFixture(t, "14d")
	old := f.snapshot("first", "")
	date := f.deleteApplication("first").Add(14 * day)

	f.plan("1d")
	f.install("second")
	namesakes := f.snapshot("second", "")
	f.after(2 * day)
	f.remove(planWith(""))
	f.after(2 * day)
	require.Equal(t, date, f.deleted(old).ExpiresAt)

	require.Equal(t, []string{old}, f.expire())
	require.Empty(t, f.backup(namesakes).Annotations)
}

func TestNothingExpiresInDoubt(t *testing.T) {
	for name, doubt := range map[string]func(*fixture){
		"the identity is lost": func(f *fixture) {
			require.NoError(f, identity.Delete(f.Context(), f, f.identity("first")))
		},
		"the etcd still runs": func(f *fixture) { f.apply(etcdCluster("first")) },
		"the control plane is stuck": func(f *fixture) {
			f.apply(tenantControlPlane("first", ""))
			f.beginDeleting(tenantControlPlane("first", ""))
		},
		"a restore is in progress": func(f *fixture) {
			f.apply(fmt.Sprintf(`{%s, kind: RestoreJob, metadata: {name: back}, spec: {backupRef: {name: %s}}}`, backups, f.references()[0]))
		},
		"a failed restore has left a successor without data": func(f *fixture) {
			f.install("second")
			f.apply(tenantControlPlane("second", backupsv1alpha1.AnnotationAwaitsDataOf+": first"))
		},
		"its reference is pinned": func(f *fixture) { f.annotate(f.references()[0], backupsv1alpha1.AnnotationRemove, "false") },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "14d")
			f.snapshot("first", "")
			f.deleteApplication("first")
			doubt(f)
			require.Empty(t, f.expire())
		})
	}
}

func TestASuccessorReplacesBackupsOnlyWithThoseThatHaveTheirData(t *testing.T) {
	f := newFixture(t, "")
	old := f.snapshot("first", "")
	f.deleteApplication("first")
	f.install("second")
	empty := f.snapshot("second", "")
	f.after(0)
	require.Empty(t, f.deleted(old).ReturnedAs)

	f.apply(tenantControlPlane("second", backupsv1alpha1.AnnotationRestoredFrom+": first"))
	f.after(time.Second)
	require.Equal(t, "second", f.deleted(old).ReturnedAs)
	f.snapshot("second", "")
	f.after(0)
	require.False(t, f.deleted(old).Replaced)

	f.remove(backupNamed(empty))
	f.after(0)
	require.True(t, f.deleted(old).Replaced)
}

func TestReturnedDataDoNotExpireBeforeTheSuccessorHasABackup(t *testing.T) {
	returned := func() (_ *fixture, old string) {
		f := newFixture(t, "14d")
		old = f.snapshot("first", "")
		f.deleteApplication("first")
		f.install("second")
		f.apply(tenantControlPlane("second", backupsv1alpha1.AnnotationRestoredFrom+": first"))
		f.after(13 * day)
		return f, old
	}

	f, old := returned()
	require.Empty(t, f.expire())
	f.snapshot("second", "")
	require.Equal(t, []string{old}, f.expire())

	f, old = returned()
	f.deleteApplication("second")
	f.after(6 * day)
	f.after(time.Hour)
	require.Empty(t, f.marked())
	require.Equal(t, []string{old}, f.expire())
}

func TestKilledAtEachWriteOfADeletionAndItsExpiry(t *testing.T) {
	for writes, killed := 0, true; killed; writes++ {
		killed = false
		f := newFixture(t, "14d")
		name := f.snapshot("first", "")
		f.base(name, time.Time{})
		step := func(d time.Duration) {
			f.now = f.now.Add(d)
			_, err := f.reconciler(faults.Mortal(f.WithWatch, writes)).Reconcile(t.Context(), reconcile.Request{NamespacedName: prod})
			killed = killed || err != nil
			f.restart()
			f.after(0)
		}
		step(0)
		began := f.now
		f.beginDeleting(release("first", ""))
		step(time.Second)
		f.uninstall()
		step(time.Minute)
		require.Equal(t, began.Add(14*day), f.deleted(name).ExpiresAt, "after %d writes", writes)
		require.Len(t, f.references(), 2, "after %d writes", writes)

		step(14 * day)
		step(time.Hour)
		require.Len(t, f.marked(), 2, "after %d writes", writes)
		f.remove(backupNamed(name))
		step(0)
		require.Nil(t, f.identity("first"), "after %d writes", writes)
		require.Equal(t, f.references(), f.marked(), "after %d writes", writes)
	}
}
