package gitops

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// singleMember returns an Etcd with one member.
func singleMember(namespace string) *gitopsv1alpha1.Etcd {
	one := int32(1)
	return &gitopsv1alpha1.Etcd{
		Namespace: namespace, Name: harness.ReleaseName, Annotations: map[string]string{
			opsv1alpha1.AnnotationChanges: opsv1alpha1.ChangesAutomatic,
		},
		Spec: etcdv1alpha2.EtcdClusterSpec{Version: "3.6.11", Replicas: &one},
	}
}

// scenario runs a single-member etcd through a proxy that kills the controller after one of its writes.
type scenario struct {
	*testing.T
	journal *crash.Journal
	config  string
	n       int
}

// run creates an etcd and requests another version, which a single member cannot roll out without downtime: the request is denied, and the
// EtcdCluster reverts to its previous version. It returns the final state and the controller's writes.
func (s *scenario) run(at crash.Point) (end string, writes []string) {
	s.Helper()
	s.n++
	namespace := fmt.Sprintf("gitops-crash-%d", s.n)
	require.NoError(s, platform.Env.Namespace(s.Context(), namespace))
	killed := make(chan struct{})
	c, err := platform.StartController(s.Context(), "--kubeconfig="+s.config)
	require.NoError(s, err)
	s.journal.Arm(at, crash.Kill, func() { c.Kill(); close(killed) })
	done := make(chan struct{})
	successor := make(chan *harness.Controller, 1)
	go func() {
		defer close(successor)
		select {
		case <-killed:
			next, err := platform.StartController(s.Context(), "--kubeconfig="+s.config)
			if err != nil {
				s.Errorf("the next controller did not start: %v", err)
				return
			}
			successor <- next
		case <-done:
		}
	}()
	defer func() {
		close(done)
		c.Kill()
		if next := <-successor; next != nil {
			next.Kill()
		}
	}()

	e := singleMember(namespace)
	require.NoError(s, platform.Client.Create(s.Context(), e))
	s.await(e, gitopsv1alpha1.Current)
	before := e.DeepCopy()
	e.Spec.Version = "3.6.18"
	require.NoError(s, platform.Client.Patch(s.Context(), e, client.MergeFrom(before)))
	s.await(e, gitopsv1alpha1.Failed)
	writes = s.journal.Writes()
	end = s.dump(e)
	s.remove(e)
	return end, writes
}

// remove also deletes the EtcdCluster: leftover clusters from all kill points would starve the last ones of CPU.
func (s *scenario) remove(e *gitopsv1alpha1.Etcd) {
	s.Helper()
	require.NoError(s, platform.Client.Delete(s.Context(), e))
	require.NoError(s,
		platform.Client.Delete(s.Context(), &etcdv1alpha2.EtcdCluster{Namespace: e.Namespace, Name: e.Name}))
}

func (s *scenario) await(e *gitopsv1alpha1.Etcd, want gitopsv1alpha1.ChangeRequestStatus) {
	s.Helper()
	key := client.ObjectKeyFromObject(e)
	generation := e.Generation
	err := wait.PollUntilContextTimeout(s.Context(), harness.Poll, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		err := platform.Client.Get(ctx, key, e)
		return e.Status.ObservedGeneration == generation && e.Status.GitOps.ChangeRequestStatus == want, err
	})
	require.NoError(s, err, "%+v", e.Status)
}

// dump returns the state that must not depend on when the controller was killed.
func (s *scenario) dump(e *gitopsv1alpha1.Etcd) string {
	s.Helper()
	cluster := &etcdv1alpha2.EtcdCluster{}
	require.NoError(s, platform.Client.Get(s.Context(), client.ObjectKeyFromObject(e), cluster))
	phases := []string{} // a request that was denied may be gone
	for _, g := range e.Status.GitOps.Generations {
		for _, r := range g.Requests {
			phases = append(phases, string(r.Type)+" "+string(r.Phase))
		}
	}
	reason, _ := ready(e)
	raw, err := json.Marshal([]any{cluster.Spec, cluster.Annotations, phases, reason})
	require.NoError(s, err)
	return string(raw)
}

// Whichever write the controller is killed after, its successor reaches the same state. CRASH_REPLAY tests all writes instead of two.
func TestKilledAfterAWrite(t *testing.T) {
	s := &scenario{T: t, journal: &crash.Journal{}}
	api, err := crash.NewAPI(platform.Config, platform.Token, s.journal)
	require.NoError(t, err)
	defer api.Close()
	s.config, err = platform.KubeconfigVia(api.URL)
	require.NoError(t, err)

	want, writes := s.run(crash.Point{})
	t.Logf("%d writes: %s", len(writes), strings.Join(writes, ", "))
	require.Contains(t, want, "UpdateVersion Denied")
	require.Contains(t, want, `"version":"3.6.11"`)
	kills := points.Of(writes)
	if !points.All() {
		created := slices.IndexFunc(kills, func(p crash.Point) bool { return strings.HasPrefix(p.Write, "POST etcdclusters") })
		changed := slices.IndexFunc(kills, func(p crash.Point) bool {
			return strings.HasPrefix(p.Write, "PATCH etcdclusters") && !strings.HasSuffix(p.Write, "/status")
		})
		kills = []crash.Point{kills[created], kills[changed]}
	}
	for _, at := range kills {
		t.Run(at.String(), func(t *testing.T) {
			s.T = t
			points.Disturb(t, at, func(at crash.Point) ([]string, bool) {
				got, writes := s.run(at)
				require.Equal(t, want, got)
				return writes, slices.Contains(points.Of(writes), at) // a kill during the cleanup does not count
			})
		})
	}
}

// A commit that keeps a refused value is refused too, and the Etcd then settles.
func TestNextCommitWithARefusedValueAlsoFails(t *testing.T) {
	stage.Parallel(t, platform)
	require.NoError(t, platform.Env.Namespace(t.Context(), "gitops-again"))
	s := &scenario{T: t}
	e := singleMember("gitops-again")
	require.NoError(t, platform.Client.Create(t.Context(), e))
	s.await(e, gitopsv1alpha1.Current)
	for _, deadline := range []int32{1000, 1001} {
		before := e.DeepCopy()
		e.Spec.Version = "3.6.18"
		e.Spec.ProgressDeadlineSeconds = &deadline
		require.NoError(t, platform.Client.Patch(t.Context(), e, client.MergeFrom(before)))
		s.await(e, gitopsv1alpha1.Failed)
	}
	s.remove(e)
}
