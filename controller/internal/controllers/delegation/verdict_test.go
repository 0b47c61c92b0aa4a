package delegation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

var prodKey = client.ObjectKey{Namespace: "child", Name: "prod"}

// verdictFixture is a fixture whose etcd is healthy and protected, and whose application is up and has no Backup or Plan of its own.
type verdictFixture struct {
	*fixture
	direct client.Client // is neither counted nor refused
	// requests counts the writes and the uncached reads.
	requests int
	// refusal is the error of each creation and patch.
	refusal error
}

func newVerdictFixture(t *testing.T) *verdictFixture {
	f := &verdictFixture{fixture: newFixture(t)}
	direct := f.Client.(client.WithWatch)
	f.direct = direct
	f.Verdicts = true
	f.Namespace = "system"
	f.Client = interceptor.NewClient(direct, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			return f.request(func() error { return c.Create(ctx, o) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, _ ...client.PatchOption) error {
			return f.request(func() error { return c.Patch(ctx, o, p) })
		},
	})
	f.Uncached = deps.Uncached{Reader: interceptor.NewClient(direct, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			f.requests++
			return c.Get(ctx, key, o)
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
			f.requests++
			return c.List(ctx, list, options...)
		},
	})}
	f.EachBackup = func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error {
		list := &backupsv1alpha1.BackupList{}
		err := f.Uncached.List(ctx, list, client.InNamespace(namespace))
		for i := range list.Items {
			visit(&list.Items[i])
		}
		return err
	}
	require.NoError(t, direct.Delete(t.Context(), builder.Backup("child", "mine").Build()))
	f.apply(`{apiVersion: protection.cozy-etcd.io/v1alpha1, kind: EtcdProtection, metadata: {namespace: parent, name: etcd},
		status: {health: Healthy, protection: Protected, newestBackup: {name: of-neighbor}, nextRun: {plan: neighbor-etcd,
		time: "2026-03-02T02:00:00Z"}}}`)
	f.setState("Ready")
	return f
}

func (f *verdictFixture) request(send func() error) error {
	f.requests++
	if f.refusal != nil {
		return f.refusal
	}
	return send()
}

