package replay

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// scenario is one tenant's life in its own namespace: filled, backed up, damaged, restored. The controller is disturbed during one of the two jobs.
type scenario struct {
	t      *testing.T
	api    *crash.API
	tenant *harness.Tenant
	config string // kubeconfig through the proxy
	now    *harness.Controller
	word   string // that a request asks for before it deletes anything
}

// outcome is everything that must not depend on the disturbance.
type outcome struct {
	objects []string
	keys    harness.Keys
	stored  []string
	writes  []string // of the job under test
}

// disturbance is what happens to the controller while the job under test runs. Its zero value lets it run undisturbed.
type disturbance struct {
	mode crash.Mode
	at   crash.Point
	n    int // of the write in the undisturbed run
	// lag of the caches, and conflicts at every other write of a status, for the whole of the job.
	lag       time.Duration
	conflicts bool
}

func (d disturbance) name() string {
	switch {
	case d.lag > 0:
		return "lag"
	case d.conflicts:
		return "conflicts"
	}
	return fmt.Sprintf("%s-%d", d.mode, d.n)
}

// drama is a job under test: when it begins and how it ends.
type drama struct {
	name string
	// rival, where set, is Cozystack's own driver, which is alive all the time and must leave the jobs alone.
	rival *harness.Rival
	// values of the tenant's release; nil means one member.
	values map[string]any
	// prepare comes before the job, if there is something to prepare.
	prepare func(ctx context.Context, s *scenario)
	create  func(ctx context.Context, s *scenario) error
	await   func(ctx context.Context, s *scenario) error
}

// key tells apart the ends of a drama with and without the other driver, which leaves its finalizers and credentials.
func (d drama) key() string { return fmt.Sprint(d.name, d.rival != nil) }

func (s *scenario) start(ctx context.Context) {
	c, err := s.tenant.StartController(ctx, "--kubeconfig="+s.config)
	require.NoError(s.t, err)
	s.now = c
}

// plays counts, so that each has a namespace of its own.
var plays int

// play runs a drama once.
func play(t *testing.T, p *harness.Platform, d drama, how disturbance) outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	plays++
	journal.Arm(crash.Point{}, "", nil)
	api, err := crash.NewAPI(p.Config, p.Token, journal)
	require.NoError(t, err)
	defer api.Close()
	config, err := p.KubeconfigVia(api.URL)
	require.NoError(t, err)
	if d.values == nil {
		d.values = harness.Quick(1)
	}
	tenant, err := p.InstallTenant(ctx, fmt.Sprintf("crash-%s-%s-%03d", d.name, how.name(), plays), time.Hour, d.values)
	require.NoError(t, err)
	defer func() { require.NoError(t, tenant.Uninstall(context.WithoutCancel(ctx))) }()
	s := &scenario{t: t, api: api, tenant: tenant, config: config}
	s.start(ctx)
	defer func() { s.now.Kill() }()
	return s.run(ctx, d, how)
}

func (s *scenario) run(ctx context.Context, d drama, how disturbance) outcome {
	replicas, _ := d.values["replicas"].(int)
	_, err := s.tenant.AwaitWhole(ctx, int32(replicas), 2*time.Minute)
	require.NoError(s.t, err)
	client, err := s.tenant.DataStoreClient(ctx)
	require.NoError(s.t, err)
	defer func() { _ = client.Close() }()
	require.NoError(s.t, harness.Write(ctx, client, "/registry", "good", 10))
	if d.name != backup.name && d.name != mended.name {
		s.backUp(ctx)
		require.NoError(s.t, harness.Write(ctx, client, "/registry", "bad", 5))
		require.NoError(s.t, harness.Write(ctx, client, "/later", "bad", 5))
	}
	if d.prepare != nil {
		d.prepare(ctx, s)
	}
	err = s.disturb(ctx, d, how)
	require.NoError(s.t, err, "writes: %v\nthe controller's log ends with:\n%s", journal.Writes(), s.now.LogTail(8192))
	if how.conflicts {
		require.Greater(s.t, s.api.Conflicts(), 3)
	}
	var o outcome
	o.objects = s.settled(ctx, ends[d.key()].objects)
	o.writes = journal.Writes()
	if d.rival != nil {
		require.Empty(s.t, d.rival.WorkedOn("BackupJob", s.tenant.Namespace, "b")+d.rival.WorkedOn("RestoreJob", s.tenant.Namespace, "r"), "the other driver")
	}
	o.keys, err = harness.ReadKeys(ctx, client)
	require.NoError(s.t, err)
	o.stored, err = s.tenant.S3.List(ctx, "example/"+s.tenant.Namespace+"/")
	require.NoError(s.t, err)
	for i := range o.stored {
		o.stored[i] = crash.Normalize(strings.ReplaceAll(o.stored[i], s.tenant.Namespace, "<namespace>"))
	}
	return o
}

func (s *scenario) backUp(ctx context.Context) {
	_, err := s.tenant.Backup(ctx, "b")
	require.NoError(s.t, err)
	require.NoError(s.t, awaitBackup(ctx, s))
}

// awaitBackup waits until the manifest of the Backup is written, too.
func awaitBackup(ctx context.Context, s *scenario) error {
	if _, err := s.tenant.AwaitBackup(ctx, "b", time.Minute); err != nil {
		return err
	}
	return s.tenant.AwaitProof(ctx, "b", backupsv1alpha1.ProofStored, time.Minute)
}

