package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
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
	plane  controlPlane
	backup string
	// keptBackups are not deleted after a round.
	keptBackups                        []string
	neighborKeys, apiServers, watchers int
	writeInterval                      time.Duration
	// beforeRestore, if set, is called just before a round creates its RestoreJob.
	beforeRestore func()
}

func (r *speedRun) measureReplaces(t *testing.T, c *cluster) {
	b := newReplaceBench(t, c, r.scaled(72))
	size := formatSize(b.snapshotSize(b.backup))
	measure := func(subject string, safety bool) {
		ours := newReplaceLine("Replace of " + subject)
		cozystack := newReplaceLine("Cozystack's driver, " + subject)
		turns := []func(){func() { b.addRound(ours, map[string]any{"method": "Replace", "safetySnapshot": safety}) }}
		if driver := setting("COZYSTACK_DRIVER", ""); driver != "" {
			turns = append(turns, func() { b.withCozystackDriver(driver, func() { b.addRound(cozystack, map[string]any{}) }) })
		}
		for round := range r.rounds {
			for _, take := range inOrderOf(round, turns) {
				take()
			}
		}
		ours.etcdDown.goal = cozystack.etcdDown.median() * 3 / 4
		if b.apiServers == 1 {
			ours.apiDown.goal = cozystack.apiDown.median() * 8 / 10
		}
		r.report(t, cozystack.parts()...)
		r.report(t, ours.parts()...)
	}

	if r.selects("replace") {
		measure(size, true)
	}
	if r.selects("replace-no-safety") {
		measure(size+" without a safety snapshot", false)
	}
	if r.selects("replace-two-servers") {
		b.apiServers = 2
		b.patch(&kamajiv1alpha1.TenantControlPlane{ObjectMeta: b.meta(b.plane.name)},
			`{"spec":{"controlPlane":{"deployment":{"replicas":2}}}}`)
		measure(size+" with two API servers", true)
	}
}

func (tn *tenant) snapshotSize(name string) int64 {
	backup := &backupsv1alpha1.Backup{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(name), backup))
	return backup.Status.Artifact.SizeBytes
}

func newReplaceBench(t *testing.T, c *cluster, databaseBytes int64) *replaceBench {
	c.needKamaji(t)
	// A volume may be a tmpfs, which counts against the memory limit.
	tn := c.install(t, chartValues{"replicas": 3, "resources": chartValues{"memory": "1Gi"}})

	data := tn.copierForNeighbors()
	data.fillDatabaseTo(databaseBytes)

	plane := tn.startControlPlane()
	plane.put("changed", "before")
	prefixed{tn}.put("changed", "before")
	backup := tn.backUp()
	tn.mustSucceed(backup)
	tn.awaitVerified(backup.name)
	return &replaceBench{
		tenant:        tn,
		plane:         plane,
		backup:        backup.name,
		keptBackups:   []string{backup.name},
		neighborKeys:  data.keys,
		apiServers:    1,
		watchers:      replaceWatchers,
		writeInterval: probeInterval,
	}
}

func (b *replaceBench) addRound(line *replaceLine, options map[string]any) {
	b.changeData()
	b.plane.put("changed", "after")
	b.plane.awaitAPIServers(b.apiServers)
	b.awaitIdle()
	etcdClient := b.startEtcdProbe(b.writeInterval)
	apiClient := b.plane.startProbeWithInterval(b.watchers, b.writeInterval)
	apiClient.awaitSeen("changed", "after")

	var restore job
	timeline := b.newReplaceTimeline()
	round := b.timed(line.total.title, func() {
		if b.beforeRestore != nil {
			b.beforeRestore()
		}
		timeline.started = time.Now()
		restore = b.restore(b.backup, options)
		timeline.follow(restore)
	})
	round.phases = timeline.phases // The drivers' own reasons cannot be compared.
	line.total.rounds = append(line.total.rounds, round)
	line.untilReady.add(timeline.allReady.Sub(timeline.started))
	line.untilDeletion.add(timeline.deleted.Sub(timeline.started))
	line.firstReady.add(timeline.firstReady.Sub(timeline.deleted))
	line.allReady.add(timeline.allReady.Sub(timeline.deleted))
	b.addSafetyAge(line, restore, timeline.deleted)

	seen := replaceClients{started: timeline.started}
	apiClient.awaitWrite()
	seen.sawRestored = awaitTenantRecovery(apiClient)
	if !seen.sawRestored.IsZero() {
		b.plane.awaitAPIServers(b.apiServers) // The end of an evicted Pod may cause another outage.
	}
	apiClient.awaitWrite() // An outage is counted at its end.
	seen.ended = time.Now()
	seen.etcdWrites = etcdClient.stop()
	apiClient.stop()
	for _, write := range apiClient.writes() {
		seen.apiWrites = append(seen.apiWrites, write.at)
		if write.endsOutage && write.at.After(seen.started) {
			seen.apiOutages++
		}
	}
	line.addDowntimes(b.t, seen)
	logLastRound(b.t, line.parts()...)

	if seen.sawRestored.IsZero() {
		// The next round needs an API server that knows only the restored etcd.
		require.NoError(b.t, b.plane.restart(b.t.Context()))
	}
	b.awaitHealthy()
	b.checkData(prefixed{b.tenant}, true)
	require.Equal(b.t, b.neighborKeys, b.countNeighborKeys())
	b.awaitCleanup(restore)
	b.freeDiskSpace(b.keptBackups...)
}

// addSafetyAge adds the age of the job's last safety snapshot, if it has one.
func (b *replaceBench) addSafetyAge(line *replaceLine, restore job, deleted time.Time) {
	safety := &backupsv1alpha1.BackupList{}
	ofJob := client.MatchingLabels{backupsv1alpha1.LabelRestoreJobName: restore.name}
	require.NoError(b.t, b.List(b.t.Context(), safety, client.InNamespace(b.namespace), ofJob))
	var ages []time.Duration
	for _, backup := range safety.Items {
		ages = append(ages, deleted.Sub(backup.Spec.TakenAt.Time))
	}
	if len(ages) > 0 {
		line.safetyAge.add(slices.Min(ages))
	}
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