func (f *verdictFixture) patch(o client.Object, namespace, name, patch string) {
	f.t.Helper()
	o.SetNamespace(namespace)
	o.SetName(name)
	require.NoError(f.t, f.direct.Patch(f.t.Context(), o, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func (f *verdictFixture) patchControlPlane(patch string) {
	f.patch(&kamajiv1alpha1.TenantControlPlane{}, "child", "kubernetes-prod", patch)
}

func (f *verdictFixture) setState(state string) {
	f.patchControlPlane(fmt.Sprintf(`{"status":{"kubernetesResources":{"version":{"version":"v1.34.0","status":%q}}}}`, state))
}

func (f *verdictFixture) setEtcd(status string) {
	f.patch(&protectionv1alpha1.EtcdProtection{}, "parent", "etcd", `{"status":`+status+`}`)
}

// snapshot takes a Backup of the parent's etcd an hour later. Without an edit, it has a complete state of the application.
func (f *verdictFixture) snapshot(name string, edits ...func(*backupsv1alpha1.Backup, *backupstrategy.ManifestControlPlane)) {
	f.now = f.now.Add(time.Hour)
	b := &backupsv1alpha1.Backup{}
	require.NoError(f.t, f.direct.Get(f.t.Context(), client.ObjectKey{Namespace: "parent", Name: "of-neighbor"}, b))
	b.ObjectMeta = metav1.ObjectMeta{Namespace: "parent", Name: name, UID: types.UID(name)}
	b.Spec.TakenAt = metav1.NewTime(f.now)
	listed := backupstrategy.ControlPlanesIn(b)
	for _, edit := range edits {
		edit(b, &listed[0])
	}
	b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = listed.Encode()
	require.NoError(f.t, f.direct.Create(f.t.Context(), b))
	f.applicationsOfBackup(b)
}

func asBase(b *backupsv1alpha1.Backup, _ *backupstrategy.ManifestControlPlane) {
	base := changelogstate.Base{LogID: "log", Revision: b.Spec.TakenAt.Unix(), Start: b.Spec.TakenAt.Time}
	b.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: base.Annotation()}
}

func ofPredecessor(_ *backupsv1alpha1.Backup, p *backupstrategy.ManifestControlPlane) {
	p.UID = "predecessor"
}

func (f *verdictFixture) reconcileProd() error {
	_, err := f.reconcileApplication(f.t.Context(), reconcile.Request{NamespacedName: prodKey})
	return err
}

// verdict reconciles the application, and requires that its KubernetesProtection has nothing of the neighbor.
func (f *verdictFixture) verdict() *protectionv1alpha1.KubernetesProtection {
	f.t.Helper()
	require.NoError(f.t, f.reconcileProd())
	p := &protectionv1alpha1.KubernetesProtection{}
	require.NoError(f.t, f.direct.Get(f.t.Context(), prodKey, p))
	raw, err := json.Marshal(p)
	require.NoError(f.t, err)
	require.NotContains(f.t, string(raw), "neighbor")
	return p
}

// summary returns the health, the protection and the reasons of the problems.
func (f *verdictFixture) summary() string {
	f.t.Helper()
	s := f.verdict().Status
	reasons := []string{}
	for _, p := range s.Attention {
		reasons = append(reasons, p.Reason)
	}
	require.Equal(f.t, len(reasons) == 0, s.Conditions[0].Status == metav1.ConditionTrue)
	return fmt.Sprint(s.Health, " ", s.Protection, " ", reasons)
}

// referenced returns the sources of the application's Backups, oldest first.
func (f *verdictFixture) referenced() (sources []types.UID) {
	list := &backupsv1alpha1.BackupList{}
	require.NoError(f.t, f.direct.List(f.t.Context(), list, client.InNamespace("child")))
	for i := range list.Items {
		sources = append(sources, sourceUID(&list.Items[i]))
	}
	return sources
}

func TestVerdictOfAnApplicationWithoutAPlan(t *testing.T) {
	const (
		good    = "Healthy Protected []"
		stopped = `{"metadata":{"annotations":{"cozy-etcd.io/asleep-for":"job","cozy-etcd.io/half-restored":"job"}}}`
	)
	restore := func(f *verdictFixture, uid, target, reason string) {
		f.apply(fmt.Sprintf(`{%s, kind: RestoreJob, metadata: {namespace: parent, name: r, uid: %s}, spec: {options: {controlPlaneUID: %s}}}`,
			group, uid, target))
		job := &f.delegates()[0]
		conditionsOf(job).Progressing(reason, "")
		require.NoError(t, f.Status().Update(t.Context(), job))
	}
	for name, c := range map[string]struct {
		change func(*verdictFixture)
		want   string
	}{
		"nothing is wrong": {func(*verdictFixture) {}, good},
		"sharing is withdrawn": {func(f *verdictFixture) {
			f.patch(&backupsv1alpha1.Plan{}, "parent", "p", `{"metadata":{"annotations":{"cozy-etcd.io/descendants.enabled":"false"}}}`)
		}, "Healthy NotRestorable [EtcdNotShared]"},
		"the owner's Plan is deleted": {func(f *verdictFixture) {
			require.NoError(t, f.Delete(t.Context(), &backupsv1alpha1.Plan{Namespace: "parent", Name: "p"}))
		}, "Healthy NotRestorable [EtcdNotShared]"},
		"the namespace inherits another etcd": {func(f *verdictFixture) {
			f.patch(&corev1.Namespace{}, "", "child", `{"metadata":{"labels":{"namespace.cozystack.io/etcd":"other"}}}`)
		}, "Healthy NotRestorable [EtcdNotShared]"},
		"it is down":           {func(f *verdictFixture) { f.setState("NotReady") }, "ControlPlaneDown Protected [ControlPlaneDown]"},
		"it is scaled to zero": {func(f *verdictFixture) { f.setState("Sleeping") }, "ScaledToZero Protected []"},
		"it is migrating":      {func(f *verdictFixture) { f.setState("Migrating") }, "Degraded Protected [Migrating]"},
		"it is half restored":  {func(f *verdictFixture) { f.patchControlPlane(stopped) }, "ControlPlaneDown Protected [ControlPlaneDown]"},
		"a restore has stopped it": {func(f *verdictFixture) {
			f.patchControlPlane(stopped)
			restore(f, "job", "prod", "Sleeping")
		}, "Restoring Protected [Restoring]"},
		"it starts after a restore": {func(f *verdictFixture) {
			f.setState("NotReady")
			restore(f, "job", "prod", "Waking")
		}, "Restoring Protected [Restoring]"},
		"it starts after a restore by the etcd's owner": {func(f *verdictFixture) {
			f.setState("NotReady")
			restore(f, "job", "null", "Waking")
		}, "Restoring Protected [Restoring]"},
		"it stays up during a restore by the etcd's owner": {func(f *verdictFixture) {
			restore(f, "job", "null", "Waking")
		}, good},
		"it is down, and its restore waits": {func(f *verdictFixture) {
			f.setState("NotReady")
			restore(f, "job", "prod", "WaitingForLock")
		}, "ControlPlaneDown Protected [ControlPlaneDown]"},
		"it is half restored, and a neighbor is being restored": {func(f *verdictFixture) {
			f.patchControlPlane(stopped)
			restore(f, "another", "neighbor", "Writing")
		}, "ControlPlaneDown Protected [ControlPlaneDown]"},
		"a neighbor has problems": {func(f *verdictFixture) {
			f.setEtcd(`{"health":"ControlPlaneDown","attention":[{"area":"Service","reason":"ControlPlaneDown","message":"neighbor"},
				{"area":"Service","reason":"RestoreFailed"},{"area":"Certificates","reason":"OldCATrusted"},
				{"area":"Backups","reason":"PlanNotReady","message":"Plan neighbor-etcd"}]}`)
		}, good},
		"the etcd is down": {func(f *verdictFixture) {
			f.setEtcd(`{"health":"Unavailable"}`)
			f.setState("NotReady")
		}, "Unavailable Protected [Unavailable ControlPlaneDown]"},
		"the etcd is unreachable": {func(f *verdictFixture) {
			f.setEtcd(`{"health":"Unknown","attention":[{"area":"Service","reason":"Unreachable","message":"neighbor"}]}`)
		}, "Unknown Protected [Unknown Unreachable]"},
		"the etcd started empty": {func(f *verdictFixture) {
			f.setEtcd(`{"attention":[{"area":"Backups","reason":"EarlierLineage","message":"Backup of-neighbor","warning":true}]}`)
		}, "Healthy Protected [EarlierLineage]"},
		"a certificate of the etcd is overdue": {func(f *verdictFixture) {
			f.setEtcd(`{"attention":[{"area":"Certificates","reason":"CertificateOverdue","message":"neighbor"}]}`)
		}, "Healthy Protected [CertificateOverdue]"},
		"the etcd is degraded and not restorable": {func(f *verdictFixture) {
			f.setEtcd(`{"health":"Degraded","protection":"NotRestorable"}`)
		}, "Degraded NotRestorable [Degraded NotRestorable]"},
		"only a Replace of the etcd would be refused": {func(f *verdictFixture) {
			f.setEtcd(`{"protection":"NotRestorable","attention":[{"area":"Backups","reason":"NotRestorable"}]}`)
		}, good},
		"the etcd has new verdicts": {
			func(f *verdictFixture) { f.setEtcd(`{"health":"New","protection":"New"}`) }, "Unknown Unknown [Unknown Unknown]",
		},
		"the etcd has no verdicts": {func(f *verdictFixture) { f.setEtcd(`null`) }, "Unknown Unknown [Unknown Unknown]"},
		"the etcd is overdue":      {func(f *verdictFixture) { f.setEtcd(`{"protection":"Overdue"}`) }, "Healthy Overdue [Overdue]"},
		"the store is unreadable": {func(f *verdictFixture) {
			f.setEtcd(`{"attention":[{"area":"Backups","reason":"StoreUnreadable","message":"neighbor","command":["why","backup/of-neighbor"]}]}`)
		}, "Healthy Protected [StoreUnreadable]"},
		"the newest snapshot has it half restored": {func(f *verdictFixture) {
			f.snapshot("half", func(_ *backupsv1alpha1.Backup, p *backupstrategy.ManifestControlPlane) { p.HalfRestored = true })
		}, "Healthy Overdue [Overdue]"},
		"the newest snapshot has no whole state of it": {func(f *verdictFixture) {
			f.snapshot("empty", func(_ *backupsv1alpha1.Backup, p *backupstrategy.ManifestControlPlane) { p.NotWhole = true })
		}, "Healthy Overdue [Overdue]"},
		"its only good snapshot is from before its first start": {func(f *verdictFixture) {
			f.snapshot("empty", func(_ *backupsv1alpha1.Backup, p *backupstrategy.ManifestControlPlane) { p.NotWhole = true })
			source := &backupsv1alpha1.Backup{}
			f.patch(source, "parent", "of-neighbor", `{"status":{"phase":"Failed"}}`)
			f.applicationsOfBackup(source)
		}, "Healthy NoBackup [NoBackup]"},
		"its only snapshot is damaged": {func(f *verdictFixture) {
			source := &backupsv1alpha1.Backup{}
			f.patch(source, "parent", "of-neighbor", `{"status":{"phase":"Failed"}}`)
			f.applicationsOfBackup(source)
		}, "Healthy NoBackup [NoBackup]"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newVerdictFixture(t)
			require.Equal(t, good, f.summary())
			c.change(f)
			require.Equal(t, c.want, f.summary())
		})
	}
}

func TestNewApplicationGetsTimeToStart(t *testing.T) {
	for _, state := range []string{"Provisioning", "NotReady"} {
		t.Run(state, func(t *testing.T) {
			f := newVerdictFixture(t)
			f.patchControlPlane(fmt.Sprintf(`{"status":{"kubernetesResources":{"version":{"version":null,"status":%q}}}}`, state))
			require.Equal(t, "Starting Protected [Starting]", f.summary())
			result, err := f.reconcileApplication(t.Context(), reconcile.Request{NamespacedName: prodKey})
			require.NoError(t, err)
			f.now = f.now.Add(result.RequeueAfter)
			require.Equal(t, "ControlPlaneDown Protected [ControlPlaneDown]", f.summary())
		})
	}
}

func TestSnapshotsOfAnEmptyEtcdDoNotReplaceTheEarlierAutomaticBackups(t *testing.T) {
	f := newVerdictFixture(t)
	f.verdict()
	for _, name := range []string{"first", "second", "third"} {
		f.snapshot(name, func(b *backupsv1alpha1.Backup, _ *backupstrategy.ManifestControlPlane) {
			b.Spec.DriverMetadata[backupsv1alpha1.MetadataLineage] = "reinstalled"
		})
		f.verdict()
	}
	require.Equal(t, []types.UID{"of-neighbor", "second", "third"}, f.referenced())
}

func TestAutomaticBackupFollowsTheNewestGoodSnapshot(t *testing.T) {
	f := newVerdictFixture(t)
	first := f.verdict().Status.NewestBackup.Name
	f.snapshot("second")
	require.True(t, f.now.Equal(f.verdict().Status.NewestBackup.TakenAt.Time))
	f.snapshot("safety", func(b *backupsv1alpha1.Backup, _ *backupstrategy.ManifestControlPlane) {
		b.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] = "restore"
	})
	require.Equal(t, "Healthy Protected []", f.summary())
	require.Equal(t, []types.UID{"of-neighbor", "second"}, f.referenced())

	t.Log("an old one remains while a restore names it")
	job := &backupsv1alpha1.RestoreJob{Namespace: "child", Name: "r"}
	job.Spec.BackupRef.Name = first
	require.NoError(t, f.Create(t.Context(), job))
	f.snapshot("third")
	f.verdict()
	require.Equal(t, []types.UID{"of-neighbor", "second", "third"}, f.referenced())
	require.NoError(t, f.Delete(t.Context(), job))
	f.verdict()
	require.Equal(t, []types.UID{"second", "third"}, f.referenced())

	t.Log("one that a job or an earlier release created is not replaced")
	f.patch(&backupsv1alpha1.Backup{}, "child", f.verdict().Status.NewestBackup.Name, `{"metadata":{"labels":{"cozy-etcd.io/automatic":null}}}`)
	for _, name := range []string{"fourth", "fifth", "sixth"} {
		f.snapshot(name)
		f.verdict()
	}
	require.Equal(t, []types.UID{"third", "fifth", "sixth"}, f.referenced())
}

