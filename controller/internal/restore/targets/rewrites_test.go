package targets

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// fakeRevisions is a change log with one revision each second.
type fakeRevisions [][]changelog.Event

func timeOfRevision(number int) time.Time {
	return now.Add(-2 * time.Hour).Add(time.Duration(number) * time.Second)
}

// Resolve implements ChangeLogs.
func (f fakeRevisions) Resolve(
	_ context.Context, _ verifier.Restore, _ location.Source, _ string, target changelog.Target, _ verifier.Heads,
	each func(changelog.Revision) error,
) (point location.LogPoint, _ error) {
	for i, events := range f {
		revision := changelog.Revision{Number: int64(i + 1), Received: timeOfRevision(i + 1), Events: events}
		if !target.Latest && revision.Number > target.Revision && revision.Received.After(target.Time) {
			break
		}
		if err := each(revision); err != nil {
			return point, err
		}
		point.Revision, point.Time = revision.Number, cmp.Or(target.Time, revision.Received)
	}
	return point, nil
}

// Neither the lock nor a RestoreJob shows Cozystack's restore.
func TestATargetInsideCozystacksRestoreIsHalfRestored(t *testing.T) {
	write := fakeRevisions{{changelogtest.Put("/kube/configmaps/a/b", "v", 1, 2)}}
	restore := slices.Concat(write, changelogtest.FakeCozystackRestore("kube"))
	failed := restore[:1+changelogtest.RestoreBeforeSystem]
	after := func(revisions int) changelog.Target { return changelog.Target{Time: timeOfRevision(revisions)} }
	later := after(3600)

	for name, c := range map[string]struct {
		log     fakeRevisions
		target  changelog.Target
		stopped bool
		ours    []lock.LiveWrite
		half    bool
	}{
		"before it":              {log: restore, target: after(1)},
		"at its wipe":            {log: restore, target: after(2), half: true},
		"among its first keys":   {log: restore, target: after(changelogtest.RestoreBeforeAdminRole), half: true},
		"after kube-system":      {log: restore, target: after(1 + changelogtest.RestoreAfterSystem), half: true},
		"before its last key":    {log: restore, target: after(len(restore) - 1), half: true},
		"at a revision in it":    {log: restore, target: changelog.Target{Revision: int64(len(failed))}, half: true},
		"after it":               {log: restore, target: later},
		"after it has failed":    {log: failed, target: later, half: true},
		"it failed near its end": {log: restore[:len(restore)-1], target: later, stopped: true, half: true},
		"after a live restore has repaired it": {
			log: slices.Concat(failed, write), target: later,
			ours: []lock.LiveWrite{{
				ControlPlane: "a/kube", After: int64(len(failed)),
				From: metav1.NewTime(timeOfRevision(len(failed))), Until: metav1.NewTime(timeOfRevision(len(failed) + 1)),
			}},
		},
		"after it has repaired a live restore": {
			log: restore, target: later, ours: []lock.LiveWrite{{ControlPlane: "a/kube", From: metav1.NewTime(timeOfRevision(0))}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := &kamajiv1alpha1.DataStore{Name: "a"}
			store.Spec.Driver = kamajiv1alpha1.DriverEtcd
			store.Spec.Endpoints = []string{"etcd.a.svc:2379"}
			plane := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kube", UID: "uid"}
			plane.Status.Storage.DataStoreName = store.Name
			plane.Status.Storage.Setup.Schema = "kube"
			owner := builder.RestoredByCozystack(plane, !c.stopped)

			r := newResolverCase()
			r.Reader.Reader = fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(store, plane, owner).Build()
			r.Checkpoint.Job.Namespace = "a"
			r.Checkpoint.Origin.ControlPlanes = []checkpoint.OriginControlPlane{{Name: "a/kube", UID: "uid", Schema: "kube"}}
			r.ChangeLogs, r.Target, r.Lock.Writes = c.log, c.target, c.ours

			apply, err := r.Resolve(t.Context())
			require.NoError(t, err)
			apply(&r.Checkpoint)
			require.Equal(t, c.half, slices.Contains(r.Checkpoint.HalfRestored, "a/kube"))
		})
	}
}
