package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/watch"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

const (
	applicationLine = "application"
	speedTenant     = "rollback"

	// applicationAPIServers is Cozystack's default.
	applicationAPIServers = 2
	// usualObjects fit into Cozystack's members, and into the Pod of its backup.
	usualObjects = 2000

	// settleLimit is how long a turn waits for the background work that the previous one has caused.
	settleLimit = 45 * time.Second
)

// rollbackLine is one way to roll back an application, with its results.
type rollbackLine struct {
	name   string
	rounds int
	// restore returns once the job has ended.
	restore func(ownApplication)

	works, total, outage speedLine
	startedPods          []int
}

func newRollbackLine(name string, objects, rounds int, restore func(ownApplication)) *rollbackLine {
	title := fmt.Sprintf("Rollback of %d objects, %s", objects, name)
	return &rollbackLine{
		name:    name,
		rounds:  rounds,
		restore: restore,
		works:   speedLine{title: title + worksAgainTitle},
		total:   speedLine{title: title + ": until the job has ended"},
		outage:  speedLine{title: title + ": the API server accepts no write"},
	}
}

// compareRollbacks restores an application as Cozystack makes it, with each number of OBJECTS.
func (r *speedRun) compareRollbacks(t *testing.T, c *cluster) {
	counts := objectCounts(t)
	cozystackRounds, err := strconv.Atoi(setting("COZYSTACK_ROUNDS", strconv.Itoa(r.rounds)))
	require.NoError(t, err, "COZYSTACK_ROUNDS: write a whole number")

	root := c.cozyRoot(t)
	t.Cleanup(func() { root.removeCozyTenant(speedTenant, "prod") })
	root.createCozyTenant(speedTenant, map[string]any{}).createCozyApp("Kubernetes", "prod", map[string]any{
		"version":      root.kubernetesMinor(),
		"controlPlane": map[string]any{"replicas": int64(applicationAPIServers)},
	})
	a := newOwnApplicationOf(root, speedTenant, 3)

	var smallest []*rollbackLine
	for _, count := range counts {
		t.Run(strconv.Itoa(count), func(t *testing.T) {
			lines := r.measureRollbacks(a.inTurn(t), count, cozystackRounds)
			for i, small := range smallest {
				title := fmt.Sprintf("Works again with %d objects as a ratio to %d, %s", count, counts[0], small.name)
				r.reportRatio(t, title, lines[i].works, small.works, 1.5)
			}
			if count == counts[0] {
				smallest = lines
			}
		})
	}
}

func objectCounts(t *testing.T) (counts []int) {
	text := setting("OBJECTS", strconv.Itoa(usualObjects))
	for word := range strings.SplitSeq(text, ",") {
		count, err := strconv.Atoi(word)
		require.True(t, err == nil && count > 0, "OBJECTS=%s: write whole numbers above 0, separated by commas", text)
		counts = append(counts, count)
	}
	slices.Sort(counts)
	return slices.Compact(counts)
}

func (a ownApplication) inTurn(t *testing.T) ownApplication {
	a.tenant = a.tenant.inTurn(t)
	a.plane.tenant = a.tenant
	return a
}

// measureRollbacks returns the lines of our restores.
func (r *speedRun) measureRollbacks(a ownApplication, objects, cozystackRounds int) []*rollbackLine {
	if objects > usualObjects {
		a.raiseMemory()
		cozystackRounds = 0
	}
	a.plane.put("changed", "before")
	prefix := "/" + a.plane.schema() + reportPath
	a.putAll(objects, func(number int) (key, value string) { return generateReport(prefix, number, reportBytes) })

	ourBackup := "ours-" + rand.String(5)
	a.runAsTenant("backup", "--wait", "--name="+ourBackup)
	var theirBackup string
	if cozystackRounds > 0 {
		a.t.Run("Cozystack-backup", func(t *testing.T) { theirBackup = a.inTurn(t).backUpWithCozystack() })
	}
	if theirBackup == "" {
		cozystackRounds = 0
	}

	ours := []*rollbackLine{
		newRollbackLine("RestoreJob", objects, r.rounds, func(a ownApplication) { a.mustSucceed(a.restoreAsTenant(ourBackup)) }),
		newRollbackLine("plugin", objects, r.rounds, func(a ownApplication) { a.runAsTenant("restore", ourBackup, "--yes") }),
	}
	theirs := newRollbackLine("Cozystack", objects, cozystackRounds, func(a ownApplication) {
		j := a.cozystacksRestore(theirBackup)
		require.NoError(a.t, a.tenantAdminClient().Create(a.t.Context(), j))
		a.mustSucceed(a.restoreJobNamed(j.Name))
	})
	all := append(slices.Clone(ours), theirs)

	var turns []turn
	for _, line := range all {
		turns = append(turns, turn{name: line.name, rounds: line.rounds, run: func(t *testing.T) {
			own := a.inTurn(t)
			own.addRollbackRound(line)
			require.Equal(t, objects, own.countKeys(prefix))
		}})
	}
	a.settle()
	takeTurns(a.t, turns...)

	for _, line := range all {
		outage := line.outage
		outage.title += fmt.Sprintf(" (Pods started in each round: %v)", line.startedPods)
		r.report(a.t, line.works, line.total, outage)
	}
	for _, line := range ours {
		r.reportRatio(a.t, "Works again as a ratio to Cozystack's strategy, "+line.name, line.works, theirs.works, 0.08)
		r.reportRatio(a.t, "Outage as a ratio to Cozystack's strategy, "+line.name, line.outage, theirs.outage, 0.05)
	}
	return ours
}

