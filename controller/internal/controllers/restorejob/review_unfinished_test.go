package restorejob

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// newReviewWithDiskAtRisk returns the control planes a, b and c. A restore would delete a disk of the first.
func newReviewWithDiskAtRisk(t *testing.T) *reviewFixture {
	t.Helper()
	r := newReviewFixture(t)
	var namespaces []string
	for _, name := range []string{"a", "b", "c"} {
		ns, _ := r.createKube(name, 0)
		namespaces = append(namespaces, ns)
		r.put(`{"metadata":{"uid":"d"}}`, "/"+name+"_kube/namespaces/default", "/"+name+"_kube/namespaces/kube-system")
	}
	const volume = `{"metadata":{"uid":"v"},"spec":{"persistentVolumeReclaimPolicy":"%s",
		"claimRef":{"namespace":"shop","name":"data","uid":"c"}},"status":{"phase":"Bound"}}`
	r.put(`{"metadata":{"uid":"c","deletionTimestamp":"2026-12-24T14:02:30Z"},"spec":{"volumeName":"pv"}}`,
		"/a_kube/persistentvolumeclaims/shop/data")
	r.put(fmt.Sprintf(volume, "Delete"), "/a_kube/persistentvolumes/pv")
	r.backUp(nil, namespaces...)
	r.put(fmt.Sprintf(volume, "Retain"), "/a_kube/persistentvolumes/pv")
	return r
}

// fakeSlowKeySpace fails a read of keys if beforeRange returns an error.
type fakeSlowKeySpace struct {
	etcd.KeySpace
	beforeRange func(ctx context.Context, from []byte) error
}

func (s fakeSlowKeySpace) Range(ctx context.Context, from, to []byte) iter.Seq2[etcd.KeyValue, error] {
	if err := s.beforeRange(ctx, from); err != nil {
		return func(yield func(etcd.KeyValue, error) bool) { yield(etcd.KeyValue{}, err) }
	}
	return s.KeySpace.Range(ctx, from, to)
}

func (r *reviewFixture) beforeRange(hook func(ctx context.Context, from []byte) error) {
	r.keySync.DialKeySpace = func(target etcd.Target) (etcd.KeySpace, error) {
		space, err := r.keys.DialKeySpace(target)
		return fakeSlowKeySpace{KeySpace: space, beforeRange: hook}, err
	}
}

func TestAnUnfinishedReviewKeepsItsRefusalAndNamesTheOtherControlPlanes(t *testing.T) {
	t.Parallel()
	r := newReviewWithDiskAtRisk(t)
	r.beforeRange(func(_ context.Context, from []byte) error {
		if bytes.HasPrefix(from, []byte("/b_kube/")) {
			return context.DeadlineExceeded
		}
		return nil
	})
	const warning = "the volumes, namespaces and Jobs were not checked below /b_kube/ and /c_kube/: "

	job, reportText := r.restore(dryReplace)
	require.Equal(t, "False/VolumeAtRisk", condition(job, "Ready"), job.Status.Message)
	require.Contains(t, reportText, warning)

	job, _ = r.restore(dryReplace + `,"allowVolumeDeletion":true`)
	require.Equal(t, "True/DryRun", condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "the disk of PersistentVolume pv could be lost")
	require.Contains(t, job.Status.Message, warning)
}

func TestAnUnfinishedReviewRefusesAReplaceWhileEtcdHasAQuorum(t *testing.T) {
	t.Parallel()
	failRead := func(err error) func(*reviewFixture) {
		return func(r *reviewFixture) { r.beforeRange(func(context.Context, []byte) error { return err }) }
	}
	for cause, disturb := range map[string]func(*reviewFixture){
		"deadline exceeded": failRead(context.DeadlineExceeded),
		"too many requests": failRead(errors.New("etcdserver: too many requests")),
		"no route to host": func(r *reviewFixture) {
			r.keySync.DialKeySpace = func(etcd.Target) (etcd.KeySpace, error) { return nil, errors.New("no route to host") }
		},
		"no member answers": func(r *reviewFixture) {
			r.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) { return s, errors.New("refused") }
		},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			r := newReviewWithDiskAtRisk(t)
			disturb(r)

			job, _ := r.restore(dryReplace)
			require.Equal(t, "False/SelectionUnchecked", condition(job, "Ready"), job.Status.Message)
			require.Regexp(t, cause+".*spec.options.allowVolumeDeletion", job.Status.Message)

			job, _ = r.restore(`"method":"Replace"`)
			require.Equal(t, "False/SelectionUnchecked", condition(job, "Ready"), job.Status.Message)
			require.NotContains(t, r.writes, "delete EtcdCluster")

			for _, option := range []string{"allowVolumeDeletion", "requireEmpty"} {
				job, _ = r.restore(fmt.Sprintf("%s,%q:true", dryReplace, option))
				require.Equal(t, "True/DryRun", condition(job, "Ready"), job.Status.Message)
			}
		})
	}
}

func TestAnUnfinishedReviewRefusesAReplaceOnceTheQuorumReturns(t *testing.T) {
	t.Parallel()
	r := newReviewWithDiskAtRisk(t)
	r.beforeRange(func(context.Context, []byte) error { return errors.New("etcdserver: no leader") })
	r.crashMembers(2)
	r.create(newJob("again"))
	r.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j.Status.StartedAt != nil })
	r.clockOffset = -time.Hour // extends the grace period for slow machines
	reconciler := r.reconciler()
	reconciler.Artifacts = r
	r.await(func() bool {
		_, err := reconciler.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(r.job("again"))})
		return err == nil && condition(r.job("again"), "Reported") != ""
	})
	r.runUntilReason("again", backupsv1alpha1.ReasonWaitingForQuorum)

	r.ops.up()

	r.requireRefusedBefore("again", backupsv1alpha1.ReasonSelectionUnchecked, "delete EtcdCluster")
}

func TestTheReviewWarnsFromTheSnapshotAloneIfEtcdHasNoQuorum(t *testing.T) {
	t.Parallel()
	r := newReviewWithDiskAtRisk(t)
	r.crashMembers(2)
	r.beforeRange(func(context.Context, []byte) error { return errors.New("etcdserver: corrupt cluster") })

	job, _ := r.restore(dryReplace)
	require.Equal(t, "True/DryRun", condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "not checked below /a_kube/, /b_kube/ and /c_kube/")
	require.Contains(t, job.Status.Message, "the disk of PersistentVolume pv could be lost")
}

func TestTheReviewGetsAThirdOfTheTimeoutAndAtLeastThreeMinutes(t *testing.T) {
	t.Parallel()
	r := newReviewWithDiskAtRisk(t)
	for timeout, want := range map[time.Duration]time.Duration{
		time.Hour:       20 * time.Minute,
		8 * time.Minute: 3 * time.Minute,
	} {
		var deadline time.Time
		r.beforeRange(func(ctx context.Context, _ []byte) error {
			deadline, _ = ctx.Deadline()
			return nil
		})

		before := time.Now()
		r.restore(fmt.Sprintf(`%s,"restoreTimeoutSeconds":%.0f`, dryReplace, timeout.Seconds()))

		require.WithinRange(t, deadline, before.Add(want), time.Now().Add(want), "with a timeout of %s", timeout)
	}
}

func TestARefusalStandsAlthoughTheListingEndsEarly(t *testing.T) {
	t.Parallel()
	r := newReviewWithDiskAtRisk(t)
	r.listError = etcd.ErrCompacted

	job, _ := r.restore(dryReplace)
	require.Equal(t, "False/VolumeAtRisk", condition(job, "Ready"), job.Status.Message)
}
