package restorejob

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/marks"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

const waitsForCozystack = backupsv1alpha1.ReasonWaitingForCozystackRestore

func markCases() []decideCase {
	const other = "Cozystack's RestoreJob is restoring the control plane"
	withMarks := func(s state.Observed, m state.Marks) state.Observed {
		return with(s, func(s *state.Observed) { s.Marks = m })
	}
	contended := state.Marks{OtherRestore: other}
	unmarked := state.Marks{Unmarked: []string{"a"}}
	waiting := with(withMarks(validRequest(), contended), func(s *state.Observed) { s.Lock.Mine = false })
	return []decideCase{
		{
			name:     "Cozystack's job started just before the mark",
			observed: withMarks(started(), state.Marks{Marked: []string{"a"}, OtherRestore: other}),
			rule:     "Unmark", verb: statemachine.Do, action: "Unmark",
		},
		{observed: withMarks(started(), contended), rule: "YieldLock", verb: statemachine.Do, action: "Unlock"},
		{observed: waiting, rule: "AwaitCozystackRestore", verb: statemachine.Wait, reason: waitsForCozystack},
		{
			name:     "Cozystack's job never ends",
			observed: with(waiting, func(s *state.Observed) { s.Job.CreatedAt = now.Add(-25 * time.Hour) }),
			rule:     "QueueLimit", verb: statemachine.Fail,
		},
		{observed: withMarks(started(), unmarked), rule: "Mark", verb: statemachine.Do, action: "Mark"},
		{
			name:     "the mark of a Replace is lost",
			observed: withMarks(captured(), unmarked),
			rule:     "AbortConcurrent", verb: statemachine.Persist, action: "RecordOutcome",
			reason: backupsv1alpha1.ReasonConcurrentRestore,
		},
		{
			name:     "Cozystack's job started despite the mark",
			observed: withMarks(readyToWrite(), contended),
			rule:     "AbortConcurrent", verb: statemachine.Persist, action: "RecordOutcome",
		},
	}
}

// application is an incident in the control plane of the Kubernetes application prod, which is at zero replicas. The
// test acts as Cozystack's driver.
type application struct {
	*incident
	tcp *kamajiv1alpha1.TenantControlPlane
}

func newApplication(t *testing.T) *application {
	t.Helper()
	in := newIncident(t)
	require.NoError(t, in.admin.Delete(t.Context(), in.controlPlane(in.controlPlaneNS)))
	a := &application{incident: in}
	in.createControlPlane(in.controlPlaneNS, "kubernetes-prod", 0, func(p *kamajiv1alpha1.TenantControlPlane) {
		p.Spec.DataStore = in.ns
		p.Spec.ControlPlane.Deployment.Replicas = new(int32(0))
		p.Status.Storage.DataStoreName = in.ns
		p.Status.Storage.Setup.Schema = "a_kube"
		a.tcp = p
	})
	a.patch(a.deployment(), `{"spec":{"replicas":0}}`)
	a.createBackup("of-prod", "Kubernetes", "prod")
	return a
}

func (a *application) deployment() client.Object {
	return &metav1.PartialObjectMetadata{APIVersion: "apps/v1", Kind: "Deployment", Namespace: a.controlPlaneNS, Name: a.tcp.Name}
}

