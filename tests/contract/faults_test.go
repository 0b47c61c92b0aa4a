package contract

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
)

// faultFixture adds the fake operator to a fixture, for fault injection.
type faultFixture struct {
	*fixture
	op *etcdoperator.Operator
}

// TestFaultInjection checks that each fault has its intended effect and that the fake recovers afterwards.
func TestFaultInjection(t *testing.T) {
	op := start(t, etcdoperator.Options{})
	stage := &Stage{Target: targetOf(t)}
	for _, f := range []struct {
		name  string
		check func(*faultFixture, context.Context) error
	}{
		{"kills a member", (*faultFixture).killsMember},
		{"misreports a snapshot", (*faultFixture).misreportsSnapshot},
		{"crashes during a snapshot", (*faultFixture).crashesDuringSnapshot},
		{"keeps a retained volume", (*faultFixture).keepsRetainedVolume},
		{"blocks a claim", (*faultFixture).blocksClaim},
		{"fails the seed", (*faultFixture).failsSeed},
		{"stops growing", (*faultFixture).stopsGrowing},
		{"crashes while a cluster grows", (*faultFixture).crashesWhileGrowing},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Cleanup(op.Faults.Clear)
			require.NoError(t, stage.See(t.Context(), Fact{Name: f.name, check: func(ctx context.Context, l *fixture) error {
				return f.check(&faultFixture{l, op}, ctx)
			}}))
		})
	}
	stage.Close(t.Context())
	op.Stop()
	require.Empty(t, etcdChildren(t, platform.Dir), "child processes outlive the fake operator")
}

// TestJobEndsAtItsDeadline uses its own operator, because a successful snapshot may exceed the short deadline on a busy machine.
func TestJobEndsAtItsDeadline(t *testing.T) {
	timing := node.Timing{JobDeadline: 3 * time.Second, JobTTL: 5 * time.Second}
	start(t, etcdoperator.Options{Timing: etcdoperator.Timing{Node: timing}})
	stage := &Stage{Target: targetOf(t)}
	defer stage.Close(t.Context())
	require.NoError(t, stage.See(t.Context(), Fact{check: jobEndsAtDeadline}))
}

// etcdChildren lists the processes whose command line contains a path under dir.
func etcdChildren(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	require.NoError(t, err)
	var out []string
	for _, e := range entries {
		command, err := os.ReadFile("/proc/" + e.Name() + "/cmdline")
		if err == nil && strings.Contains(string(command), dir+"/operator-") {
			out = append(out, strings.ReplaceAll(string(command), "\x00", " "))
		}
	}
	return out
}

func (b *faultFixture) crashesWhileGrowing(ctx context.Context) error {
	c := b.cluster(3)
	if err := errors.Join(b.deleteCluster(ctx), b.writeCertificates(ctx), b.Client.Create(ctx, c)); err != nil {
		return err
	}
	for n := 1; n <= 3; n++ {
		err := b.until(ctx, fmt.Sprintf("member %d", n), func() error {
			ms, err := b.members(ctx)
			if err == nil && len(ms) < n {
				err = fmt.Errorf("%d members", len(ms))
			}
			return err
		})
		if err != nil {
			return err
		}
		b.op.Crash()
		if err := b.op.Recover(ctx); err != nil {
			return err
		}
	}
	return b.waitHealthy(ctx, c)
}

func (b *faultFixture) crashesDuringSnapshot(ctx context.Context) error {
	if _, err := b.ensureCluster(ctx, 1); err != nil {
		return err
	}
	s, err := b.snapshot(ctx, "orphaned", clusterName, b.ns)
	if err != nil {
		return err
	}
	job := &batchv1.Job{}
	if err := b.until(ctx, "the Job", func() error {
		return b.Client.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "orphaned-snapshot"}, job)
	}); err != nil {
		return err
	}
	b.op.Crash()
	err = b.until(ctx, "the object, written without the operator", func() error {
		_, _, err := b.object(ctx, b.ns+"/orphaned.db")
		return err
	})
	return errors.Join(err, b.op.Recover(ctx), b.waitPhase(ctx, s, etcdv1alpha2.SnapshotComplete, etcdv1alpha2.ReasonSnapshotStored))
}

