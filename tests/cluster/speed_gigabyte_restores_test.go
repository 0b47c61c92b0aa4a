package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// replaceRounds are the results of one driver's restores that replace the default etcd.
type replaceRounds struct {
	*replaceLine
	works speedLine
}

func newReplaceRounds(title string) *replaceRounds {
	return &replaceRounds{replaceLine: newReplaceLine(title), works: speedLine{title: title + worksAgainTitle}}
}

func (r *speedRun) compareRestores(etcd defaultEtcd, subject string) {
	small := controlPlane{etcd.tenant, smallControlPlane}
	small.scaleAPIServers(1)
	defer small.scaleAPIServers(0)

	b := &replaceBench{
		tenant:        etcd.tenant,
		plane:         etcd.plane,
		backup:        etcd.base,
		keptBackups:   etcd.keptBackups(),
		neighborKeys:  etcd.countNeighborKeys(),
		apiServers:    1,
		watchers:      1,
		writeInterval: defaultWriteInterval,
	}
	replace := newReplaceRounds("Replace of " + subject)
	cozystack := newReplaceRounds("Cozystack's driver, " + subject)
	live := etcd.liveLines(subject)

	var turns []func()
	if driver := setting("COZYSTACK_DRIVER", ""); driver != "" {
		turns = append(turns, func() {
			restart := func(ctx context.Context) error { return etcd.plane.restartOnceRestored(ctx, etcd.schema) }
			b.withCozystackDriver(driver, func() { etcd.addReplaceRound(b, cozystack, small, map[string]any{}, restart) })
			// The neighbor's caches are wrong too. An earlier restart would take the CPU from the measured control plane.
			require.NoError(b.t, small.restart(b.t.Context()))
		})
	}
	if r.selects("1gb-replace") {
		turns = append(turns, func() { etcd.addReplaceRound(b, replace, small, map[string]any{"method": "Replace"}, nil) })
	}
	for _, line := range live {
		if r.selects(line.name) {
			turns = append(turns, func() { etcd.addLiveRound(line, small) })
		}
	}
	for round := range r.rounds {
		for _, take := range inOrderOf(round, turns) {
			take()
		}
	}

	replace.apiDown.goal = cozystack.apiDown.median()
	r.report(b.t, cozystack.works)
	r.report(b.t, cozystack.parts()...)
	r.report(b.t, replace.works)
	r.report(b.t, replace.parts()...)
	for _, line := range live {
		line.works.goal = cozystack.works.median() * 9 / 10
		line.outage.goal = cozystack.apiDown.median() * 3 / 10
		r.report(b.t, line.parts()...)
	}
	etcd.checkReports()
}

func (p controlPlane) scaleAPIServers(replicas int) {
	p.patch(&kamajiv1alpha1.TenantControlPlane{ObjectMeta: p.meta(p.name)},
		fmt.Sprintf(`{"spec":{"controlPlane":{"deployment":{"replicas":%d}}}}`, replicas))
	p.awaitAPIServers(replicas)
}

// addReplaceRound calls first, which may be nil, before it waits for the control plane to work again.
func (d *defaultEtcd) addReplaceRound(
	b *replaceBench, line *replaceRounds, neighbor controlPlane, options map[string]any, first func(context.Context) error,
) {
	changed := d.changeReports()
	neighbor.awaitAPIServers(1)
	neighborClient := neighbor.startProbeWithInterval(0, defaultWriteInterval)
	defer neighborClient.stop()

	var started time.Time
	var awaitWorking func() time.Time
	b.beforeRestore = func() {
		awaitWorking = d.plane.watchForWorking(first)
		started = time.Now()
	}
	b.addRound(line.replaceLine, options)
	line.works.add(awaitWorking().Sub(started))
	logLastRound(d.t, line.works)

	d.checkChangedReports(changed, everyOwner)
}