func (a *application) patch(o client.Object, patch string) {
	a.t.Helper()
	require.NoError(a.t, a.admin.Patch(a.t.Context(), o, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func (a *application) createBackup(name, strategyKind, applicationName string) {
	backup := builder.Backup(a.controlPlaneNS, name).Of("Kubernetes", applicationName).WithStrategy("s").Build()
	backup.Spec.StrategyRef.Kind = strategyKind
	require.NoError(a.t, a.admin.Create(a.t.Context(), backup))
}

func (a *application) jobFor(backup string) *backupsv1alpha1.RestoreJob {
	job := &backupsv1alpha1.RestoreJob{Namespace: a.controlPlaneNS, GenerateName: "other-"}
	job.Spec.BackupRef.Name = backup
	return job
}

func (a *application) setPhase(job *backupsv1alpha1.RestoreJob, phase string, options ...client.SubResourcePatchOption) error {
	patch := fmt.Appendf(nil, `{"status":{"startedAt":"2026-03-01T12:00:00Z","phase":%q}}`, phase)
	return a.admin.Status().Patch(a.t.Context(), job.DeepCopy(), client.RawPatch(types.MergePatchType, patch), options...)
}

func (a *application) startOther(backup string) *backupsv1alpha1.RestoreJob {
	a.t.Helper()
	job := a.jobFor(backup)
	require.NoError(a.t, a.admin.Create(a.t.Context(), job))
	require.NoError(a.t, a.setPhase(job, "Running"))
	return job
}

func (a *application) tryOther(backup string) error {
	return a.admin.Create(a.t.Context(), a.jobFor(backup), client.DryRunAll)
}

func (a *application) createJob(name, options string) {
	job := newJob(name)
	job.Spec.Options = &runtime.RawExtension{Raw: []byte("{" + options + "}")}
	a.create(job)
}

func (a *application) liveOptions() string {
	return fmt.Sprintf(`"controlPlane":%q,%s`, kamaji.QualifiedName(a.tcp), noSafety)
}

func (a *application) holders() []marks.Holder {
	namespace := &corev1.Namespace{}
	require.NoError(a.t, a.admin.Get(a.t.Context(), client.ObjectKey{Name: a.controlPlaneNS}, namespace))
	return marks.HoldersOf(namespace)
}

func (a *application) removeMark() {
	a.t.Helper()
	holders := a.holders()
	require.Len(a.t, holders, 1)
	require.NoError(a.t, marks.Remove(a.t.Context(), a.admin, holders[0], a.controlPlaneNS))
}

func (a *application) runUntilCaptured(name string) *backupsv1alpha1.RestoreJob {
	return a.run(name, func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Captured") != "" || Finished(j) })
}

func (a *application) requireWaits(name, naming string) {
	a.t.Helper()
	job := a.run(name, func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Ready") == "False/"+waitsForCozystack || condition(j, "Captured") != "" || Finished(j)
	})
	require.Equal(a.t, "False/"+waitsForCozystack, condition(job, "Ready"), job.Status.Message)
	require.Contains(a.t, job.Status.Message, naming)
	require.Empty(a.t, a.holder())
	require.Empty(a.t, a.holders())
	claims, err := lock.RestoreClaims(a.t.Context(), a.admin, a.ns, "etcd")
	require.NoError(a.t, err)
	require.Empty(a.t, claims, "repairs, backups and other restores go first")
}

func TestRestoresWaitForCozystacksRestoreWithoutHoldingAnything(t *testing.T) {
	t.Parallel()
	a := newApplication(t)
	other := a.startOther("of-prod")
	for _, job := range [][2]string{{"a", a.liveOptions()}, {"b", a.liveOptions()}, {"replace", `"method":"Replace"`}} {
		a.createJob(job[0], job[1])
		a.requireWaits(job[0], other.Name)
	}
	a.createJob("dry", a.liveOptions()+`,"dryRun":true`)
	require.Equal(t, phaseSucceeded, a.finish("dry").Status.Phase)

	// The job is deleted, and its Pod writes on.
	pod := &corev1.Pod{Namespace: a.controlPlaneNS, Name: "writer"}
	pod.Labels = map[string]string{"kubernetes.strategy.backups.cozystack.io/mode": "restore"}
	pod.Spec.Containers = []corev1.Container{{Name: "c", Image: "x"}}
	pod.Spec.Volumes = []corev1.Volume{{Name: "v", Secret: &corev1.SecretVolumeSource{SecretName: "kubernetes-prod-datastore-certificate"}}}
	require.NoError(t, a.admin.Create(t.Context(), pod))
	require.NoError(t, a.admin.Delete(t.Context(), other))
	a.requireWaits("a", `Pod "writer"`)
	require.NoError(t, a.admin.Delete(t.Context(), pod))

	job := a.run("b", func(*backupsv1alpha1.RestoreJob) bool { return true })
	require.Contains(t, job.Status.Message, `RestoreJob "a" of the same application is first`)
	job = a.finish("a")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, 300, a.keys.count(t, "good"))
	require.Empty(t, a.holders())
}

func TestARestoreYieldsToAJobOfCozystacksThatStartsJustBeforeItsMark(t *testing.T) {
	t.Parallel()
	a := newApplication(t)
	var other *backupsv1alpha1.RestoreJob
	a.failWrite = func(verb string, _ client.Object) error {
		if verb == "patch Namespace" && other == nil {
			other = a.startOther("of-prod")
		}
		return nil
	}
	a.createJob("r", a.liveOptions())
	a.requireWaits("r", "other-")

	require.NoError(t, a.setPhase(other, "Succeeded"))
	require.Equal(t, phaseSucceeded, a.finish("r").Status.Phase)
}

func TestCozystacksRestoreOfAMarkedControlPlaneIsRefused(t *testing.T) {
	t.Parallel()
	a := newApplication(t)
	a.createBackup("of-neighbor", "Kubernetes", "pro")
	a.createBackup("ours", "Etcd", "prod")
	a.createBackup("velero", "Velero", "prod")
	a.startOther("of-neighbor")
	pending := a.jobFor("of-prod")
	require.NoError(t, a.admin.Create(t.Context(), pending))

	a.createJob("r", a.liveOptions())
	job := a.runUntilCaptured("r")
	require.Len(t, a.holders(), 1)
	a.await(func() bool { return a.tryOther("of-prod") != nil })
	command := fmt.Sprintf("kubectl annotate namespace %s restoring.cozy-etcd.io/%s-", a.controlPlaneNS, job.UID)
	require.ErrorContains(t, a.tryOther("of-prod"), command)
	require.ErrorContains(t, a.setPhase(pending, "Running", client.DryRunAll), "RestoreJob "+a.ns+"/r ")
	require.NoError(t, a.setPhase(pending, "Failed", client.DryRunAll))
	for _, backup := range []string{"of-neighbor", "ours", "velero"} {
		require.NoError(t, a.tryOther(backup), backup)
	}

	a.forceDelete("r")
	a.await(func() bool { return a.tryOther("of-prod") == nil })
}

func TestARestoreThatHasLostItsMarkWritesNothingMore(t *testing.T) {
	t.Parallel()
	a := newApplication(t)
	a.createJob("early", a.liveOptions())
	a.runUntilCaptured("early")
	a.removeMark()
	job := a.finish("early")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonConcurrentRestore, condition(job, "Ready"), job.Status.Message)
	require.Zero(t, a.keys.count(t, "good"))

	// The controller stops during the write, and returns after an administrator has removed the mark.
	var transactions atomic.Int64
	a.beforeTx = func(string) error {
		if transactions.Add(1) > 1 {
			return errors.New("etcdserver: too many requests")
		}
		return nil
	}
	a.createJob("late", a.liveOptions())
	a.run("late", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "too many") })
	a.kill("late")
	a.await(func() bool { return !a.keySync.Progress(a.job("late").UID).Loaded })
	written := a.keys.count(t, "good")
	a.beforeTx = func(string) error { return nil }
	a.removeMark()
	job = a.finish("late")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonWriteUnfinished, condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "mark was removed")
	require.Equal(t, written, a.keys.count(t, "good"))
}

