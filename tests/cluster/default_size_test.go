package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

const (
	// longPatience limits the waits that move the whole database.
	longPatience = 15 * time.Minute
	// maintenancePauseGoal is printed as met or missed, and not asserted.
	maintenancePauseGoal = 5 * time.Second
	defaultWriteInterval = time.Second / 3
)

// defaultOperation is a subtest of TestDefaultSize.
type defaultOperation struct {
	name string
	run  func(*defaultRun)
	// maintenance is set if no container of the control plane may restart.
	maintenance bool
}

// The migration is last, because it changes the size of the volumes.
var defaultOperations = []defaultOperation{
	{name: "replace", run: (*defaultRun).replace},
	{name: "defragment", run: (*defaultRun).defragment, maintenance: true},
	{name: "rolling-update", run: (*defaultRun).restartMembers, maintenance: true},
	{name: "replace-member", run: (*defaultRun).replaceMember, maintenance: true},
	{name: "test-restore", run: (*defaultRun).testRestore},
	{name: "undelete", run: (*defaultRun).undelete},
	{name: "live-restore", run: (*defaultRun).restoreLive},
	{name: "replace-to-time", run: (*defaultRun).replaceToTime},
	{name: "quorum-recovery", run: (*defaultRun).recoverQuorum},
	{name: "migration", run: (*defaultRun).migrate},
}

// TestDefaultSize runs each operation on one etcd that has the chart's defaults and 1 GB of data.
func TestDefaultSize(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	needSetting(t, "DISK_CLASS")
	etcd := c.provideDefaultEtcd(t)

	usable := true
	for _, op := range defaultOperations {
		t.Run(op.name, func(t *testing.T) {
			if !usable {
				t.Skip("the etcd has not recovered from an earlier operation")
			}
			r := newDefaultRun(t, etcd)
			usable = false
			r.awaitUsable()
			usable = true
			r.measure(op)
			r.freeDiskSpace(r.keptBackups()...)
		})
	}
}

func withLongPatience(call func()) {
	usual := patience
	defer func() { patience = usual }()
	patience = max(usual, longPatience)
	call()
}

// defaultRun is one operation on the default etcd.
type defaultRun struct {
	defaultEtcd
	probe *clientProbe
	// took is the time of the operation's job.
	took time.Duration
	// pause is the longest time without an acknowledged write.
	pause time.Duration
}

func newDefaultRun(t *testing.T, etcd defaultEtcd) *defaultRun {
	tn := *etcd.tenant
	tn.t = t
	etcd.tenant = &tn
	etcd.plane.tenant = &tn
	return &defaultRun{defaultEtcd: etcd}
}

// awaitUsable also writes the entries that a restore takes back.
func (r *defaultRun) awaitUsable() {
	r.logStep("preparing")
	eventually(r.t, "the earlier operations to end", func(ctx context.Context) error {
		restores := &backupsv1alpha1.RestoreJobList{}
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		own := client.InNamespace(r.namespace)
		errs := []error{r.List(ctx, restores, own), r.List(ctx, requests, own)}
		for _, j := range restores.Items {
			errs = append(errs, unless(j.Status.Phase.Terminal(), "%s: %s", j.Name, j.Status.Message))
		}
		for _, j := range requests.Items {
			errs = append(errs, unless(j.Status.Phase.Terminal(), "%s: %s", j.Name, j.Status.Message))
		}
		return errors.Join(errs...)
	})
	r.awaitHealthy()
	r.setChanges(opsv1alpha1.ChangesAutomatic)
	r.plane.awaitAPIServers(1)
	r.plane.put("changed", "after")
	r.plane.put("added", "after")
	r.changeData()
}

func (tn *tenant) setChanges(policy string) {
	tn.patch(&etcdv1alpha2.EtcdCluster{ObjectMeta: tn.meta(release)},
		fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, opsv1alpha1.AnnotationChanges, policy))
}

