package contract

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
)

// replay repeats on the fake what was done to the real operator in the transcripts. Each scenario starts from the result of the previous
// one.
type replay struct {
	*fixture
	cluster *etcdv1alpha2.EtcdCluster
	faults  *etcdoperator.Faults // nil with a real operator
}

type scenario struct {
	transcript string
	act        func(*replay, context.Context) error
	before     func(*replay, context.Context) error // runs before the recording starts
}

var scenarios = []scenario{
	{transcript: "01-bootstrap-3", act: (*replay).bootstrap},
	{transcript: "02-snapshot-ok", act: (*replay).snapshotOK},
	{transcript: "03-edit-reaches-nobody-then-member-roll", act: (*replay).editAndRoll},
	{transcript: "04-snapshot-bad-credentials", act: (*replay).badCredentials},
	{transcript: "05-scale-3-1", act: func(s *replay, ctx context.Context) error { return s.scaleTo(ctx, 1) }},
	{transcript: "06-park-and-wake", act: (*replay).scaleToZeroAndBack},
	{transcript: "07-delete-and-restore-prepared", act: (*replay).deleteAndRestore},
	{transcript: "08-restore-from-missing-object", act: (*replay).restoreMissingObject},
	{transcript: "09-snapshot-hangs-without-client-service-san", act: (*replay).hang, before: (*replay).prepareHang},
}

// TestTranscripts compares the fake's order of events with recordings of the real operator.
func TestTranscripts(t *testing.T) {
	dir := cmp.Or(os.Getenv("TRANSCRIPTS"), "testdata/transcripts")
	t.Parallel()
	operator, err := sharedOperator()
	require.NoError(t, err)
	target := targetOf(t)
	require.NoError(t, withFixture(t.Context(), target, func(ctx context.Context, l *fixture) error {
		s := &replay{fixture: l, faults: &operator.Faults}
		for _, c := range scenarios {
			if s.cluster == nil && c.transcript != scenarios[0].transcript {
				return errors.New("the first scenario failed, so the others have no cluster")
			}
			t.Run(c.transcript, func(t *testing.T) { s.run(ctx, t, c, filepath.Join(dir, c.transcript+".jsonl")) })
		}
		return nil
	}))
}

func (s *replay) run(ctx context.Context, t *testing.T, c scenario, file string) {
	history, err := readHistory(file)
	require.NoError(t, err)
	// In the recordings, existing objects are listed within the first seconds.
	recorded := timelines(history, listingTime.Seconds())
	defer s.faults.Inject(s.ns, etcdoperator.Plan{ReadyBeforePromotion: isReadyBeforePromotion(recorded)})()
	if c.before != nil {
		require.NoError(t, c.before(s, ctx))
	}
	r, err := record(ctx, s.Client, s.ns)
	require.NoError(t, err)
	defer r.end()
	r.settle(ctx)
	now := &etcdv1alpha2.EtcdClusterList{}
	require.NoError(t, s.Client.List(ctx, now))
	require.NoError(t, c.act(s, ctx))
	// On a busy machine, the last events may be delayed.
	require.NoError(t, s.within(ctx, 20*time.Second, "the recorded history", func() error {
		r.settle(ctx)
		if found := differences(recorded, timelines(r.since(now.ResourceVersion), 0)); len(found) > 0 {
			return errors.New(strings.Join(found, "\n"))
		}
		return nil
	}))
}

// listingTime is the start of a recording, in which the watches list the existing objects.
const listingTime = 2 * time.Second

// isReadyBeforePromotion reports whether the last member that joined was ready as a learner. The operator's polls and
// the kubelet's probes have the same period, so a recording can have either order.
func isReadyBeforePromotion(recorded map[string]*timeline) bool {
	var last *timeline
	for _, key := range sortedKeys(recorded) {
		if strings.HasPrefix(key, "EtcdMember/") {
			last = recorded[key]
		}
	}
	return last != nil && slices.Contains(last.states, "Ready=True/PodReady")
}

func readHistory(file string) ([]event, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	var out []event
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var raw struct {
			T      float64        `json:"t"`
			Event  string         `json:"event"`
			Object map[string]any `json:"object"`
		}
		if err := json.Unmarshal(lines.Bytes(), &raw); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		e := event{T: raw.T, Event: raw.Event}
		e.Object.Object = raw.Object
		out = append(out, e)
	}
	return out, lines.Err()
}

func (s *replay) bootstrap(ctx context.Context) error {
	s.cluster = s.fixture.cluster(3)
	if err := s.Client.Create(ctx, s.cluster); err != nil {
		return err
	}
	// The certificates are created after the cluster, as with cert-manager.
	waiting := func() error {
		return s.condition(ctx, s.cluster, etcdv1alpha2.ConditionProgressing, etcdv1alpha2.ReasonWaitingForSeed)
	}
	return errors.Join(s.until(ctx, "WaitingForSeed", waiting), s.writeCertificates(ctx), s.waitHealthy(ctx, s.cluster))
}

func (s *replay) snapshotOK(ctx context.Context) error {
	_, err := s.takeSnapshot(ctx, "ok1", s.ns)
	return err
}

