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
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// session is one run of a scenario in its own namespace: etcd is filled, backed up and damaged, and the job under test is disturbed.
type session struct {
	t            *testing.T
	journal      *crash.Journal
	api          *crash.API
	tenant       *harness.Tenant
	config       string // kubeconfig through the proxy
	flags        []string
	controller   *harness.Controller
	confirmation string // spec.confirm of a request that deletes the cluster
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
	// lag delays the caches, and conflicts rejects every other status write, for the whole job.
	lag       time.Duration
	conflicts bool
}

func (d disturbance) String() string {
	switch {
	case d.lag > 0:
		return "lag"
	case d.conflicts:
		return "conflicts"
	}
	return fmt.Sprint(d.mode, " ", d.at)
}

// scenario describes a job under test: how to start it and how to wait for its end.
type scenario struct {
	name string
	// builtinDriver, if set, is Cozystack's built-in driver, which runs throughout and must not touch the jobs.
	builtinDriver *harness.Rival
	// stale makes CRASH_REPLAY also run it with stale caches, and with a conflict at every other status write.
	stale bool
	// values of the tenant's release; nil means one member.
	values map[string]any
	// flags are added to those of the controller.
	flags []string
	// adminRole makes the keys below /registry/ those of a whole control plane, from the first Backup on.
	adminRole bool
	// prepare, if set, runs before the job is created.
	prepare func(ctx context.Context, s *session)
	create  func(ctx context.Context, s *session) error
	await   func(ctx context.Context, s *session) error
}

func (s *session) start(ctx context.Context) {
	c, err := s.tenant.StartController(ctx, append([]string{"--kubeconfig=" + s.config}, s.flags...)...)
	require.NoError(s.t, err)
	s.controller = c
}

// run runs a scenario once. If the wanted objects are known, it does not wait longer than it takes to reach them.
func (p *platform) run(t *testing.T, d scenario, how disturbance, want []string) outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	p.runs++
	p.journal.Arm(crash.Point{}, "", nil)
	api, err := crash.NewAPI(p.Config, p.Token, p.journal)
	require.NoError(t, err)
	defer api.Close()
	config, err := p.KubeconfigVia(api.URL)
	require.NoError(t, err)
	if d.values == nil {
		d.values = harness.Quick(1)
	}
	tenant, err := p.InstallTenant(ctx, fmt.Sprintf("crash-%s-%03d", d.name, p.runs), time.Hour, d.values)
	require.NoError(t, err)
	defer p.journal.Finish(tenant.Namespace)
	defer func() { require.NoError(t, tenant.Uninstall(context.WithoutCancel(ctx))) }()
	s := &session{t: t, journal: p.journal, api: api, tenant: tenant, config: config, flags: d.flags}
	s.start(ctx)
	defer func() { s.controller.Kill() }()
	return s.run(ctx, d, how, want)
}

func (s *session) run(ctx context.Context, d scenario, how disturbance, want []string) outcome {
	replicas, _ := d.values["replicas"].(int)
	_, err := s.tenant.AwaitWhole(ctx, int32(replicas), 2*time.Minute)
	require.NoError(s.t, err)
	client, err := s.tenant.DataStoreClient(ctx)
	require.NoError(s.t, err)
	defer func() { _ = client.Close() }()
	require.NoError(s.t, harness.Write(ctx, client, "/registry", "good", 10))
	if d.adminRole {
		require.NoError(s.t, harness.WriteAdminRole(ctx, client, "/registry"))
	}
	if d.name != backup.name && d.name != certificateRepair.name {
		s.backUp(ctx)
		require.NoError(s.t, harness.Write(ctx, client, "/registry", "bad", 5))
		require.NoError(s.t, harness.Write(ctx, client, "/later", "bad", 5))
	}
	if d.prepare != nil {
		d.prepare(ctx, s)
	}
	first := s.controller
	err = s.disturb(ctx, d, how)
	if err != nil { // the cause comes last, where a truncated log still has it
		s.t.Fatalf("the controller's log ends with:\n%s\nwrites: %v\n%v", s.controller.LogTail(8192), s.journal.Writes(), err)
	}
	if how.conflicts {
		require.Greater(s.t, s.api.Conflicts(), 3)
	}
	var o outcome
	o.objects = s.settled(ctx, want)
	if how.mode.Kills() && s.controller == first && s.journal.Disturbed() { // killed at a report that follows the job
		<-first.Done()
		s.start(ctx)
		o.objects = s.settled(ctx, want)
	}
	o.writes = s.journal.Writes()
	if d.builtinDriver != nil {
		require.Empty(s.t, d.builtinDriver.WorkedOn("BackupJob", s.tenant.Namespace, "b")+
			d.builtinDriver.WorkedOn("RestoreJob", s.tenant.Namespace, "r"), "the built-in driver touched the job")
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

func (s *session) backUp(ctx context.Context) {
	_, err := s.tenant.Backup(ctx, "b")
	require.NoError(s.t, err)
	require.NoError(s.t, awaitBackup(ctx, s))
}

// awaitBackup also waits until the Backup's manifest is written.
func awaitBackup(ctx context.Context, s *session) error {
	if _, err := s.tenant.AwaitBackup(ctx, "b", time.Minute); err != nil {
		return err
	}
	return s.tenant.AwaitProof(ctx, "b", backupsv1alpha1.VerificationStored, time.Minute)
}

// disturb creates the job under test and waits for its end. If the controller is killed, it starts another.
func (s *session) disturb(ctx context.Context, d scenario, how disturbance) error {
	victim := s.controller
	killed := make(chan struct{})
	ended := make(chan error, 1)
	s.api.Lag(how.lag)
	if how.conflicts {
		s.api.Conflict()
	}
	if how.lag > 0 { // the lag applies only to new watches
		s.controller.Kill()
		s.start(ctx)
	}
	s.journal.Arm(how.at, how.mode, func() { victim.Kill(); close(killed) })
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

// replace starts another controller if the current one is killed while it cleans up after the job.
func (s *session) replace(ctx context.Context, killed <-chan struct{}) {
	for !s.finalized(ctx) {
		select {
		case <-killed:
			s.start(ctx)
			return
		case <-time.After(harness.Poll):
		case <-ctx.Done():
			return
		}
	}
}

// finalized reports whether the controller has removed its finalizers from the RestoreJob, its delegate and the requests.
func (s *session) finalized(ctx context.Context) bool {
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := s.tenant.Client.List(ctx, requests, client.InNamespace(s.tenant.Namespace)); err != nil {
		return false
	}
	for _, r := range requests.Items {
		if len(r.Finalizers) > 0 {
			return false
		}
	}
	for _, name := range []string{"r", backupsv1alpha1.DelegateName(s.tenant.Namespace + "/r")} {
		job := &backupsv1alpha1.RestoreJob{}
		err := s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: name}, job)
		if client.IgnoreNotFound(err) != nil || controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer) {
			return false
		}
		if controllerutil.ContainsFinalizer(job, backupsv1alpha1.ResultFinalizer) {
			return false
		}
	}
	return true
}