// measure prints a result even if the operation fails.
func (r *defaultRun) measure(op defaultOperation) {
	r.probe = r.plane.startProbeWithInterval(1, defaultWriteInterval)
	defer r.printResult(op)
	containers := r.plane.containerRuns()

	op.run(r)
	r.checkReports()
	r.plane.awaitAPIServers(1) // The end of an evicted Pod may cause another pause.
	r.probe.awaitWrite()
	writes := r.probe.writes()
	r.probe.awaitSeen(writes[len(writes)-1].name, "")
	if op.maintenance {
		assert.Equal(r.t, containers, r.plane.containerRuns(), "a container of the control plane has restarted")
	}
}

func (r *defaultRun) printResult(op defaultOperation) {
	writes := r.probe.writes()
	from, to := r.probe.longestGap()
	if last := writes[len(writes)-1].at; time.Since(last) > to.Sub(from) {
		from = last
		to = time.Now()
	}
	r.pause = to.Sub(from)

	outcome := "passed"
	if r.t.Failed() {
		outcome = "failed"
	}
	goal := ""
	if op.maintenance {
		goal = "; goal " + formatSeconds(maintenancePauseGoal) + goalOutcome(r.pause <= maintenancePauseGoal)
	}
	r.logStep("RESULT %s %s: took %s; longest pause of writes %s, from %s%s",
		op.name, outcome, formatSeconds(r.took), formatSeconds(r.pause), from.Format(time.TimeOnly), goal)
}

// containerRuns changes if a container of the control plane ends, or its Pod is replaced.
func (p controlPlane) containerRuns() map[string]string {
	pods, err := p.pods(p.t.Context(), apiServerLabels)
	require.NoError(p.t, err)
	runs := map[string]string{}
	for _, pod := range pods {
		for _, container := range pod.Status.ContainerStatuses {
			runs[pod.Name+"/"+container.Name] = fmt.Sprintf("%d restarts, running: %t",
				container.RestartCount, container.State.Running != nil)
		}
	}
	require.NotEmpty(p.t, runs)
	return runs
}

// complete times a job that was just created.
func (r *defaultRun) complete(j job) {
	started := time.Now()
	defer func() { r.took = time.Since(started) }()
	withLongPatience(func() { r.mustSucceed(j) })
	r.logStep("checking the outcome")
}

// checkNothingLost checks the entries of awaitUsable, and that etcd has each write that the client got acknowledged.
func (r *defaultRun) checkNothingLost() {
	r.checkData(r.plane, false)
	r.checkData(prefixed{r.tenant}, false)

	writes := r.probe.writes()
	prefix := "/" + r.schema + "/configmaps/default/"
	stored := sets.New[string]()
	r.etcd("the client's writes", func(ctx context.Context, etcd *clientv3.Client) error {
		got, err := etcd.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		for _, entry := range got.Kvs {
			stored.Insert(string(entry.Key))
		}
		return nil
	})
	for _, write := range writes {
		require.True(r.t, stored.Has(prefix+write.name), "the write of %s is lost", write.at.Format(time.TimeOnly))
	}
}

// freeDiskSpace has the controller delete the snapshots and old volumes that operations have left. It does not wait.
func (tn *tenant) freeDiskSpace(keptBackups ...string) {
	_, err := tn.markBackupsForRemoval(tn.t.Context(), keptBackups...)
	require.NoError(tn.t, err)

	volumes := &corev1.PersistentVolumeList{}
	require.NoError(tn.t, tn.List(tn.t.Context(), volumes, client.HasLabels{backupsv1alpha1.LabelKeptBy}))
	for _, volume := range volumes.Items {
		if claim := volume.Spec.ClaimRef; claim == nil || claim.Namespace != tn.namespace {
			continue
		}
		expired := volume.DeepCopy()
		expired.Annotations[backupsv1alpha1.AnnotationKeptUntil] = "2001-01-01T00:00:00Z"
		require.NoError(tn.t, client.IgnoreNotFound(tn.Patch(tn.t.Context(), expired, client.MergeFrom(&volume))))
	}
}
