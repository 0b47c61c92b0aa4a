package restorejob

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

func TestASafetyCopyOfAnotherClusterIsNone(t *testing.T) {
	f := state.Safety{Decided: true, Staged: true}
	require.True(t, f.SafetyCopied())
	revalidateSafety(&f, &checkpoint.SafetySnapshot{Snapshot: "s", ClusterUID: "one"}, state.Observed{Cluster: &observed.Cluster{UID: "two"}})
	require.NotEmpty(t, f.Problem)
	require.False(t, f.SafetyCopied())
}

// An API server that does not answer has not taken a Pod away.
func TestAPodIsNotGoneBecauseNobodyAnswers(t *testing.T) {
	list := &kamaji.Restart{StartedAt: metav1.NewTime(now), Pods: []kamaji.APIServerPod{{Namespace: "n", ControlPlane: "a", Name: "p", UID: "1"}}}
	s := kamaji.AdvanceRestart(list, func(string, string) ([]kamaji.Pod, error) { return nil, errors.New("no answer") }, now)
	require.False(t, s.Changed)
	require.Empty(t, s.Next)
	require.Contains(t, s.Waiting, "cannot look at Pod n/p: no answer")
}