// raiseMemory gives the members 2Gi, as an administrator would.
func (a ownApplication) raiseMemory() {
	if a.members()[0].Spec.Containers[0].Resources.Limits.Memory().String() == "2Gi" {
		return
	}
	a.patch(a.verticalPodAutoscaler(), `{"spec":{"updatePolicy":{"updateMode":"Off"}}}`)
	a.patch(a.etcdCluster(), `{"spec":{"resources":{"limits":{"memory":"2Gi"},"requests":{"memory":"2Gi"}}}}`)
	var name string
	eventually(a.t, "a request to be proposed", func(ctx context.Context) error {
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		err := a.List(ctx, requests, client.InNamespace(a.namespace), client.MatchingLabels{opsv1alpha1.LabelEdited: a.etcdName()})
		for _, request := range requests.Items {
			if request.Spec.Type == opsv1alpha1.VerticalScaling && request.Status.Phase == opsv1alpha1.Proposed {
				name = request.Name
			}
		}
		return errors.Join(err, unless(name != "", "there is none"))
	})
	a.mustRun("ops", "approve", name, "--yes")
	a.awaitHealthy()
}

func (a ownApplication) addRollbackRound(line *rollbackLine) {
	a.plane.awaitAPIServers(applicationAPIServers)
	a.plane.configMaps("a deletion", func(ctx context.Context, configMaps corev1client.ConfigMapInterface) error {
		return client.IgnoreNotFound(configMaps.Delete(ctx, "changed", metav1.DeleteOptions{}))
	})
	probe := a.plane.startProbeWithInterval(0, defaultWriteInterval)
	startedPods := a.plane.countNewPods()

	awaitWorking := a.plane.watchForWorking(nil)
	var started time.Time
	round := a.timed(line.total.title, func() {
		started = time.Now()
		line.restore(a)
	})
	line.total.rounds = append(line.total.rounds, round)
	line.works.add(awaitWorking().Sub(started))
	logLastRound(a.t, line.works, line.total)

	// A rollout that follows the job counts too.
	a.settle()
	probe.awaitWrite()
	pauses := probe.stopAndFindPauses()
	line.outage.add(pauses.sum())
	logLastRound(a.t, line.outage)
	pods := startedPods()
	line.startedPods = append(line.startedPods, pods)
	a.t.Logf("RESULT %s: %d API server Pods were started. No write was accepted %s", line.name, pods, pauses.describe(started))
}

// settle waits until the application is protected and idle. It only logs if that takes too long, because the next turn
// can run all the same.
func (a ownApplication) settle() {
	a.plane.awaitAPIServers(applicationAPIServers)
	ctx := a.t.Context()
	time.Sleep(quietPeriod) // until the controller has noticed the restore
	err := poll.Within(ctx, func() error {
		if err := a.checkIdle(ctx); err != nil {
			return err
		}
		code, output := a.runForExit(a.asTenantAdmin("status")...)
		return unless(code == 0, "%s", output)
	}, settleLimit, quietPeriod)
	if err != nil {
		a.logStep("the application has not settled: %v", err)
	}
	a.plane.awaitAPIServers(applicationAPIServers)
}

// countNewPods counts the control plane's Pods that are created until the result is called.
func (p controlPlane) countNewPods() (result func() int) {
	changes := p.watchFromNow(p.t.Context(), &corev1.PodList{}, p.podLabels())
	p.t.Cleanup(changes.Stop)
	counted := make(chan int, 1)
	go func() {
		count := 0
		for change := range changes.ResultChan() {
			if change.Type == watch.Added {
				count++
			}
		}
		counted <- count
	}()
	return func() int {
		changes.Stop()
		return <-counted
	}
}