func (b *faultFixture) killsMember(ctx context.Context) error {
	if _, err := b.ensureCluster(ctx, 1); err != nil {
		return err
	}
	m, err := b.onlyMember(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(b.put(ctx, "a", "1"), b.op.KillMember(b.ns, m.Name)); err != nil {
		return err
	}
	err = b.until(ctx, "a restarted container", func() error {
		pods, err := b.memberPods(ctx)
		if err != nil || len(pods) != 1 || pods[0].Status.ContainerStatuses[0].RestartCount != 1 {
			return fmt.Errorf("%d Pods: %w", len(pods), err)
		}
		return b.podsReady(ctx, 1)
	})
	if err != nil {
		return err
	}
	return b.retryCall(ctx, b.serviceHost(), func(ctx context.Context, c *clientv3.Client) error {
		got, err := c.Get(ctx, "a")
		if err == nil && len(got.Kvs) != 1 {
			err = errors.New("the key is gone")
		}
		return err
	})
}

func (b *faultFixture) blocksClaim(ctx context.Context) error {
	b.op.Faults.Update(func(p *etcdoperator.Plan) { p.BlockPVC = func(string, string) bool { return true } })
	c := b.cluster(1)
	if err := errors.Join(b.deleteCluster(ctx), b.writeCertificates(ctx), b.Client.Create(ctx, c)); err != nil {
		return err
	}
	if err := b.until(ctx, "a Pod", func() error { return b.podsReady(ctx, 0) }); err != nil {
		return err
	}
	if err := b.consistently(ctx, "a Pending claim", func() error { return b.podsReady(ctx, 0) }); err != nil {
		return err
	}
	b.op.Faults.Clear()
	return b.waitHealthy(ctx, c)
}

func (b *faultFixture) failsSeed(ctx context.Context) error {
	b.op.Faults.Update(func(p *etcdoperator.Plan) { p.FailSeed = func(string, string) bool { return true } })
	c := b.cluster(1)
	c.Spec.ProgressDeadlineSeconds = ptr.To[int32](3)
	if err := errors.Join(b.deleteCluster(ctx), b.writeCertificates(ctx), b.Client.Create(ctx, c)); err != nil {
		return err
	}
	return b.until(ctx, "BootstrapFailed", func() error {
		return b.condition(ctx, c, etcdv1alpha2.ConditionProgressing, etcdv1alpha2.ReasonBootstrapFailed)
	})
}

func (b *faultFixture) stopsGrowing(ctx context.Context) error {
	b.op.Faults.Update(func(p *etcdoperator.Plan) { p.NoMembersBeyond = func(string, string) int { return 1 } })
	c := b.cluster(2)
	if err := errors.Join(b.deleteCluster(ctx), b.writeCertificates(ctx), b.Client.Create(ctx, c)); err != nil {
		return err
	}
	if err := b.until(ctx, "one ready member", func() error { return b.podsReady(ctx, 1) }); err != nil {
		return err
	}
	if err := b.consistently(ctx, "one member", func() error { _, err := b.onlyMember(ctx); return err }); err != nil {
		return err
	}
	b.op.Faults.Clear()
	return b.waitHealthy(ctx, c)
}

func (b *faultFixture) misreportsSnapshot(ctx context.Context) error {
	if _, err := b.ensureCluster(ctx, 1); err != nil {
		return err
	}
	b.op.Faults.Update(func(p *etcdoperator.Plan) {
		p.SnapshotResult = func(*etcdv1alpha2.EtcdSnapshot) *etcdv1alpha2.SnapshotArtifact { return nil }
	})
	lie, err := b.takeSnapshot(ctx, "lie", b.ns)
	if err != nil {
		return err
	}
	if lie.Status.Artifact != nil {
		return fmt.Errorf("artifact %v", lie.Status.Artifact)
	}
	b.op.Faults.Update(func(p *etcdoperator.Plan) {
		p.FailSnapshot = func(*etcdv1alpha2.EtcdSnapshot) (string, string) { return "AuthLatchTimeout", "on request" }
	})
	s, err := b.snapshot(ctx, "failure", clusterName, b.ns)
	return errors.Join(err, b.waitPhase(ctx, s, etcdv1alpha2.SnapshotFailed, "AuthLatchTimeout"))
}

// jobEndsAtDeadline makes a snapshot hang on a certificate until the shortened deadline, then waits for the Job's TTL to delete it.
func jobEndsAtDeadline(ctx context.Context, l *fixture) error {
	if err := l.dropServiceName(ctx); err != nil {
		return err
	}
	s, err := l.snapshot(ctx, "hanging", clusterName, l.ns)
	if err := errors.Join(err, l.waitPhase(ctx, s, etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed)); err != nil {
		return err
	}
	return l.until(ctx, "the Job and its Pods to be deleted", func() error {
		pods := &corev1.PodList{}
		if err := l.Client.List(ctx, pods, client.InNamespace(l.ns), client.MatchingLabels{"job-name": "hanging-snapshot"}); err != nil {
			return err
		}
		err := l.Client.Get(ctx, client.ObjectKey{Namespace: l.ns, Name: "hanging-snapshot"}, &batchv1.Job{})
		if !apierrors.IsNotFound(err) || len(pods.Items) > 0 {
			return fmt.Errorf("%d Pods, Job: %v", len(pods.Items), err) //nolint:errorlint // nil is possible
		}
		return nil
	})
}

func (b *faultFixture) keepsRetainedVolume(ctx context.Context) error {
	c, err := b.ensureCluster(ctx, 1)
	if err != nil {
		return err
	}
	claims := &corev1.PersistentVolumeClaimList{}
	if err := b.Client.List(ctx, claims, client.InNamespace(b.ns)); err != nil || len(claims.Items) != 1 {
		return fmt.Errorf("%d claims: %w", len(claims.Items), err)
	}
	pv := &corev1.PersistentVolume{}
	key := client.ObjectKey{Name: claims.Items[0].Spec.VolumeName}
	if err := b.Client.Get(ctx, key, pv); err != nil {
		return err
	}
	old := pv.DeepCopy()
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	if err := errors.Join(b.Client.Patch(ctx, pv, client.MergeFrom(old)), b.Client.Delete(ctx, c)); err != nil {
		return err
	}
	err = b.until(ctx, "a released volume", func() error {
		if err := b.Client.Get(ctx, key, pv); err != nil {
			return err
		}
		if pv.Status.Phase != corev1.VolumeReleased {
			return fmt.Errorf("phase %s", pv.Status.Phase)
		}
		_, err := os.Stat(pv.Spec.HostPath.Path + "/etcd/member")
		return err
	})
	if err != nil {
		return err
	}
	old = pv.DeepCopy()
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
	if err := b.Client.Patch(ctx, pv, client.MergeFrom(old)); err != nil {
		return err
	}
	return b.until(ctx, "the volume to be deleted", func() error {
		if err := b.Client.Get(ctx, key, pv); !apierrors.IsNotFound(err) {
			return fmt.Errorf("volume in phase %s", pv.Status.Phase)
		}
		return nil
	})
}
