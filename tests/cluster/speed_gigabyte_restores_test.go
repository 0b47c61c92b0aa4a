package cluster

import (
	"context"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// changedReportStep makes 1% of the reports differ from the Backup. It is a prime, so each owner has some of them.
const changedReportStep = 101

// liveLine has the results of one way to restore the default etcd without replacing it.
type liveLine struct {
	name          string
	total, outage speedLine
	// owners is the number of control planes that it restores, counted from the first.
	owners  int
	restore func()
}

func newLiveLine(name, title string, owners int, restore func()) *liveLine {
	return &liveLine{
		name:    name,
		total:   speedLine{title: title},
		outage:  speedLine{title: title + ": the API server accepts no write"},
		owners:  owners,
		restore: restore,
	}
}

// compareRestores starts each round with Cozystack's driver, because it takes the etcd's revision back.
func (r *speedRun) compareRestores(etcd defaultEtcd, subject string) {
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
	replace := newReplaceLine("Replace of " + subject)
	cozystack := newReplaceLine("Cozystack's driver, " + subject)
	backup := speedLine{title: "Cozystack's driver, " + subject + ": BackupJob before the restore"}
	both := speedLine{title: "Cozystack's driver, " + subject + ": BackupJob plus restore"}

	user := etcd.newPlugin()
	one := newLiveLine("1gb-live", "One control plane of "+subject, 1, func() {
		etcd.mustSucceed(etcd.restore(etcd.base, map[string]any{"controlPlane": etcd.plane.name}))
	})
	plugin := newLiveLine("1gb-plugin", "One control plane of "+subject+", with restore --yes", 1, func() {
		user.mustRun("restore", etcd.base, "--control-plane="+etcd.plane.name, "--yes")
	})
	all := newLiveLine("1gb-live-all", "Live restore of "+subject, reportOwners, func() {
		etcd.mustSucceed(etcd.restore(etcd.base, map[string]any{"method": "Live"}))
	})
	live := []*liveLine{one, plugin, all}

	for round := range r.rounds {
		if driver := setting("COZYSTACK_DRIVER", ""); driver != "" {
			etcd.changeReports()
			b.withCozystackDriver(driver, func() {
				b.withApplication(func() { etcd.addBackupRound(&backup) })
				b.addRound(cozystack, map[string]any{})
			})
			etcd.checkChangedReports(reportOwners)
			both.add(backup.rounds[round].total + cozystack.total.rounds[round].total)
			logLastRound(b.t, both)
		}
		if r.selects("1gb-replace") {
			etcd.changeReports()
			b.addRound(replace, map[string]any{"method": "Replace"})
			etcd.checkChangedReports(reportOwners)
		}
		for _, line := range live {
			if r.selects(line.name) {
				etcd.addLiveRound(line)
			}
		}
	}

	one.total.goal = cozystack.total.median() * 45 / 100
	one.outage.goal = cozystack.apiDown.median() / 2
	all.total.goal = cozystack.total.median()
	all.outage.goal = cozystack.apiDown.median()
	replace.apiDown.goal = cozystack.apiDown.median()
	r.report(b.t, backup, both)
	r.report(b.t, cozystack.parts()...)
	r.report(b.t, replace.parts()...)
	for _, line := range live {
		r.report(b.t, line.total, line.outage)
	}
	etcd.checkReports()
}

// addLiveRound counts the outage as a Replace's round does.
func (d *defaultEtcd) addLiveRound(line *liveLine) {
	d.changeReports()
	d.plane.put("changed", "after")
	d.plane.put("added", "after")
	d.plane.awaitAPIServers(1)
	d.awaitIdle()
	probe := d.plane.startProbeWithInterval(1, defaultWriteInterval)
	probe.awaitSeen("changed", "after")

	line.total.rounds = append(line.total.rounds, d.timed(line.total.title, line.restore))
	probe.awaitWrite()
	probe.awaitSeen("changed", "before")
	probe.awaitWrite()
	ended := time.Now()
	probe.stop()

	var writes []time.Time
	for _, write := range probe.writes() {
		writes = append(writes, write.at)
	}
	line.outage.add(findWritePauses(writes, ended).sum())
	logLastRound(d.t, line.total, line.outage)

	d.checkData(d.plane, true)
	d.checkChangedReports(line.owners)
	d.freeDiskSpace(d.keptBackups()...)
}

// changedReports returns the numbers of the reports that each round changes. checkReports samples none of them.
func changedReports() (numbers []int) {
	for number := 0; number < reportCount; number += changedReportStep {
		if number%reportSampleStep != 0 {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

func (d *defaultEtcd) changedReport(number int) (key, value string) {
	key, value = d.report(number)
	return key, strings.Replace(value, `"spec":"`, `"spec":"changed`, 1)
}

func (d *defaultEtcd) changeReports() {
	numbers := changedReports()
	d.putAll(len(numbers), func(i int) (key, value string) { return d.changedReport(numbers[i]) })
}

// checkChangedReports requires that the first owners have their reports back, and that the others have kept the changes.
func (d *defaultEtcd) checkChangedReports(restoredOwners int) {
	d.onPodAddress(func(ctx context.Context, etcd *clientv3.Client) error {
		for _, number := range changedReports() {
			key, want := d.changedReport(number)
			if number%reportOwners < restoredOwners {
				_, want = d.report(number)
			}
			got, err := etcd.Get(ctx, key)
			if err != nil {
				return err
			}
			require.Len(d.t, got.Kvs, 1, key)
			require.Equal(d.t, want, string(got.Kvs[0].Value), key)
		}
		return nil
	})
}
