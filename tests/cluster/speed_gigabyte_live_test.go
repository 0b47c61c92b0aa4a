package cluster

import (
	"context"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// changedReportStep makes 1% of the reports differ from the Backup. It is a prime, so each owner has some of them.
	changedReportStep = 101
	// maxCheckedReports is about how many of the changed reports a round reads again.
	maxCheckedReports = 2500

	worksAgainTitle = ": until the control plane works again"
)

// liveLine is one way to restore the first control plane of the default etcd, with its results.
type liveLine struct {
	name string
	// restore returns once the job has ended.
	restore func()

	works, total, outage, neighborPause speedLine
}

func everyOwner(int) bool { return true }

func firstOwner(owner int) bool { return owner == 0 }

func newLiveLine(name, title string, restore func()) *liveLine {
	return &liveLine{
		name:          name,
		restore:       restore,
		works:         speedLine{title: title + worksAgainTitle},
		total:         speedLine{title: title + ": until the job has ended"},
		outage:        speedLine{title: title + ": the API server accepts no write"},
		neighborPause: speedLine{title: title + ": the neighbor's longest time between two writes"},
	}
}

func (l *liveLine) parts() []speedLine {
	return []speedLine{l.works, l.total, l.outage, l.neighborPause}
}

func (d *defaultEtcd) liveLines(subject string) []*liveLine {
	user := d.newPlugin()
	title := "One control plane of " + subject
	return []*liveLine{
		newLiveLine("1gb-plugin", title+", with restore --yes", func() {
			user.mustRun("restore", d.base, "--control-plane="+d.plane.name, "--yes")
		}),
		newLiveLine("1gb-live", title, func() {
			d.mustSucceed(d.restore(d.base, map[string]any{"controlPlane": d.plane.name}))
		}),
	}
}

// addLiveRound counts the outage as a Replace's round does. The neighbor writes meanwhile.
func (d *defaultEtcd) addLiveRound(line *liveLine, neighbor controlPlane) {
	changed := d.changeReports()
	d.plane.put("changed", "after")
	d.plane.put("added", "after")
	d.plane.awaitAPIServers(1)
	d.awaitIdle()
	probe := d.plane.startProbeWithInterval(1, defaultWriteInterval)
	probe.awaitSeen("changed", "after")
	neighbor.awaitAPIServers(1)
	neighborClient := neighbor.startProbeWithInterval(0, defaultWriteInterval)

	awaitWorking := d.plane.watchForWorking(nil)
	var started time.Time
	round := d.timed(line.total.title, func() {
		started = time.Now()
		line.restore()
	})
	line.total.rounds = append(line.total.rounds, round)
	line.works.add(awaitWorking().Sub(started))

	probe.awaitWrite()
	probe.awaitSeen("changed", "before")
	probe.awaitWrite()
	line.outage.add(probe.stopAndFindPauses().sum())
	neighborClient.awaitWrite()
	neighborClient.stop()
	from, to := neighborClient.longestGap()
	line.neighborPause.add(to.Sub(from))
	logLastRound(d.t, line.parts()...)

	d.checkData(d.plane, true)
	d.checkChangedReports(changed, firstOwner)
	d.freeDiskSpace(d.keptBackups()...)
}

func (d *defaultEtcd) changedReport(number int) (key, value string) {
	key, value = d.report(number)
	return key, strings.Replace(value, `"spec":"`, `"spec":"changed`, 1)
}

// changeReports changes 1% of all reports. It returns their numbers, of which checkReports samples none.
func (d *defaultEtcd) changeReports() (numbers []int) {
	for number := range d.allReports() {
		if number%changedReportStep == 0 && number%reportSampleStep != 0 {
			numbers = append(numbers, number)
		}
	}
	d.putAll(len(numbers), func(i int) (key, value string) { return d.changedReport(numbers[i]) })
	return numbers
}

// checkChangedReports requires that some owners have their reports back, and that the others have kept the changes.
func (d *defaultEtcd) checkChangedReports(numbers []int, restored func(owner int) bool) {
	d.onPodAddress(func(ctx context.Context, etcd *clientv3.Client) error {
		for i := 0; i < len(numbers); i += 1 + len(numbers)/maxCheckedReports {
			key, want := d.changedReport(numbers[i])
			if restored(d.ownerOf(numbers[i])) {
				_, want = d.report(numbers[i])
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
