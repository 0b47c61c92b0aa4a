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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

const (
	memberPollInterval = 250 * time.Millisecond
	replaceWatchers    = 3
	// recoveryWait is how long the tenant may take to recover once the job has ended and all members are ready.
	recoveryWait = 30 * time.Second
)

// replaceBench is an etcd of three members with a control plane, and the Backup that both drivers restore.
type replaceBench struct {
	*tenant
	plane  controlPlane
	backup *backupsv1alpha1.Backup
	keys   int
}

func (r *speedRun) measureReplaces(t *testing.T, c *cluster) {
	b := newReplaceBench(t, c, r.scaled(72))
	size := formatSize(b.backup.Status.Artifact.SizeBytes)
	withSafety := newReplaceLine("Replace of " + size)
	withoutSafety := newReplaceLine("Replace of " + size + " without a safety snapshot")
	cozystack := newReplaceLine("Cozystack's driver, " + size)
	driver := setting("COZYSTACK_DRIVER", "")

	for range r.rounds {
		if r.selects("replace") {
			b.addRound(withSafety, map[string]any{"method": "Replace"})
		}
		if r.selects("replace-no-safety") {
			b.addRound(withoutSafety, map[string]any{"method": "Replace", "safetySnapshot": false})
		}
		if driver != "" {
			b.withCozystackDriver(driver, func() { b.addRound(cozystack, map[string]any{}) })
		}
	}

	if driver != "" {
		withSafety.etcdDown.goal = cozystack.etcdDown.median() * 3 / 4
		withoutSafety.etcdDown.goal = withSafety.etcdDown.goal
	}
	for _, line := range []*replaceLine{cozystack, withSafety, withoutSafety} {
		if len(line.total.rounds) > 0 {
			r.report(t, line.total)
			r.table = append(r.table, line.etcdDown.tableRow(), line.recovered.tableRow(), line.apiDown.tableRow())
		}
	}
}

func newReplaceBench(t *testing.T, c *cluster, databaseBytes int64) *replaceBench {
	c.needKamaji(t)
	// A volume may be a tmpfs, which counts against the memory limit.
	tn := c.install(t, chartValues{"replicas": 3, "resources": chartValues{"memory": "1Gi"}})

	// The database is larger than its keys and values. The first part of the data shows by how much.
	data := tn.copierForNeighbors()
	data.fillTo(databaseBytes/2, bulkTransaction)
	time.Sleep(time.Second) // until etcd has committed
	data.fillTo(databaseBytes*data.bytes/tn.status(tn.members()[0].Name).DbSize, bulkTransaction)

	plane := tn.startControlPlane()
	plane.put("changed", "before")
	b := &replaceBench{tenant: tn, plane: plane, backup: &backupsv1alpha1.Backup{}, keys: data.keys}
	name := tn.backUpThenChange(prefixed{tn})
	tn.awaitVerified(name)
	require.NoError(t, tn.Get(t.Context(), tn.key(name), b.backup))
	return b
}

func (b *replaceBench) addRound(line *replaceLine, options map[string]any) {
	b.changeData()
	b.plane.put("changed", "after")
	b.awaitIdle()
	old := b.members()
	etcdClient := b.startEtcdProbe()
	apiClient := b.plane.startProbe(replaceWatchers)
	apiClient.awaitSeen("changed", "after")

	var restore job
	var phases []phase
	var seen replaceClients
	round := b.timed(line.total.title, func() {
		seen.started = time.Now()
		restore = b.restore(b.backup.Name, options)
		phases = b.awaitNewMembers(restore, old, seen.started)
	})
	round.phases = phases // The drivers' own reasons cannot be compared.
	line.total.rounds = append(line.total.rounds, round)

	b.mustSucceed(restore)
	seen.sawRestored = awaitTenantRecovery(apiClient)
	seen.ended = time.Now()
	seen.etcdWrites = etcdClient.stop()
	apiClient.stop()
	for _, write := range apiClient.writes() {
		seen.apiWrites = append(seen.apiWrites, write.at)
	}
	line.addDowntimes(b.t, seen)

	if seen.sawRestored.IsZero() {
		b.restartStaleAPIServer()
	}
	b.awaitHealthy()
	b.checkData(prefixed{b.tenant}, true)
	require.Equal(b.t, b.keys, b.countNeighborKeys())
}

// awaitTenantRecovery waits until the watchers have the restored state, and also a write that began after the call. It
// returns when they got the restored state, or zero after recoveryWait.
func awaitTenantRecovery(probe *clientProbe) time.Time {
	for called := time.Now(); time.Since(called) < recoveryWait; time.Sleep(probeInterval) {
		writes := probe.writes()
		next := slices.IndexFunc(writes, func(write probeWrite) bool { return write.begun.After(called) })
		if next < 0 {
			continue
		}
		_, missesWrite := probe.seenSince(writes[next].name, "")
		since, missesRestore := probe.seenSince("changed", "before")
		if missesWrite == nil && missesRestore == nil {
			return since
		}
	}
	return time.Time{}
}

// restartStaleAPIServer gives the next round an API server whose cache matches etcd.
func (b *replaceBench) restartStaleAPIServer() {
	require.NoError(b.t, b.DeleteAllOf(b.t.Context(), &corev1.Pod{},
		client.InNamespace(b.namespace), apiServerLabels, client.GracePeriodSeconds(1)))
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
			now.name = "no member is ready"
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
	// The policy that protects an etcd in use exempts the driver's ServiceAccount, but here it runs as the test's user.
	deletable := before.DeepCopy()
	metav1.SetMetaDataAnnotation(&deletable.ObjectMeta, gitopsv1alpha1.AnnotationAllowDeletion, "true")
	require.NoError(b.t, b.Patch(b.t.Context(), deletable, client.MergeFrom(before)))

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
