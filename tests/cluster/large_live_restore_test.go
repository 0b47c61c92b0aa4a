package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

const lostBytes = 800e6

// TestLargeLiveRestore writes more into three default members than they have memory.
func TestLargeLiveRestore(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	needSetting(t, "DISK_CLASS")

	t.Run("plain", func(t *testing.T) {
		withLongPatience(func() { c.loseReports(t).restoreAndRestart() })
	})
	t.Run("change-log", func(t *testing.T) {
		withLongPatience(func() {
			l := c.loseReports(t)
			l.planWithChangeLog()
			l.awaitBaseOtherThan("")
			l.restoreAndRestart()
		})
	})
}

// largeLoss is an etcd with the chart's defaults, on which one of two control planes has lost its reports.
type largeLoss struct {
	*tenant
	customer, neighbor controlPlane
	// backup has that many reports below the prefix.
	backup, prefix string
	reports        int
}

func (l *largeLoss) report(number int) (key, value string) {
	return generateReport(l.prefix, number, reportBytes)
}

// loseReports fills and backs up one large member, which is faster than three small ones. It applies the chart's
// defaults once the reports are gone, and the database is small again.
func (c *cluster) loseReports(t *testing.T) *largeLoss {
	l := &largeLoss{tenant: c.installLight(t, chartValues{
		"storageClass": setting("DISK_CLASS", ""),
		"replicas":     1,
		"resources":    chartValues{"cpu": "2000m", "memory": "4Gi"},
		"changes":      opsv1alpha1.ChangesOff,
	})}
	l.neighbor = l.startControlPlaneWithProbes(controlPlaneName, exampleProbes)
	l.customer = l.startControlPlaneWithProbes("customer", exampleProbes)
	l.prefix = "/" + l.customer.schema() + reportPath
	l.neighbor.awaitAPIServers(1)
	l.customer.awaitAPIServers(1)

	key, value := l.report(0)
	l.reports = lostBytes / 100 * positiveSetting(t, "PERCENT", "100") / (len(key) + len(value))
	l.logStep("writing %d objects", l.reports)
	l.putAll(l.reports, l.report)

	l.logStep("backing up")
	backup := l.backUp()
	l.mustSucceed(backup)
	l.backup = backup.name

	l.logStep("deleting the objects")
	l.deleteReports()

	l.logStep("scaling out")
	delete(l.values, "resources")
	delete(l.values, "replicas")
	l.upgrade("changes", opsv1alpha1.ChangesOff)
	l.awaitHealthy()
	l.logStep("lowering the resources of the first member")
	l.mustSucceed(l.request(opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.VerticalScaling}))
	l.awaitHealthy()

	require.Len(t, l.members(), 3)
	for _, pod := range l.members() {
		require.Equal(t, "512Mi", pod.Spec.Containers[0].Resources.Limits.Memory().String(), "member %s", pod.Name)
	}
	return l
}

// deleteReports also removes them from the member's database file, and from the Raft entries that it reads at a start.
func (l *largeLoss) deleteReports() {
	// One deletion of all keys could exceed etcd's timeout for a request.
	l.commitAll(filledNamespaces, 1, func(i int) []clientv3.Op {
		return []clientv3.Op{clientv3.OpDelete(l.prefix+filledNamespace(i)+"/", clientv3.WithPrefix())}
	})
	l.commitAll(entriesPerRaftSnapshot, keysInFlight, func(int) []clientv3.Op {
		return []clientv3.Op{clientv3.OpPut("padding", "")}
	})
	require.Zero(l.t, l.countKeys(l.prefix))
	l.removeNeighbors() // This etcd has none, but the call also compacts and defragments.
}