func TestAutomaticBackupNeedsNoVerdicts(t *testing.T) {
	f := newVerdictFixture(t)
	f.Verdicts = false
	require.NoError(t, f.reconcileProd())
	require.Equal(t, []types.UID{"of-neighbor"}, f.referenced())
	require.True(t, apierrors.IsNotFound(f.Get(t.Context(), prodKey, &protectionv1alpha1.KubernetesProtection{})))
}

func TestChangeLogCoversAnApplicationFromItsFirstBase(t *testing.T) {
	f := newVerdictFixture(t)
	require.Equal(t, backupsv1alpha1.ReasonChangeLogOff, f.verdict().Status.ChangeLog.Reason)

	f.setEtcd(`{"changeLog":{"plan":"neighbor-etcd","reason":"ChangeLogCurrent","message":"neighbor",
		"windows":[{"start":"2026-01-01T00:00:00Z"}]}}`)
	f.snapshot("before", asBase, ofPredecessor)
	f.snapshot("no-base")
	require.Equal(t, "Healthy ChangeLogBehind [ChangeLogBehind]", f.summary())
	require.Equal(t, backupsv1alpha1.ReasonWaitingForBase, f.verdict().Status.ChangeLog.Reason)
	require.Empty(t, f.verdict().Status.ChangeLog.Windows)

	f.snapshot("base", asBase)
	require.Equal(t, "Healthy Protected []", f.summary())
	log := f.verdict().Status.ChangeLog
	require.Equal(t, backupsv1alpha1.ReasonChangeLogCurrent, log.Reason)
	require.Len(t, log.Windows, 1)
	require.True(t, f.now.Equal(log.Windows[0].Start.Time))

	f.setEtcd(`{"protection":"ChangeLogBehind","changeLog":{"reason":"ChangeLogLagging","behind":true}}`)
	require.Equal(t, "Healthy ChangeLogBehind [ChangeLogBehind]", f.summary())
	f.setEtcd(`{"protection":"Protected","changeLog":{"reason":"ChangeLogOff","behind":false}}`)
	require.Equal(t, backupsv1alpha1.ReasonChangeLogOff, f.verdict().Status.ChangeLog.Reason)
}

