package cluster

import (
	"context"
	"errors"
	"fmt"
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
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

const (
	memberPollInterval = 250 * time.Millisecond
	replaceWatchers    = 3
	// recoveryWait is how long the tenant may take to recover once the job has ended and all members are ready.
	recoveryWait = 30 * time.Second
)

// replaceBench is an etcd with a control plane, and the Backup that both drivers restore.
type replaceBench struct {
	*tenant
	plane      controlPlane
	backup     *backupsv1alpha1.Backup
	keys       int
	apiServers int
}

func (r *speedRun) measureReplaces(t *testing.T, c *cluster) {
	// A volume may be a tmpfs, which counts against the memory limit.
	values := chartValues{"replicas": 3, "resources": chartValues{"memory": "1Gi"}}
	b := newReplaceBench(t, c, setting("BACKUP_CLASS", "etcd-s3"), r.scaled(72), values)
	measure := func(subject string, safety bool) {
		lines := r.compareReplaces(b, subject, safety, "")
		lines.ours.etcdDown.goal = lines.cozystack.etcdDown.median() * 3 / 4
		if b.apiServers == 1 {
			lines.ours.apiDown.goal = lines.cozystack.apiDown.median() * 8 / 10
		}
		r.reportReplaces(t, lines)
	}

	if r.selects("replace") {
		measure(b.size(), true)
	}
	if r.selects("replace-no-safety") {
		measure(b.size()+" without a safety snapshot", false)
	}
	if r.selects("replace-two-servers") {
		b.apiServers = 2
		b.patch(&kamajiv1alpha1.TenantControlPlane{ObjectMeta: b.meta(b.plane.name)},
			`{"spec":{"controlPlane":{"deployment":{"replicas":2}}}}`)
		measure(b.size()+" with two API servers", true)
	}
}

// replaceComparison has a line for each side. A side that was not measured has no rounds.
type replaceComparison struct{ ours, baseline, cozystack *replaceLine }

// compareReplaces lets the sides take turns. baselineTag is that of another image of the controller, or empty.
func (r *speedRun) compareReplaces(b *replaceBench, subject string, safety bool, baselineTag string) replaceComparison {
	lines := replaceComparison{
		ours:      newReplaceLine("Replace of " + subject),
		baseline:  newReplaceLine("Image " + baselineTag + ", " + subject),
		cozystack: newReplaceLine("Cozystack's driver, " + subject),
	}
	options := map[string]any{"method": "Replace", "safetySnapshot": safety}
	for range r.rounds {
		b.addRound(lines.ours, options)
		if baselineTag != "" {
			b.withControllerTag(baselineTag, func() { b.addRound(lines.baseline, options) })
		}
		if driver := setting("COZYSTACK_DRIVER", ""); driver != "" {
			b.withCozystackDriver(driver, func() { b.addRound(lines.cozystack, map[string]any{}) })
		}
	}
	return lines
}

func (r *speedRun) reportReplaces(t *testing.T, lines replaceComparison) {
	for _, line := range []*replaceLine{lines.cozystack, lines.baseline, lines.ours} {
		line.apiDown.title += fmt.Sprintf(" (outages in each round: %v)", line.apiOutages)
		parts := []speedLine{line.total, line.untilDeletion, line.safetyAge, line.etcdDown, line.recovered, line.apiDown}
		for _, part := range parts {
			if len(part.rounds) > 0 {
				r.report(t, part)
			}
		}
	}
}

func (b *replaceBench) size() string { return formatSize(b.backup.Status.Artifact.SizeBytes) }

func newReplaceBench(t *testing.T, c *cluster, class string, databaseBytes int64, values chartValues) *replaceBench {
	c.needKamaji(t)
	tn := c.install(t, values)

	// The database is larger than its keys and values. The first part of the data shows by how much.
	data := tn.copierForNeighbors()
	data.fillTo(databaseBytes/2, bulkTransaction)
	time.Sleep(time.Second) // until etcd has committed
	data.fillTo(databaseBytes*data.bytes/tn.status(tn.members()[0].Name).DbSize, bulkTransaction)

	plane := tn.startControlPlane()
	plane.put("changed", "before")
	plane.set("shop", "settings", "before the deletion")
	prefixed{tn}.put("changed", "before")
	b := &replaceBench{tenant: tn, plane: plane, backup: &backupsv1alpha1.Backup{}, keys: data.keys, apiServers: 1}
	backup := tn.backUpWithClass(class, nil)
	tn.mustSucceed(backup)
	tn.awaitVerified(backup.name)
	require.NoError(t, tn.Get(t.Context(), tn.key(backup.name), b.backup))
	return b
}

func (b *replaceBench) addRound(line *replaceLine, options map[string]any) {
	b.changeData()
	b.plane.put("changed", "after")
	b.plane.awaitAPIServers(b.apiServers)
	b.awaitIdle()
	old := b.members()
	etcdClient := b.startEtcdProbe()
	apiClient := b.plane.startProbe(replaceWatchers)
	apiClient.awaitSeen("changed", "after")

	var restore job
	var phases []phase
	var deleted time.Time
	var seen replaceClients
	round := b.timed(line.total.title, func() {
		seen.started = time.Now()
		restore = b.restore(b.backup.Name, options)
		phases, deleted = b.awaitNewMembers(restore, old, seen.started)
	})
	round.phases = phases // The drivers' own reasons cannot be compared.
	line.total.rounds = append(line.total.rounds, round)

	b.mustSucceed(restore)
	apiClient.awaitWrite()
	seen.sawRestored = awaitTenantRecovery(apiClient)
	if !seen.sawRestored.IsZero() {
		b.plane.awaitAPIServers(b.apiServers) // The end of an evicted Pod may cause another outage.
	}
	seen.ended = time.Now()
	seen.etcdWrites = etcdClient.stop()
	apiClient.stop()
	for _, write := range apiClient.writes() {
		seen.apiWrites = append(seen.apiWrites, write.at)
	}
	line.addDowntimes(b.t, seen)
	b.addDeletion(line, restore, seen.started, deleted)

	if seen.sawRestored.IsZero() {
		b.restartStaleAPIServer()
	}
	b.awaitHealthy()
	b.checkData(prefixed{b.tenant}, true)
	require.Equal(b.t, b.keys, b.countNeighborKeys())
	b.awaitCleanup(restore)
	b.removeBackups(b.backup.Name)
}

// addDeletion adds the times that end at the deletion of the EtcdCluster.
func (b *replaceBench) addDeletion(line *replaceLine, restore job, started, deleted time.Time) {
	line.untilDeletion.rounds = append(line.untilDeletion.rounds, timing{total: deleted.Sub(started)})

	safety := &backupsv1alpha1.BackupList{}
	ofJob := client.MatchingLabels{backupsv1alpha1.LabelRestoreJobName: restore.name}
	require.NoError(b.t, b.List(b.t.Context(), safety, client.InNamespace(b.namespace), ofJob))
	var ages []time.Duration
	for _, backup := range safety.Items {
		ages = append(ages, deleted.Sub(backup.Spec.TakenAt.Time))
	}
	if len(ages) > 0 {
		line.safetyAge.rounds = append(line.safetyAge.rounds, timing{total: slices.Min(ages)})
	}
	b.t.Logf("the deletion began at %s, with safety snapshots of the ages %v", formatSeconds(deleted.Sub(started)), ages)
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

// restartStaleAPIServer gives the next round an API server that knows only the restored etcd.
func (b *replaceBench) restartStaleAPIServer() {
	require.NoError(b.t, b.DeleteAllOf(b.t.Context(), &corev1.Pod{},
		client.InNamespace(b.namespace), apiServerLabels, client.GracePeriodSeconds(1)))
}

// awaitNewMembers waits until as many new voters are ready as there were old members. It also returns when it first saw
// that the EtcdCluster was deleted.
func (b *replaceBench) awaitNewMembers(
	restore job, old []corev1.Pod, started time.Time,
) (phases []phase, deleted time.Time) {
	for ; time.Since(started) < patience; time.Sleep(memberPollInterval) {
		if deleted.IsZero() && b.clusterDeletedSince(started) {
			deleted = time.Now()
		}
		oldVoters, newVoters := b.countReadyVoters(old)
		now := phase{start: time.Since(started)}
		switch {
		case newVoters == len(old):
			return phases, deleted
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
	return nil, deleted
}

func (b *replaceBench) clusterDeletedSince(started time.Time) bool {
	etcd := &etcdv1alpha2.EtcdCluster{}
	err := b.Get(b.t.Context(), b.key(release), etcd)
	require.NoError(b.t, client.IgnoreNotFound(err))
	// The timestamp has whole seconds, and Cozystack's driver can recreate the cluster within the first.
	recreated := !etcd.CreationTimestamp.Time.Before(started.Truncate(time.Second))
	return err != nil || etcd.DeletionTimestamp != nil || recreated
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

// withControllerTag runs another image of the controller during a call. That takes an upgrade of the release, because
// the chart's policies name the image of the workers.
func (b *replaceBench) withControllerTag(tag string, call func()) {
	image := b.controllerImage()
	installedTag := image[strings.LastIndex(image, ":")+1:]
	defer b.upgradeController("--set-string", "image.tag="+installedTag)
	b.upgradeController("--set-string", "image.tag="+tag)
	require.NotEqual(b.t, image, b.controllerImage(), "BASELINE_TAG=%s: name another image than the installed one", tag)
	call()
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