func (l *largeLoss) restoreAndRestart() {
	l.neighbor.awaitAPIServers(1)
	probe := l.neighbor.startProbeWithInterval(1, defaultWriteInterval)
	members := l.memberRestarts()
	neighborContainers := l.neighbor.containerRuns()

	l.logStep("restoring")
	started := time.Now()
	var end progress
	peak := l.peakMemberMemory(func() {
		end = l.awaitEnd(l.restore(l.backup, map[string]any{"controlPlane": l.customer.name}))
	})
	l.logStep("RESULT the restore of %d objects took %s; peak memory of a member %s",
		l.reports, formatSeconds(time.Since(started)), formatMemory(peak))
	require.Equal(l.t, members, l.memberRestarts(), "a member has restarted")
	require.True(l.t, end.succeeded, "the restore failed: %s", end)

	probe.awaitWrite()
	l.logStep("RESULT the neighbor: %s", probe.summary())
	assert.Equal(l.t, neighborContainers, l.neighbor.containerRuns(), "a container of the neighbor has restarted")

	l.logStep("restarting the members")
	restart := &cell{tenant: l.tenant, before: l.members()}
	peak = l.peakMemberMemory(func() {
		request := requestOf(opsv1alpha1.Restart)(restart)
		l.mustSucceed(request)
		checkRestarted(restart, request)
	})
	l.logStep("RESULT peak memory of a member during the restarts %s", formatMemory(peak))
	l.checkReports()
	for member, restarts := range l.memberRestarts() {
		require.Zero(l.t, restarts, "member %s has crashed after its restart", member)
	}
}

// memberRestarts returns how often the containers of each member have ended, by the name and UID of its Pod.
func (tn *tenant) memberRestarts() map[string]int32 {
	restarts := map[string]int32{}
	for _, pod := range tn.members() {
		var ended int32
		for _, container := range pod.Status.ContainerStatuses {
			ended += container.RestartCount
			if container.State.Running == nil {
				ended++
			}
		}
		restarts[fmt.Sprintf("%s (%s)", pod.Name, pod.UID)] = ended
	}
	return restarts
}

// peakMemberMemory returns the most anonymous memory that one member had during a call. It returns 0 unless the nodes
// share this machine's kernel.
func (tn *tenant) peakMemberMemory(during func()) (peak int64) {
	ctx, cancel := context.WithCancel(tn.t.Context())
	var sampler sync.WaitGroup
	defer sampler.Wait()
	defer cancel()
	sampler.Go(func() {
		var members []string
		for sample := 0; ctx.Err() == nil; sample++ {
			if sample%samplesPerSearch == 0 {
				members = tn.memberProcesses()
			}
			for _, process := range members {
				peak = max(peak, anonymousMemory(process))
			}
			time.Sleep(sampleInterval)
		}
	})
	during()
	return
}

// memberProcesses returns the directories in /proc of the tenant's members, whose URLs have the namespace.
func (tn *tenant) memberProcesses() (members []string) {
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, process := range processes {
		if processFile(process, "comm") == "etcd\n" && strings.Contains(processFile(process, "cmdline"), tn.namespace) {
			members = append(members, process)
		}
	}
	return members
}

func (c *clientProbe) summary() string {
	writes := c.writes()
	var slowest time.Duration
	outages := 0
	for _, write := range writes {
		slowest = max(slowest, write.at.Sub(write.begun))
		if write.endsOutage {
			outages++
		}
	}
	from, to := c.longestGap()
	return fmt.Sprintf("%d writes, the slowest took %s; %d times, writes failed or took over %s; longest pause %s",
		len(writes), slowest.Round(time.Millisecond), outages, probeWriteTimeout, formatSeconds(to.Sub(from)))
}

// checkReports counts the reports on each member, and compares a sample.
func (l *largeLoss) checkReports() {
	for _, pod := range l.members() {
		eventually(l.t, "the objects of member "+pod.Name, func(ctx context.Context) error {
			return l.onMember(ctx, pod.Name, func(etcd *clientv3.Client) error {
				all, err := etcd.Get(ctx, l.prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
				if err != nil {
					return err
				}
				require.EqualValues(l.t, l.reports, all.Count, "objects on member %s", pod.Name)

				for number := 0; number < l.reports; number += reportSampleStep {
					key, value := l.report(number)
					got, err := etcd.Get(ctx, key)
					if err != nil {
						return err
					}
					require.Len(l.t, got.Kvs, 1, "%s on member %s", key, pod.Name)
					require.Equal(l.t, value, string(got.Kvs[0].Value), "%s on member %s", key, pod.Name)
				}
				return nil
			})
		})
	}
}