func TestMigrationEndsTheBackupsOfThePreviousDataStore(t *testing.T) {
	f := newVerdictFixture(t)
	require.Equal(t, "Healthy Protected []", f.summary())
	f.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: own},
		spec: {driver: etcd, endpoints: ["etcd.child.svc:2379"]}}`,
		`{`+group+`, kind: Plan, metadata: {namespace: child, name: p}, spec: {`+ofEtcd+`, backupClassName: owner}}`,
		`{apiVersion: protection.cozy-etcd.io/v1alpha1, kind: EtcdProtection, metadata: {namespace: child, name: etcd},
		status: {health: Healthy, protection: Protected}}`)
	f.snapshot("during", asBase, func(b *backupsv1alpha1.Backup, _ *backupstrategy.ManifestControlPlane) { b.Namespace = "child" })
	f.patchControlPlane(`{"status":{"storage":{"dataStoreName":"own"}}}`)
	require.Equal(t, "Healthy NoBackup [NoBackup]", f.summary())
	require.Empty(t, f.verdict().Status.ChangeLog.Windows)
	require.Equal(t, []types.UID{""}, f.referenced(), "only the etcd's own Backup remains")

	f.snapshot("later", func(b *backupsv1alpha1.Backup, p *backupstrategy.ManifestControlPlane) {
		b.Namespace = "child"
		p.DataStore = "own"
	})
	require.Equal(t, "Healthy Protected []", f.summary())
}

func TestSnapshotFromDuringAMigrationIsNotRestored(t *testing.T) {
	f := newFixture(t)
	source := &backupsv1alpha1.Backup{Namespace: "parent", Name: "of-neighbor"}
	patch := fmt.Sprintf(`{"spec":{"driverMetadata":{%q:%q}}}`, backupsv1alpha1.MetadataControlPlanes,
		`[{"namespace":"child","name":"kubernetes-prod","uid":"prod","dataStore":"previous"}]`)
	require.NoError(t, f.Patch(t.Context(), source, client.RawPatch(types.MergePatchType, []byte(patch))))
	require.Equal(t, backupsv1alpha1.RestoreJobFailed, f.restore("r", `{}`).Status.Phase)
	require.Empty(t, f.delegates())
}

func TestIdleApplicationCausesNoRequest(t *testing.T) {
	f := newVerdictFixture(t)
	f.snapshot("base", func(b *backupsv1alpha1.Backup, _ *backupstrategy.ManifestControlPlane) {
		closed := changelogstate.Base{LogID: "log", Start: f.now, End: f.now.Add(1500 * time.Millisecond), Cause: "Disabled"}
		b.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: closed.Annotation()}
	})
	require.Len(t, f.verdict().Status.ChangeLog.Windows, 1)
	f.requests = 0
	f.now = f.now.Add(time.Hour)
	f.verdict()
	require.Zero(t, f.requests)
}

func TestVerdictEndsWithItsControlPlane(t *testing.T) {
	f := newVerdictFixture(t)
	require.EqualValues(t, "prod", f.verdict().OwnerReferences[0].UID)
	controlPlane := &kamajiv1alpha1.TenantControlPlane{Namespace: "child", Name: "kubernetes-prod"}
	require.NoError(t, f.Delete(t.Context(), controlPlane))
	require.NoError(t, f.reconcileProd())
	require.True(t, apierrors.IsNotFound(f.Get(t.Context(), prodKey, &protectionv1alpha1.KubernetesProtection{})))
	require.Empty(t, f.tracker.applications)
	require.Empty(t, f.tracker.indexes)

	f.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, metadata: {namespace: child, name: kubernetes-prod, uid: new},
		status: {storage: {dataStoreName: parent}}}`)
	require.Equal(t, "Starting NoBackup [Starting NoBackup]", f.summary())
}

