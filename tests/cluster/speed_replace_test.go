package cluster

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

const memberPollInterval = 250 * time.Millisecond

// replaceBench is an etcd of three members, and the Backup that both drivers restore.
type replaceBench struct {
	*tenant
	backup *backupsv1alpha1.Backup
	keys   int
}

func (r *speedRun) measureReplaces(t *testing.T, c *cluster) {
	b := newReplaceBench(t, c, r.scaled(72))
	size := formatSize(b.backup.Status.Artifact.SizeBytes)
	withSafety := speedLine{title: "Replace of " + size}
	withoutSafety := speedLine{title: "Replace of " + size + " without a safety snapshot"}
	cozystack := speedLine{title: "Cozystack's driver, " + size}
	driver := setting("COZYSTACK_DRIVER", "")

	for range r.rounds {
		if r.selects("replace") {
			b.addRound(&withSafety, map[string]any{"method": "Replace"})
		}
		if r.selects("replace-no-safety") {
			b.addRound(&withoutSafety, map[string]any{"method": "Replace", "safetySnapshot": false})
		}
		if driver != "" {
			b.withCozystackDriver(driver, func() { b.addRound(&cozystack, map[string]any{}) })
		}
	}

	if driver != "" {
		withSafety.goal = cozystack.median() * 13 / 10
		withoutSafety.goal = cozystack.median() * 11 / 10
	}
	for _, line := range []speedLine{cozystack, withSafety, withoutSafety} {
		if len(line.rounds) > 0 {
			r.report(t, line)
		}
	}
}

func newReplaceBench(t *testing.T, c *cluster, databaseBytes int64) *replaceBench {
	// A volume may be a tmpfs, which counts against the memory limit.
	tn := c.install(t, chartValues{"replicas": 3, "resources": chartValues{"memory": "1Gi"}})

	// The database is larger than its keys and values. The first part of the data shows by how much.
	data := tn.copierForNeighbors()
	data.fillTo(databaseBytes/2, bulkTransaction)
	time.Sleep(time.Second) // until etcd has committed
	data.fillTo(databaseBytes*data.bytes/tn.status(tn.members()[0].Name).DbSize, bulkTransaction)

	b := &replaceBench{tenant: tn, backup: &backupsv1alpha1.Backup{}, keys: data.keys}
	name := tn.backUpThenChange(prefixed{tn})
	tn.awaitVerified(name)
	require.NoError(t, tn.Get(t.Context(), tn.key(name), b.backup))
	return b
}

func (b *replaceBench) addRound(line *speedLine, options map[string]any) {
	b.changeData()
	b.awaitIdle()
	old := b.members()

	var restore job
	var phases []phase
	round := b.timed(line.title, func() {
		started := time.Now()
		restore = b.restore(b.backup.Name, options)
		phases = b.awaitNewMembers(restore, old, started)
	})
	round.phases = phases // The drivers' own reasons cannot be compared.
	line.rounds = append(line.rounds, round)

	b.mustSucceed(restore)
	b.awaitHealthy()
	b.checkData(prefixed{b.tenant}, true)
	require.Equal(b.t, b.keys, b.countNeighborKeys())
}

// awaitNewMembers waits until as many new voters are ready as there were old members.
func (b *replaceBench) awaitNewMembers(restore job, old []corev1.Pod, started time.Time) (phases []phase) {
	for ; time.Since(started) < patience; time.Sleep(memberPollInterval) {
		oldVoters, newVoters := b.countReadyVoters(old)
		now := phase{start: time.Since(started)}
		switch {
		case newVoters == len(old):
			return phases
		case newVoters > 0:
			now.name = "joining"
		case oldVoters > len(old)/2:
			now.name = "preparation"
		default:
			now.name = "outage"
		}
		phases = append(phases, now)

		status, err := restore.progress(b.t.Context())
		require.NoError(b.t, err)
		require.False(b.t, status.ended && !status.succeeded, "%s failed: %s", restore.name, status)
	}
	b.t.Fatalf("%s did not replace the members within %s", restore.name, patience)
	return nil
}

func (b *replaceBench) countReadyVoters(old []corev1.Pod) (oldVoters, newVoters int) {
	for _, pod := range b.members() {
		if !ready(pod) || pod.Labels[etcdv1alpha2.LabelRole] != etcdv1alpha2.RoleVoter {
			continue
		}
		if slices.ContainsFunc(old, func(p corev1.Pod) bool { return p.UID == pod.UID }) {
			oldVoters++
		} else {
			newVoters++
		}
	}
	return oldVoters, newVoters
}

// withCozystackDriver runs that driver in place of the controller during a call.
func (b *replaceBench) withCozystackDriver(binary string, call func()) {
	b.awaitIdle()
	before := &etcdv1alpha2.EtcdCluster{}
	require.NoError(b.t, b.Get(b.t.Context(), b.key(release), before))
	startController := b.stopDeployment(client.ObjectKeyFromObject(b.controller()))
	b.runCozystackDriver(binary, call)

	// The driver drops the EtcdCluster's metadata, and there is no Flux to put it back.
	recreated := &etcdv1alpha2.EtcdCluster{}
	require.NoError(b.t, b.Get(b.t.Context(), b.key(release), recreated))
	patch := client.MergeFrom(recreated.DeepCopy())
	recreated.Labels = before.Labels
	recreated.Annotations = before.Annotations
	require.NoError(b.t, b.Patch(b.t.Context(), recreated, patch))

	startController()
	eventually(b.t, "the controller to be ready", func(context.Context) error {
		deployment := b.controller()
		readyPods := deployment.Status.ReadyReplicas
		return unless(readyPods == *deployment.Spec.Replicas, "%d Pods are ready", readyPods)
	})
}

// runCozystackDriver runs it without leader election, because its Lease would block the controller for ten minutes.
func (b *replaceBench) runCozystackDriver(binary string, call func()) {
	t := b.t
	var output strings.Builder
	driver := exec.Command(binary,
		"--kubeconfig="+explicitKubeconfig(t), "--metrics-bind-address=0", "--health-probe-bind-address=0")
	driver.Env = []string{"AWS_EC2_METADATA_DISABLED=true"}
	driver.Stderr = &output
	require.NoError(t, driver.Start(), "COZYSTACK_DRIVER")
	defer func() {
		_ = driver.Process.Kill()
		_ = driver.Wait()
		if t.Failed() {
			t.Logf("the log of Cozystack's driver:\n%s", &output)
		}
	}()

	eventually(t, "Cozystack's driver to add its finalizer to the earlier jobs", func(ctx context.Context) error {
		jobs := &backupsv1alpha1.RestoreJobList{}
		errs := []error{b.List(ctx, jobs, client.InNamespace(b.namespace))}
		for _, j := range jobs.Items {
			added := slices.Contains(j.Finalizers, backupsv1alpha1.CozystackCleanupFinalizer)
			errs = append(errs, unless(added, "%s lacks it", j.Name))
		}
		return errors.Join(errs...)
	})
	call()
}