func (s *replay) editAndRoll(ctx context.Context) error {
	old := s.cluster.DeepCopy()
	s.cluster.Spec.Options.SnapshotCount = ptr.To[int64](12345)
	if err := errors.Join(s.Client.Patch(ctx, s.cluster, client.MergeFrom(old)), s.waitHealthy(ctx, s.cluster)); err != nil {
		return err
	}
	ms, err := s.members(ctx)
	if err != nil {
		return err
	}
	seed := &ms[slices.IndexFunc(ms, func(m etcdv1alpha2.EtcdMember) bool { return m.Spec.Bootstrap })]
	before := seed.DeepCopy()
	seed.Spec.Options.SnapshotCount = ptr.To[int64](12345)
	return errors.Join(s.Client.Patch(ctx, seed, client.MergeFrom(before)), s.recreatePod(ctx, seed.Name), s.waitQuorumHealthy(ctx))
}

// waitQuorumHealthy waits until the cluster's status reports every member as ready again.
func (s *replay) waitQuorumHealthy(ctx context.Context) error {
	return s.until(ctx, "QuorumHealthy", func() error {
		return s.condition(ctx, s.cluster, etcdv1alpha2.ConditionDegraded, etcdv1alpha2.ReasonQuorumHealthy)
	})
}

func (s *replay) badCredentials(ctx context.Context) error {
	wrong := map[string][]byte{etcdv1alpha2.AccessKeyIDKey: []byte(s.Store.AccessKey), etcdv1alpha2.SecretAccessKeyKey: []byte("wrong")}
	right := map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey: []byte(s.Store.AccessKey), etcdv1alpha2.SecretAccessKeyKey: []byte(s.Store.SecretKey),
	}
	if err := s.writeSecret(ctx, credsSecret, wrong); err != nil {
		return err
	}
	bad, err := s.snapshot(ctx, "bad1", clusterName, s.ns)
	return errors.Join(err, s.waitPhase(ctx, bad, etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed),
		s.writeSecret(ctx, credsSecret, right))
}

func (s *replay) scaleTo(ctx context.Context, replicas int32) error {
	if err := errors.Join(s.scale(ctx, s.cluster, replicas), s.waitHealthy(ctx, s.cluster)); err != nil {
		return err
	}
	return s.until(ctx, "the PVCs of removed members to be deleted", func() error {
		list := &corev1.PersistentVolumeClaimList{}
		if err := s.Client.List(ctx, list, client.InNamespace(s.ns)); err != nil {
			return err
		}
		if len(list.Items) != int(replicas) {
			return fmt.Errorf("%d PVCs", len(list.Items))
		}
		return nil
	})
}

func (s *replay) scaleToZeroAndBack(ctx context.Context) error {
	paused := func() error {
		pods, err := s.memberPods(ctx)
		if err != nil || len(pods) > 0 {
			return fmt.Errorf("%d Pods: %w", len(pods), err)
		}
		return s.condition(ctx, s.cluster, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonPaused)
	}
	return errors.Join(s.scale(ctx, s.cluster, 0), s.until(ctx, "Paused", paused), s.scaleTo(ctx, 1))
}

func (s *replay) deleteAndRestore(ctx context.Context) error {
	c, err := s.restore(ctx, s.ns+"/ok1.db", 3)
	if err != nil {
		return err
	}
	s.cluster = c
	return s.waitHealthy(ctx, c)
}

func (s *replay) restoreMissingObject(ctx context.Context) error {
	c, err := s.restore(ctx, s.ns+"/nothing.db", 3)
	if err != nil {
		return err
	}
	s.cluster = c
	return s.initFails(ctx, c)
}

// hang takes a snapshot of the cluster from prepareHang, whose certificate lacks the client Service's name.
func (s *replay) hang(ctx context.Context) error {
	snapshot, err := s.snapshot(ctx, "hang1", clusterName, s.ns)
	if err != nil {
		return err
	}
	return s.until(ctx, "a running snapshot Pod", func() error {
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(snapshot), snapshot); err != nil {
			return err
		}
		pods := &corev1.PodList{}
		if err := s.Client.List(ctx, pods, client.InNamespace(s.ns), client.MatchingLabels{"job-name": "hang1-snapshot"}); err != nil {
			return err
		}
		if len(pods.Items) != 1 || pods.Items[0].Status.Phase != corev1.PodRunning || snapshot.Status.Phase != etcdv1alpha2.SnapshotStarted {
			return fmt.Errorf("%d Pods, snapshot %s", len(pods.Items), snapshot.Status.Phase)
		}
		return nil
	})
}

// prepareHang replaces the cluster before the last scenario is recorded.
func (s *replay) prepareHang(ctx context.Context) error {
	if err := s.deleteCluster(ctx); err != nil {
		return err
	}
	s.serverNames = without(s.serverNames, clusterName+"-client."+s.ns+".svc")
	c, err := s.startCluster(ctx, 1)
	s.cluster = c
	return err
}

// settle waits until no event has arrived for a while.
func (r *recorder) settle(ctx context.Context) {
	for last := -1; ctx.Err() == nil; {
		r.mu.Lock()
		n := len(r.events)
		r.mu.Unlock()
		if n == last {
			break
		}
		last = n
		select {
		case <-ctx.Done():
		case <-time.After(700 * time.Millisecond):
		}
	}
}