func TestVerdictThatIsNotStoredIsOutdated(t *testing.T) {
	f := newVerdictFixture(t)
	own := []string{string(f.verdict().UID)}
	outdated := func(etcds ...string) []string {
		uids, err := f.OutdatedVerdicts(t.Context(), etcds)
		require.NoError(t, err)
		return uids
	}
	require.Empty(t, outdated("unrelated"))
	require.Equal(t, own, outdated("parent"))

	f.setState("NotReady")
	f.tracker.markChanged(prodKey, f.now)
	require.Empty(t, outdated())
	f.now = f.now.Add(2 * maxVerdictDelay)
	require.Equal(t, own, outdated(), "its reconcile is overdue")

	f.refusal = errors.New("denied by a policy")
	require.Error(t, f.reconcileProd())
	require.Equal(t, own, outdated(), "its reconcile has failed")
	f.refusal = nil
	f.verdict()
	require.Empty(t, outdated())
}

func TestAMisplacedBaseGivesAnApplicationNoWindow(t *testing.T) {
	f := newVerdictFixture(t)
	f.snapshot("base", asBase, func(b *backupsv1alpha1.Backup, _ *backupstrategy.ManifestControlPlane) {
		b.Status.Conditions = []metav1.Condition{{
			Type:               backupsv1alpha1.ConditionStored,
			Status:             metav1.ConditionUnknown,
			Reason:             backupsv1alpha1.ReasonDestinationMismatch,
			LastTransitionTime: metav1.NewTime(f.now),
		}}
	})
	require.Empty(t, f.verdict().Status.ChangeLog.Windows)
}