func TestTheRestoreOfAQuorumRecoveryDoesNotWaitForCozystack(t *testing.T) {
	t.Parallel()
	a := newApplication(t)
	a.startOther("of-prod")
	job := newJob("repair")
	job.Annotations = map[string]string{backupsv1alpha1.AnnotationGeneratedJob: job.Name}
	a.create(job)
	require.Equal(t, "True/Captured", condition(a.runUntilCaptured("repair"), "Captured"))
}

func TestAWholeRestoreSaysHowToStartAClusterThatCozystackLeftStopped(t *testing.T) {
	t.Parallel()
	a := newApplication(t)
	kind := schema.GroupVersionKind{Group: "controlplane.cluster.x-k8s.io", Version: "v1alpha1", Kind: "KamajiControlPlane"}
	owner := apis.Unstructured(kind)
	owner.SetNamespace(a.controlPlaneNS)
	owner.SetName(a.tcp.Name)
	owner.SetAnnotations(map[string]string{kamaji.AnnotationCozystackReplicasBefore: "2"})
	require.NoError(t, a.admin.Create(t.Context(), owner))
	a.tcp.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, kind)}
	require.NoError(t, a.admin.Update(t.Context(), a.tcp))

	a.createJob("r", a.liveOptions())
	job := a.finish("r")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Regexp(t, `kubernetes-prod stays stopped.* patch kamajicontrolplane kubernetes-prod .*"replicas":2`, job.Status.Message)
}

// Cozystack's next restore lifts only its own hold, so one of ours would keep the cluster down after that has succeeded.
func TestAQuorumRecoveryAddsNoHoldToAControlPlaneThatCozystackLeftStopped(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	backup := newBackup()
	controlPlanes := backupstrategy.ControlPlanes{
		{Namespace: f.ns + "-a", Name: "kube", DataStoreSchema: "a_kube", HalfRestored: true},
		{Namespace: f.ns + "-b", Name: "kube", DataStoreSchema: "b_kube", HalfRestored: true},
	}
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = controlPlanes.Encode()
	f.create(newRelease(), backup)
	f.apply(chartCluster(f.ns, true))
	f.ops.up()
	k := f.dataStore()
	ofCozystack, _ := k.createKube("a", 0)
	other, _ := k.createKube("b", 1)

	tcp := k.controlPlane(ofCozystack)
	const finished = false
	owner := builder.RestoredByCozystack(tcp, finished)
	require.NoError(t, f.admin.Create(t.Context(), owner))
	tcp.OwnerReferences[0].UID = owner.GetUID()
	require.NoError(t, f.admin.Update(t.Context(), tcp))

	job := newJob("repair")
	job.Annotations = map[string]string{backupsv1alpha1.AnnotationGeneratedJob: job.Name}
	f.create(job)
	job = f.finish("repair")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)

	onlyCozystacks := map[string]string{kamaji.AnnotationCozystackReplicasBefore: "2"}
	require.NoError(t, f.admin.Get(t.Context(), client.ObjectKeyFromObject(owner), owner))
	require.Equal(t, onlyCozystacks, owner.GetAnnotations())
	require.Equal(t, onlyCozystacks, k.controlPlane(ofCozystack).Annotations)
	require.Zero(t, *k.controlPlane(ofCozystack).Spec.ControlPlane.Deployment.Replicas)
	require.Contains(t, k.controlPlane(other).Annotations, backupsv1alpha1.AnnotationHalfRestored)
}