// settled waits until the job is finalized and the objects stop changing, and returns their dump. On a busy machine other controllers may
// pause for seconds, so it waits longer if the dump differs from want.
func (s *session) settled(ctx context.Context, want []string) []string {
	var now []string
	steady := 0 // consecutive polls without a change, one per second
	require.Eventually(s.t, func() bool { return s.finalized(ctx) }, time.Minute, harness.Poll,
		"the job's finalizer was not removed")
	require.Eventually(s.t, func() bool {
		before := now
		var err error
		if now, err = crash.Dump(ctx, s.tenant); err != nil || before == nil || crash.Difference(before, now) != "" {
			steady = 0
			return false
		}
		steady++
		if want == nil {
			return steady >= 3
		}
		return steady >= 10 || crash.Difference(want, now) == ""
	}, 2*time.Minute, time.Second, "the objects did not settle")
	return now
}

var backup = scenario{
	name:   "backup",
	create: func(ctx context.Context, s *session) error { _, err := s.tenant.Backup(ctx, "b"); return err },
	await:  awaitBackup,
}

// certificateRepair is a backup of a cluster whose server certificate lacks the name that the operator's Job dials.
var certificateRepair = scenario{
	name: "repair", create: backup.create, await: backup.await,
	prepare: func(ctx context.Context, s *session) { require.NoError(s.t, s.tenant.DropSnapshotHost(ctx)) },
}

func createRestore(ctx context.Context, s *session) error {
	_, err := s.tenant.Restore(ctx, "r", "b", nil)
	return err
}

var restore = scenario{
	name: "restore", stale: true,
	create: createRestore,
	await: func(ctx context.Context, s *session) error {
		_, err := s.tenant.AwaitRestore(ctx, "r", 2*time.Minute)
		return err
	},
}

// abort deletes the RestoreJob before anything else is deleted: the restore stops and leaves the cluster unchanged.
var abort = scenario{name: "abort", stale: true, prepare: deleteAfter("PATCH helmreleases"), create: createRestore, await: awaitGone}

// deleted deletes the RestoreJob after the cluster's deletion: the restore completes and then removes its finalizer.
var deleted = scenario{name: "deleted", stale: true, prepare: deleteAfter("DELETE etcdclusters"), create: createRestore, await: awaitGone}

// rollback is a restore whose cluster never starts: the operator gives up on its seed, and the previous state is restored.
var rollback = scenario{
	name: "rollback", stale: true,
	prepare: func(_ context.Context, s *session) {
		stage.Inject(s.t, s.tenant, etcdoperator.Plan{FailSeed: s.startsFromBackup, GiveUp: s.startsFromBackup})
	},
	// Without the example's option keepOldVolumes, the restore also deletes the members' Pods.
	create: func(ctx context.Context, s *session) error {
		_, err := s.tenant.Restore(ctx, "r", "b", map[string]any{})
		return err
	},
	await: func(ctx context.Context, s *session) error {
		job, err := s.tenant.AwaitRestore(ctx, "r", 3*time.Minute)
		c := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
		if c == nil || c.Reason != backupsv1alpha1.ReasonRolledBack {
			return fmt.Errorf("not rolled back: %w", err)
		}
		return nil
	},
}

// startsFromBackup reports whether a cluster starts from the Backup, not from the safety snapshot, whose key begins with the job's name.
func (s *session) startsFromBackup(_, _ string) bool {
	cluster, err := s.tenant.Cluster(context.Background())
	b := cluster.Spec.Bootstrap
	restores := err == nil && b != nil && b.Restore != nil
	if restores && b.Restore.Source.PVC != nil {
		return !strings.HasSuffix(b.Restore.Source.PVC.ClaimName, "-rollback")
	}
	return restores && !strings.Contains(b.Restore.Source.S3.Key, "/r-")
}

func deleteAfter(write string) func(context.Context, *session) {
	return func(ctx context.Context, s *session) {
		s.journal.On(write, func() {
			job := &backupsv1alpha1.RestoreJob{Namespace: s.tenant.Namespace, Name: "r"}
			if err := s.tenant.Client.Delete(ctx, job); err != nil {
				s.t.Errorf("delete the RestoreJob: %v", err)
			}
		})
	}
}

func awaitGone(ctx context.Context, s *session) error {
	job := &backupsv1alpha1.RestoreJob{}
	return wait.PollUntilContextTimeout(ctx, harness.Poll, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		err := s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "r"}, job)
		return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
	})
}
