package gitops

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// single is an Etcd of one member.
func single(namespace string) *gitopsv1alpha1.Etcd {
	one := int32(1)
	return &gitopsv1alpha1.Etcd{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: harness.ReleaseName, Annotations: map[string]string{opsv1alpha1.AnnotationChanges: opsv1alpha1.ChangesAutomatic}},
		Spec:       etcdv1alpha2.EtcdClusterSpec{Version: "3.6.11", Replicas: &one},
	}
}

// lives plays the life of an etcd of one member through a proxy that kills the controller after one of its writes.
type lives struct {
	*testing.T
	journal *crash.Journal
	config  string
	n       int
}

// play makes an etcd and asks for another version, which a single member cannot take without an outage: the request is denied, and the EtcdCluster gets its former version
// again. It returns what is there in the end, and the controller's writes.
func (l *lives) play(at crash.Point) (end string, writes []string) {
	l.Helper()
	l.n++
	namespace := fmt.Sprintf("gitops-crash-%d", l.n)
	require.NoError(l, platform.Env.Namespace(l.Context(), namespace))
	killed := make(chan struct{})
	c, err := platform.StartController(l.Context(), "--kubeconfig="+l.config)
	require.NoError(l, err)
	l.journal.Arm(at, crash.Kill, func() { c.Kill(); close(killed) })
	done := make(chan struct{})
	successor := make(chan *harness.Controller, 1)
	go func() {
		defer close(successor)
		select {
		case <-killed:
			next, err := platform.StartController(l.Context(), "--kubeconfig="+l.config)
			if err != nil {
				l.Errorf("the next controller did not start: %v", err)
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

	e := single(namespace)
	require.NoError(l, platform.Client.Create(l.Context(), e))
	l.await(e, gitopsv1alpha1.Current)
	before := e.DeepCopy()
	e.Spec.Version = "3.6.16"
	require.NoError(l, platform.Client.Patch(l.Context(), e, client.MergeFrom(before)))
	l.await(e, gitopsv1alpha1.Failed)
	writes, end = l.journal.Writes(), l.dump(e)
	l.remove(e)
	return end, writes
}

// remove ends the etcd, too: those of all kill points together would leave the last ones no time.
func (l *lives) remove(e *gitopsv1alpha1.Etcd) {
	l.Helper()
	require.NoError(l, platform.Client.Delete(l.Context(), e))
	require.NoError(l, platform.Client.Delete(l.Context(), &etcdv1alpha2.EtcdCluster{ObjectMeta: metav1.ObjectMeta{Namespace: e.Namespace, Name: e.Name}}))
}

func (l *lives) await(e *gitopsv1alpha1.Etcd, want gitopsv1alpha1.ChangeRequestStatus) {
	l.Helper()
	key, generation := client.ObjectKeyFromObject(e), e.Generation
	err := wait.PollUntilContextTimeout(l.Context(), 50*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		err := platform.Client.Get(ctx, key, e)
		return e.Status.ObservedGeneration == generation && e.Status.GitOps.ChangeRequestStatus == want, err
	})
	require.NoError(l, err, "%+v", e.Status)
}

// dump is what must not depend on who was killed when.
func (l *lives) dump(e *gitopsv1alpha1.Etcd) string {
	l.Helper()
	cluster := &etcdv1alpha2.EtcdCluster{}
	require.NoError(l, platform.Client.Get(l.Context(), client.ObjectKeyFromObject(e), cluster))
	phases := []string{} // a request that was denied may be gone
	for _, g := range e.Status.GitOps.Generations {
		for _, r := range g.Requests {
			phases = append(phases, string(r.Type)+" "+string(r.Phase))
		}
	}
	reason, _ := ready(e)
	raw, err := json.Marshal([]any{cluster.Spec, cluster.Annotations, phases, reason})
	require.NoError(l, err)
	return string(raw)
}

// Killed after any of its writes, the controller that comes next ends in the same state. CRASH_REPLAY plays all of them, and not only two.
func TestKilledAfterAWrite(t *testing.T) {
	l := &lives{T: t, journal: &crash.Journal{}}
	api, err := crash.NewAPI(platform.Config, platform.Token, l.journal)
	require.NoError(t, err)
	defer api.Close()
	l.config, err = platform.KubeconfigVia(api.URL)
	require.NoError(t, err)

	want, writes := l.play(crash.Point{})
	t.Logf("%d writes: %s", len(writes), strings.Join(writes, ", "))
	require.Contains(t, want, "UpdateVersion Denied")
	require.Contains(t, want, `"version":"3.6.11"`)
	points, nth := []crash.Point{}, map[string]int{}
	for _, write := range writes {
		nth[write]++
		points = append(points, crash.Point{Write: write, Nth: nth[write]})
	}
	if os.Getenv("CRASH_REPLAY") == "" {
		made := slices.IndexFunc(points, func(p crash.Point) bool { return strings.HasPrefix(p.Write, "POST etcdclusters") })
		changed := slices.IndexFunc(points, func(p crash.Point) bool {
			return strings.HasPrefix(p.Write, "PATCH etcdclusters") && !strings.HasSuffix(p.Write, "/status")
		})
		points = []crash.Point{points[made], points[changed]}
	}
	for i, at := range points {
		t.Run(fmt.Sprintf("%02d %s", i+1, at.Write), func(t *testing.T) {
			one := *l
			one.T, one.n = t, l.n+i
			got, _ := one.play(at)
			require.Equal(t, want, got)
		})
	}
}

// A commit that does not mend what was refused before is refused, too, and then all is quiet.
func TestTheNextCommitWithARefusedValue(t *testing.T) {
	stage.Controller(t, platform)
	require.NoError(t, platform.Env.Namespace(t.Context(), "gitops-again"))
	l := &lives{T: t}
	e := single("gitops-again")
	require.NoError(t, platform.Client.Create(t.Context(), e))
	l.await(e, gitopsv1alpha1.Current)
	for _, deadline := range []int32{1000, 1001} {
		before := e.DeepCopy()
		e.Spec.Version, e.Spec.ProgressDeadlineSeconds = "3.6.16", &deadline
		require.NoError(t, platform.Client.Patch(t.Context(), e, client.MergeFrom(before)))
		l.await(e, gitopsv1alpha1.Failed)
	}
	l.remove(e)
}