// disturb creates the job under test and waits for its end. Where the controller dies, another one takes over.
func (s *scenario) disturb(ctx context.Context, d drama, how disturbance) error {
	victim := s.now
	killed, ended := make(chan struct{}), make(chan error, 1)
	s.api.Lag(how.lag)
	if how.conflicts {
		s.api.Conflict()
	}
	if how.lag > 0 { // for watches that are opened from now on
		s.now.Kill()
		s.start(ctx)
	}
	journal.Arm(how.at, how.mode, func() { victim.Kill(); close(killed) })
	require.NoError(s.t, d.create(ctx, s))
	go func() { ended <- d.await(ctx, s) }()
	select {
	case <-killed:
		s.start(ctx)
		return <-ended
	case err := <-ended:
		if how.mode.Kills() && err == nil {
			s.replace(ctx, killed)
		}
		return err
	}
}

// replace starts another controller where one is killed after the job's end, while it cleans up.
func (s *scenario) replace(ctx context.Context, killed <-chan struct{}) {
	for !s.letGo(ctx) {
		select {
		case <-killed:
			s.start(ctx)
			return
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return
		}
	}
}

// letGo tells that no controller has anything left to do for the restore or the change.
func (s *scenario) letGo(ctx context.Context) bool {
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := s.tenant.Client.List(ctx, requests, client.InNamespace(s.tenant.Namespace)); err != nil {
		return false
	}
	for _, r := range requests.Items {
		if len(r.Finalizers) > 0 {
			return false
		}
	}
	job := &backupsv1alpha1.RestoreJob{}
	err := s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "r"}, job)
	return client.IgnoreNotFound(err) == nil && !controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer)
}

// settled waits until the controller lets the job go and nothing changes any more, and dumps it. On a busy machine what others still have to do may pause for
// seconds, so the end that is expected is waited for longer; where it is not known yet, any end.
func (s *scenario) settled(ctx context.Context, want []string) []string {
	var now []string
	steady := 0 // for so many looks, one a second
	require.Eventually(s.t, func() bool { return s.letGo(ctx) }, time.Minute, 100*time.Millisecond, "the job is not let go")
	require.Eventually(s.t, func() bool {
		before := now
		var err error
		if now, err = crash.Dump(ctx, s.tenant); err != nil || before == nil || crash.Difference(before, now) != "" {
			steady = 0
			return false
		}
		steady++
		return steady >= 10 || steady >= 3 && want == nil || want != nil && crash.Difference(want, now) == ""
	}, 2*time.Minute, time.Second, "the objects do not settle")
	return now
}

var backup = drama{
	name:   "backup",
	create: func(ctx context.Context, s *scenario) error { _, err := s.tenant.Backup(ctx, "b"); return err },
	await:  awaitBackup,
}

// mended is a backup of a cluster whose server certificate lacks the name that the operator's Job dials.
var mended = drama{
	name: "mended", create: backup.create, await: backup.await,
	prepare: func(ctx context.Context, s *scenario) { require.NoError(s.t, s.tenant.DropSnapshotHost(ctx)) },
}

func createRestore(ctx context.Context, s *scenario) error {
	_, err := s.tenant.Restore(ctx, "r", "b", nil)
	return err
}

var restore = drama{
	name:   "restore",
	create: createRestore,
	await: func(ctx context.Context, s *scenario) error {
		_, err := s.tenant.AwaitRestore(ctx, "r", 2*time.Minute)
		return err
	},
}

// abort deletes the RestoreJob while nothing else is deleted yet: the restore stops and leaves the cluster as it was.
var abort = drama{name: "abort", prepare: deleteAfter("PATCH helmreleases"), create: createRestore, await: awaitGone}

// deleted deletes the RestoreJob after the cluster's deletion: the restore runs to its end, and then lets the job go.
var deleted = drama{name: "deleted", prepare: deleteAfter("DELETE etcdclusters"), create: createRestore, await: awaitGone}

// rollback is a restore whose cluster never comes up: the operator gives up on its seed, and the state before the restore comes back.
var rollback = drama{
	name: "rollback",
	prepare: func(_ context.Context, s *scenario) {
		platform.Operator.Faults.Update(func(p *etcdoperator.Plan) { p.FailSeed, p.GiveUp = s.startsFromBackup, s.startsFromBackup })
		s.t.Cleanup(platform.Operator.Faults.Clear)
	},
	create: createRestore,
	await: func(ctx context.Context, s *scenario) error {
		job, err := s.tenant.AwaitRestore(ctx, "r", 3*time.Minute)
		if c := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady); c == nil || c.Reason != backupsv1alpha1.ReasonRolledBack {
			return fmt.Errorf("not rolled back: %w", err)
		}
		return nil
	},
}

// startsFromBackup tells that a cluster is made from what the job restores, and not from the safety copy, whose key begins with the job's name.
func (s *scenario) startsFromBackup(namespace, name string) bool {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if s.tenant.Client.Get(context.Background(), client.ObjectKey{Namespace: namespace, Name: name}, cluster) != nil || namespace != s.tenant.Namespace {
		return false
	}
	b := cluster.Spec.Bootstrap
	return b != nil && b.Restore != nil && !strings.Contains(b.Restore.Source.S3.Key, "/r-")
}

func deleteAfter(write string) func(context.Context, *scenario) {
	return func(ctx context.Context, s *scenario) {
		journal.On(write, func() {
			job := &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{Namespace: s.tenant.Namespace, Name: "r"}}
			if err := s.tenant.Client.Delete(ctx, job); err != nil {
				s.t.Errorf("delete the RestoreJob: %v", err)
			}
		})
	}
}

func awaitGone(ctx context.Context, s *scenario) error {
	job := &backupsv1alpha1.RestoreJob{}
	return wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		err := s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "r"}, job)
		return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
	})
}
