package cluster

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// measureGigabyte measures on the etcd of TestDefaultSize. Each line leaves that etcd usable for both tests.
func (r *speedRun) measureGigabyte(t *testing.T, c *cluster) {
	c.needKamaji(t)
	etcd := c.provideDefaultEtcd(t)
	// An interrupted undelete may have left its Plan, whose log would take a base after each restore.
	require.NoError(t, client.IgnoreNotFound(c.Delete(t.Context(), &backupsv1alpha1.Plan{ObjectMeta: etcd.meta(release)})))
	newDefaultRun(t, etcd).awaitUsable()
	etcd.freeDiskSpace(etcd.keptBackups()...)
	subject := "the default etcd, " + formatSize(etcd.snapshotSize(etcd.base))

	if r.selects("1gb-undelete") {
		r.compareUndeletes(etcd, subject)
	}
	if r.selects("1gb-defragment") {
		r.measureDefragmentation(etcd, "Defragmentation of "+subject)
	}
	if slices.ContainsFunc(gigabyteRestoreLines, r.selects) {
		withLongPatience(func() { r.compareRestores(etcd, subject) })
	}
}

// compareUndeletes starts another change log, because the log of the etcd's base has ended.
func (r *speedRun) compareUndeletes(etcd defaultEtcd, subject string) {
	b := &undeleteBench{pluginUser: etcd.newPlugin(), prod: etcd.plane, class: etcd.class, rounds: r.rounds}
	b.prod.set("shop", "settings", "before the deletion")
	b.removeBackups(etcd.keptBackups()...)
	b.startLog(etcd.base)

	ours := b.measureConfigMap("Undelete of a ConfigMap on " + subject)
	var baseline speedLine
	if tag := setting("BASELINE_TAG", ""); tag != "" {
		b.withControllerTag(tag, func() { baseline = b.measureConfigMap(ours.title + ", image " + tag) })
	}
	ours.goal = baseline.median() / 2
	r.report(b.t, baseline, ours)

	require.NoError(b.t, b.Delete(b.t.Context(), b.plan))
	b.freeDiskSpace(etcd.keptBackups()...)
}

func (r *speedRun) measureDefragmentation(etcd defaultEtcd, title string) {
	op := defaultOperation{name: "defragment", run: (*defaultRun).defragment, maintenance: true}
	total := speedLine{title: title}
	pause := speedLine{title: title + ": the longest pause of writes", goal: maintenancePauseGoal}
	for range r.rounds {
		run := newDefaultRun(etcd.t, etcd)
		run.awaitUsable()
		run.awaitIdle()
		run.measure(op)
		run.probe.stop()
		run.freeDiskSpace(etcd.keptBackups()...)
		total.add(run.took)
		pause.add(run.pause)
		logLastRound(etcd.t, total, pause)
	}
	r.report(etcd.t, total, pause)
}