func TestVerdictOfAnApplicationThatCozystackRestores(t *testing.T) {
	f := newVerdictFixture(t)
	require.Equal(t, "Healthy Protected []", f.summary())

	plane := &kamajiv1alpha1.TenantControlPlane{}
	require.NoError(t, f.direct.Get(t.Context(), client.ObjectKey{Namespace: "child", Name: "kubernetes-prod"}, plane))
	owner := builder.RestoredByCozystack(plane, false)
	backup, job := builder.CozystackRestoreJob("child", "prod", "{}")
	running := job.Status
	require.NoError(t, f.direct.Update(t.Context(), plane))
	for _, o := range []client.Object{owner, backup, job} {
		require.NoError(t, f.direct.Create(t.Context(), o))
	}
	job.Status = running
	require.NoError(t, f.direct.Status().Update(t.Context(), job))
	f.setState("Sleeping")
	require.Equal(t, "Restoring Protected [Restoring]", f.summary())

	require.NoError(t, f.direct.Delete(t.Context(), job))
	f.snapshot("half", func(_ *backupsv1alpha1.Backup, p *backupstrategy.ManifestControlPlane) { p.HalfRestored = true })
	require.Equal(t, "ControlPlaneDown Overdue [ControlPlaneDown Overdue]", f.summary())
	attention := f.verdict().Status.Attention
	require.Contains(t, attention[0].Message, "Repeat that restore")
	require.Empty(t, attention[1].Command, "another Backup would be half restored too")

	owner.SetAnnotations(nil)
	require.NoError(t, f.direct.Update(t.Context(), owner))
	f.setState("Ready")
	f.snapshot("complete")
	require.Equal(t, "Healthy Protected []", f.summary())
}
