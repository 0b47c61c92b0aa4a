package restorejob

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

func TestRefusedRestoreChangesNothing(t *testing.T) {
	for _, c := range []struct {
		name, reason, message string
		change                func(f *fixture)
	}{
		{"scaled to zero", backupsv1alpha1.ReasonClusterParked, "spec.replicas is 0", func(f *fixture) {
			f.patchCluster(`{"spec":{"replicas":0}}`)
		}},
		{"another minor", backupsv1alpha1.ReasonVersionUnsupported, "spec.version is 3.5.21", func(f *fixture) {
			f.patchCluster(`{"spec":{"version":"3.5.21"}}`)
		}},
		{"forced upgrades", backupsv1alpha1.ReasonReleaseUnsafe, "spec.upgrade.force", func(f *fixture) {
			f.patchRelease(`{"spec":{"upgrade":{"force":true,"serverSideApply":"disabled"}}}`)
		}},
		{"remediation", backupsv1alpha1.ReasonReleaseUnsafe, "spec.upgrade.remediation", func(f *fixture) {
			f.patchRelease(`{"spec":{"upgrade":{"remediation":{"retries":2,"strategy":"uninstall"}}}}`)
		}},
		{"release of another namespace", backupsv1alpha1.ReasonReleaseUnsafe, "flux-system/tenants", func(f *fixture) {
			f.patchCluster(`{"metadata":{"labels":{"helm.toolkit.fluxcd.io/name":"tenants","helm.toolkit.fluxcd.io/namespace":"flux-system"}}}`)
		}},
		{
			"the recreated object would be refused", backupsv1alpha1.ReasonRecreateRefused, "would refuse the recreated EtcdCluster",
			func(f *fixture) { f.source.Bucket = "" },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupTenant("again")
			c.change(f)
			before := f.cluster()
			generation := f.helmRelease().GetGeneration()
			job := f.finish("again")
			require.Equal(t, phaseFailed, job.Status.Phase)
			require.Equal(t, "False/"+c.reason, condition(job, "Ready"))
			require.Equal(t, "True/"+c.reason, condition(job, "Stalled"))
			require.Contains(t, job.Status.Message, c.message)
			require.NotNil(t, job.Status.CompletedAt)
			f.requireUntouched(before)
			require.Equal(t, generation, f.helmRelease().GetGeneration(), "the release was never suspended")
		})
	}
}

// References are free text. One that is not a valid name fails its own job immediately, and blocks no other.
func TestInvalidBackupNameIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	for i, name := range []string{"", "a/b", "..", "%"} {
		job := newJob(fmt.Sprintf("odd-%d", i))
		job.Spec.BackupRef.Name = name
		f.create(job)
		_, err := f.reconcileOnce("again")
		require.NoError(t, err, name)
		job = f.finish(job.Name)
		require.Equal(t, phaseFailed, job.Status.Phase, name)
		require.Equal(t, "False/"+backupsv1alpha1.ReasonBackupNotFound, condition(job, "Ready"), name)
	}
}

func TestTerminatingClusterIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	job := f.finish("again")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonClusterDeleting, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, "tests/hold")
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
}

// A backup of the whole namespace includes old RestoreJobs, and restores them without status and with new UIDs.
func TestCopiedJobRestoresNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	ran := f.finish("again")
	require.Equal(t, phaseSucceeded, ran.Status.Phase, ran.Status.Message)
	require.NoError(t, f.admin.Delete(t.Context(), ran))
	f.await(func() bool { return f.job("again") == nil })
	before := f.cluster().GetUID()

	back := newJob("again")
	back.Annotations = ran.Annotations
	f.create(back)
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonJobCopied, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, string(ran.UID))
	require.Equal(t, before, f.cluster().GetUID())
}

func TestCopyOfARefusedJobRestoresNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.create(newJob("early"))
	refused := f.finish("early")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonBackupNotFound, condition(refused, "Ready"))
	require.Empty(t, refused.Finalizers)

	f.setupSingleMember("copy")
	copied := f.job("copy")
	copied.Annotations = refused.Annotations
	require.NoError(t, f.admin.Update(t.Context(), copied))

	f.requireRefused("copy", backupsv1alpha1.ReasonJobCopied)
}

func TestTheRefusalOfAMarkedBackupNamesThePin(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("marked")
	backup := f.backup("good")
	backup.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "true"}
	require.NoError(t, f.admin.Update(t.Context(), backup))

	message := f.requireRefused("marked", backupsv1alpha1.ReasonBackupNotReady)
	require.Contains(t, message, "kubectl -n "+f.ns+" annotate --overwrite backups.backups.cozystack.io/good cozy-etcd.io/remove=false")

	backup.Annotations[backupsv1alpha1.AnnotationRemove] = "false"
	require.NoError(t, f.admin.Update(t.Context(), backup))
	f.create(newJob("pinned"))
	require.Equal(t, phaseSucceeded, f.finish("pinned").Status.Phase)
}

func TestABackupWhoseDeletionHasBegunIsRefusedUntilItIsVerified(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("begun")
	backup := f.backup("good")
	backup.Labels = map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationDeletionBegun}
	require.NoError(t, f.admin.Update(t.Context(), backup))

	require.Contains(t, f.requireRefused("begun", backupsv1alpha1.ReasonBackupNotReady), "deletion")

	backup.Labels[backupsv1alpha1.LabelVerification] = backupsv1alpha1.VerificationVerified
	require.NoError(t, f.admin.Update(t.Context(), backup))
	f.create(newJob("verified"))
	require.Equal(t, phaseSucceeded, f.finish("verified").Status.Phase)
}

