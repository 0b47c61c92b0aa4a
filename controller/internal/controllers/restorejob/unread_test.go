package restorejob

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

type unreadable struct{}

func (unreadable) Source(context.Context, *backupsv1alpha1.Backup) (location.Source, error) {
	return location.Source{}, errors.New("the API server has no answer")
}

func (unreadable) RestoreMethod(context.Context, *backupsv1alpha1.Backup) (string, error) {
	return "", nil
}

// A job whose request can never be read says so, and ends with the queue, but not for a single error.
func TestC17AJobThatCannotBeReadEndsUnlessItHasBegun(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	before := g.cluster()
	g.sources = unreadable{}
	look := func() *backupsv1alpha1.RestoreJob {
		_, err := g.once("again")
		require.ErrorContains(t, err, "the API server has no answer")
		return g.job("again")
	}
	require.Equal(t, "False/"+backupsv1alpha1.ReasonRetrying, condition(look(), "Ready"))

	g.sources = nil
	for g.job("again").Status.StartedAt.IsZero() {
		_, err := g.once("again")
		require.NoError(t, err)
	}
	g.sources, g.late = unreadable{}, 25*time.Hour
	require.Equal(t, "False/"+backupsv1alpha1.ReasonRetrying, condition(look(), "Ready"))

	g.late = 0
	g.create(newJob("other"))
	_, err := g.once("other")
	require.Error(t, err)
	g.late = 25 * time.Hour
	_, err = g.once("other")
	require.NoError(t, err)
	job := g.job("other")
	require.Equal(t, backupsv1alpha1.RestoreJobFailed, job.Status.Phase)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, "the API server has no answer; nothing was changed")
	g.untouched(before)
}

func TestInvalidStorageSizeIsRefusedBeforeTheLock(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.small("again")
	g.options("again", map[string]any{"dryRun": true, "storageSize": "2GB"})
	_, err := g.once("again")
	require.NoError(t, err)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonOptionsInvalid, condition(g.job("again"), "Ready"))
	require.Contains(t, g.job("again").Status.Message, "2Gi or 2G")
	require.Nil(t, g.lease())
}

// unreadableCluster is a client that fails to read EtcdClusters.
type unreadableCluster struct{ client.Client }

func (c unreadableCluster) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	if o.GetObjectKind().GroupVersionKind().Kind == "EtcdCluster" {
		return errors.New("the conversion webhook is down")
	}
	return c.Client.Get(ctx, key, o, opts...)
}

func TestDeadlineAndDeletionApplyWhenTheStateCannotBeRead(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, after string // after is the condition up to which the state can be read
		deleted     bool
		ends        bool
	}{
		{"expired without a checkpoint", "Ready", false, true},
		{"deleted without a checkpoint", "Ready", true, true},
		{"expired", "Captured", false, true},
		{"deleted", "Captured", true, true},
		{"deleted after the cluster was", "Deleted", true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			g.small("again")
			job := g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, c.after) != "" })
			if c.deleted {
				require.NoError(t, g.admin.Delete(t.Context(), job))
			} else {
				g.late = 16 * time.Minute
			}
			for range 12 {
				r := g.reconciler()
				r.Reader = unreadableCluster{g.admin}
				_, _ = r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(job)})
			}
			ended, err := g.reconciler().Locks.Ended(t.Context(), g.ns, lock.RestoreClaim(job))
			require.NoError(t, err)
			require.Equal(t, c.ends, ended, "whether the lock is free")
			if job = g.job("again"); c.deleted {
				require.Equal(t, c.ends, job == nil)
				return
			}
			require.Equal(t, "False/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Ready"))
			require.Contains(t, job.Status.Message, "the conversion webhook is down")
		})
	}
}
