package replace

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

var now = time.Unix(1_800_000_000, 0)

func TestCheckFit(t *testing.T) {
	large := snapshotinfo.Verified{SizeBytes: 1 << 30, DatabaseBytes: 1 << 30, InUseBytes: 1 << 30}
	for _, c := range []struct {
		name     string
		size     any // of the volume
		verified snapshotinfo.Verified
		live     types.UID
		reason   string
	}{
		{"it fits", "4Gi", large, "u", ""},
		{"too small a volume", "1Gi", large, "u", backupsv1alpha1.ReasonVolumeTooSmall},
		{"the same size as a number of bytes", int64(1 << 30), large, "u", backupsv1alpha1.ReasonVolumeTooSmall},
		{
			"mostly free pages, which staging drops", "1Gi", snapshotinfo.Verified{SizeBytes: 1 << 30, DatabaseBytes: 1 << 30, InUseBytes: 1 << 20},
			"u", "",
		},
		{"no size", nil, large, "u", ""},
		{"corrupt, with a live cluster", "4Gi", snapshotinfo.Verified{CorruptMember: "b2"}, "u", backupsv1alpha1.ReasonCorruptAlarm},
		{"corrupt, without a live cluster", "4Gi", snapshotinfo.Verified{CorruptMember: "b2"}, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := map[string]any{"version": "3.6.11", "storage": map[string]any{}}
			if c.size != nil {
				spec["storage"] = map[string]any{"size": c.size}
			}
			c.verified.Minor = "3.6"
			problem, err := checkFit(&checkpoint.Checkpoint{Cluster: map[string]any{"spec": spec}, Verified: &c.verified, PreviousUID: c.live})
			require.NoError(t, err)
			if c.reason == "" {
				require.Nil(t, problem)
				return
			}
			require.NotNil(t, problem)
			require.Equal(t, c.reason, problem.Reason)
		})
	}
}

func TestPodPredatesRestore(t *testing.T) {
	for name, c := range map[string]struct {
		pod, outcome time.Duration // after the recreation of the cluster
		want         bool
	}{
		"before the recreation":                    {-time.Second, time.Minute, true},
		"before the outcome":                       {time.Second, time.Minute, true},
		"in the second of the outcome":             {time.Minute, time.Minute, false},
		"the controller's clock is behind":         {-time.Second, -time.Hour, true},
		"in the same second as the cluster itself": {0, 0, true},
	} {
		s := state.Observed{
			Cluster:    &observed.Cluster{CreatedAt: now},
			Checkpoint: &checkpoint.Checkpoint{Outcome: &state.Outcome{At: metav1.NewTime(now.Add(c.outcome))}},
		}
		pod := corev1.Pod{CreationTimestamp: metav1.NewTime(now.Add(c.pod))}
		require.Equal(t, c.want, predatesRestore(s, pod), name)
	}
}

// A safety snapshot is retaken only after a wait, however long it took. Otherwise a busy cluster could never be restored.
func TestSafetySnapshotIsOutdatedOnlyAfterAWait(t *testing.T) {
	at := metav1.NewTime(now)
	s := &checkpoint.SafetySnapshot{
		Verified: &snapshotinfo.Verified{Revision: 900}, Staged: &snapshotinfo.StagedSnapshot{Revision: 5000}, ReadyAt: at,
	}
	require.False(t, safetyOutdated(s, 901, now.Add(steps.MaxSafetyAge)))
	require.True(t, safetyOutdated(s, 901, now.Add(steps.MaxSafetyAge+time.Second)))
	require.False(t, safetyOutdated(s, 900, now.Add(time.Hour)), "nothing was written")
	require.False(t, safetyOutdated(nil, 901, now))
	require.False(t, safetyOutdated(&checkpoint.SafetySnapshot{Skipped: "no quorum"}, 901, now))
}

// hangingMember is a member that never answers a request for its keys.
type hangingMember struct{ etcd.Keys }

func (hangingMember) List(ctx context.Context, _, _ []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		<-ctx.Done()
		yield(nil, ctx.Err())
	}
}

func TestHangingKeyListingDoesNotBlockOtherRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &keyListing{Keys: hangingMember{}}
		l.countRest(t.Context(), &keysync.ReplacePass{Count: func([]byte) { t.Error("there are no keys") }})
		require.Contains(t, l.Live.Error, "ended early")
	})
}

// NotFound on a create means that the namespace or kind is missing, so it is retried with back-off. On a patch it means that the object is
// gone, so the state is read again.
func TestNotFoundOnCreateIsNotAConflict(t *testing.T) {
	clusters := schema.GroupResource{Group: "etcd-operator.cozystack.io", Resource: "etcdclusters"}
	gone := apierrors.NewNotFound(clusters, "etcd")
	require.Equal(t, fault.Transient, fault.ClassOf(classifyCreateError(gone, "recreate")))
	require.True(t, apierrors.IsNotFound(classifyCreateError(gone, "recreate")))
	require.Equal(t, fault.Conflict, fault.ClassOf(statemachine.ClassifyAPIError(gone, backupsv1alpha1.ReasonInternalError, "patch")))
	require.Equal(t, fault.Conflict, fault.ClassOf(classifyCreateError(apierrors.NewAlreadyExists(clusters, "etcd"), "recreate")))
	require.Equal(t, fault.Terminal, fault.ClassOf(classifyCreateError(apierrors.NewBadRequest("no"), "recreate")))
	require.NoError(t, classifyCreateError(nil, "recreate"))
}