func TestDryRunIsNotAnnotatedAndMayBeCopied(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDryRun("look")
	job := f.finish("look")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Empty(t, job.Annotations)
}

func TestRefusalsApplyUntilTheDeletion(t *testing.T) {
	for _, c := range []struct {
		name, reason, message string
		change                func(f *fixture)
	}{
		{"scaled to zero", backupsv1alpha1.ReasonClusterParked, "spec.replicas is 0", func(f *fixture) {
			f.patchCluster(`{"spec":{"replicas":0}}`)
		}},
		{"forced upgrades", backupsv1alpha1.ReasonReleaseUnsafe, "spec.upgrade.force", func(f *fixture) {
			f.patchRelease(`{"spec":{"upgrade":{"force":true,"serverSideApply":"disabled"}}}`)
		}},
		{"release of another namespace", backupsv1alpha1.ReasonReleaseUnsafe, "flux-system/tenants", func(f *fixture) {
			f.patchCluster(`{"metadata":{"labels":{"helm.toolkit.fluxcd.io/name":"tenants","helm.toolkit.fluxcd.io/namespace":"flux-system"}}}`)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupWithoutSafety("again")
			before := f.cluster()
			changed := false
			f.storeHook = func(verb string) error {
				if verb == "stage" && !changed {
					changed = true
					c.change(f)
				}
				return nil
			}
			job := f.finish("again")
			require.True(t, changed)
			require.Equal(t, "True/"+c.reason, condition(job, "Stalled"))
			require.Contains(t, job.Status.Message, c.message)
			require.Contains(t, job.Status.Message, "The cluster was not changed")
			require.Equal(t, before.GetUID(), f.cluster().GetUID())
			require.Nil(t, f.suspended())
			require.NotContains(t, f.writes, "delete EtcdCluster")
			require.Empty(t, f.checkpoints())
		})
	}
}

// recreateJob deletes a finished job and creates it again, as a GitOps tool would.
func (f *fixture) recreateJob(name string, options map[string]any) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	require.NoError(f.t, f.admin.Delete(f.t.Context(), f.job(name)))
	f.await(func() bool { return f.job(name) == nil })
	return f.runJob(name, options)
}

func (f *fixture) runJob(name string, options map[string]any) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	raw, err := json.Marshal(options)
	require.NoError(f.t, err)
	job := newJob(name)
	job.Spec.Options = &runtime.RawExtension{Raw: raw}
	f.create(job)
	return f.finish(name)
}

func TestJobRecreatedFromGitRestoresNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	ended := f.finish("again")
	require.Equal(t, phaseSucceeded, ended.Status.Phase, ended.Status.Message)
	fast := map[string]any{"safetySnapshot": false}
	before := f.cluster()

	job := f.recreateJob("again", fast)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAlreadyRestored, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, "create a RestoreJob with another name")
	require.Empty(t, job.Finalizers)
	require.Equal(t, before.GetResourceVersion(), f.cluster().GetResourceVersion())

	require.Equal(t, phaseSucceeded, f.runJob("another", fast).Status.Phase)
	require.NotEqual(t, before.GetUID(), f.cluster().GetUID())
	require.Len(t, clusterspec.History(f.cluster()), 2, "the history survives a later restore")
	f.apply(chartCluster(f.ns, false))
	require.Len(t, clusterspec.History(f.cluster()), 2, "the history survives a chart upgrade")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAlreadyRestored, condition(f.recreateJob("again", fast), "Stalled"))
	require.Equal(t, phaseSucceeded, f.recreateJob("again", map[string]any{"dryRun": true}).Status.Phase, "a dry run may be repeated")

	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	f.await(func() bool { return f.cluster() == nil })
	b := f.backup("good")
	b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec] = `{"version":"3.6.11","replicas":3,"storage":{"size":"1Gi"}}`
	require.NoError(t, f.admin.Update(t.Context(), b))
	require.Equal(t, phaseSucceeded, f.recreateJob("again", fast).Status.Phase, "without a live cluster the restore may be repeated")
}

// Users often clear the phase to run a job again. A second restore would overwrite newer data.
func TestJobWithAClearedStatusDoesNotRunAgain(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	ended := f.finish("again")
	require.Equal(t, phaseSucceeded, ended.Status.Phase, ended.Status.Message)
	before := f.cluster()
	for _, c := range []struct {
		patch, ready string
		phase        backupsv1alpha1.RestoreJobPhase
	}{
		{`{"status":{"phase":null}}`, "True/Succeeded", phaseSucceeded},
		{`{"status":{"phase":"Running"}}`, "True/Succeeded", phaseSucceeded},
		{`{"status":null}`, "False/" + backupsv1alpha1.ReasonRunsOnce, phaseFailed},
	} {
		f.drainEvents()
		require.NoError(t, f.admin.Status().Patch(t.Context(), f.job("again"), client.RawPatch(types.MergePatchType, []byte(c.patch))))
		job := f.finish("again")
		require.Equal(t, c.phase, job.Status.Phase, c.patch)
		require.Equal(t, c.ready, condition(job, "Ready"), c.patch)
		require.NotNil(t, job.Status.CompletedAt, c.patch)
		require.Contains(t, f.drainEvents(), "Warning "+backupsv1alpha1.ReasonRunsOnce, c.patch)
		if c.phase == phaseSucceeded {
			require.Equal(t, ended.Status.CompletedAt.Time, job.Status.CompletedAt.Time, c.patch)
		}
		require.Empty(t, job.Finalizers)
		require.Empty(t, f.checkpoints())
		require.Equal(t, before.GetResourceVersion(), f.cluster().GetResourceVersion(), "the cluster is not touched")
	}
}
