package cli

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

const ownEtcd = "kubernetes-prod-etcd"

func hoursAgo(hours int) time.Time { return fleettest.Now.Add(-time.Duration(hours) * time.Hour) }

// backupsOf returns the Backups of one application prod: UID-etcd of its etcd, and the reference UID-1. The control
// plane and the lineage have the given UID.
func backupsOf(uid string, takenAt time.Time) (source, reference *backupsv1alpha1.Backup) {
	listed := backupstrategy.ControlPlanes{{Namespace: "a", Name: "kubernetes-prod", UID: uid, DataStore: "a"}}
	source = builder.Backup("a", uid+"-etcd").Of(backupsv1alpha1.EtcdApplicationKind, ownEtcd).TakenAt(takenAt).Ready().
		WithDriverMetadata(backupsv1alpha1.MetadataLineage, uid).
		WithDriverMetadata(backupsv1alpha1.MetadataControlPlanes, listed.Encode()).Build()
	reference = builder.Backup("a", uid+"-1").Of(backupsv1alpha1.KubernetesApplicationKind, "prod").TakenAt(takenAt).Ready().
		WithLabel(backupsv1alpha1.LabelControlPlaneUID, uid).WithLabel(backupsv1alpha1.LabelKubernetes, "prod").Build()
	return source, reference
}

// deletedAt returns what the controller leaves of an application that had a change log, with the last Backup UID-last.
func deletedAt(uid string, at time.Time) []client.Object {
	source, reference := backupsOf(uid, at.Add(-time.Hour))
	last := reference.DeepCopy()
	last.Name = uid + "-last"
	last.Spec.TakenAt.Time = at
	metav1.SetMetaDataAnnotation(&last.ObjectMeta, backupsv1alpha1.AnnotationRecoveryTime, at.Format(time.RFC3339))

	backups := []client.Object{source, reference, last}
	annotate(backups, backupsv1alpha1.AnnotationDeletedAt, at.Format(time.RFC3339))
	return annotate(backups, backupsv1alpha1.AnnotationExpiresAt, at.AddDate(0, 0, 14).Format(time.RFC3339))
}

func annotate(backups []client.Object, name, value string) []client.Object {
	for _, backup := range backups {
		metav1.SetMetaDataAnnotation(&backup.(*backupsv1alpha1.Backup).ObjectMeta, name, value)
	}
	return backups
}

// withoutApplication returns a namespace with the Plans of a deleted application, which start no runs, and other objects.
func withoutApplication(others ...client.Object) *fleettest.Tenant {
	own := fleettest.NewOwnEtcd("a", "prod")
	own.Cluster, own.Backup = nil, nil
	own.Plan.Status.Conditions = []metav1.Condition{
		{Type: backupsv1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: backupsv1alpha1.ReasonApplicationNotFound},
	}
	ofApplication := own.Plan.DeepCopy()
	ofApplication.Name = "prod"
	ofApplication.Spec.ApplicationRef = command.Target{Kubernetes: "prod"}.Ref()
	ofApplication.Status.Conditions[0].Type = backupsv1alpha1.ConditionDelegated
	own.Others = append([]client.Object{ofApplication}, others...)
	return own
}

// withNamesake returns a namespace in which the application prod was created two hours ago, with the UID "running".
func withNamesake(others ...client.Object) (*fleettest.Tenant, *kamajiv1alpha1.TenantControlPlane) {
	own := fleettest.NewOwnEtcd("a", "prod")
	own.Cluster.CreationTimestamp.Time = hoursAgo(2)
	source, reference := backupsOf("running", hoursAgo(1))
	source.Labels, source.Status = own.Backup.Labels, own.Backup.Status
	own.Backup = source

	store := fleettest.DataStore("a")
	store.Spec.Endpoints = []string{ownEtcd + ".a.svc:2379"}
	plane := fleettest.ControlPlane("kubernetes-prod", "running", "a")
	plane.Namespace, plane.UID = "a", "running"
	own.Others = append([]client.Object{reference, store, plane}, others...)
	return own, plane
}

// newAssessedTenant stores the assessments as the controller would, which may read everything.
func newAssessedTenant(t *testing.T, own *fleettest.Tenant) *fakeTenant {
	f := newFakeTenant(t, own)
	etcds, err := fleettest.Source(f.admin).Load(t.Context(), "a", &command.Omissions{})
	require.NoError(t, err)
	require.Len(t, etcds, 1)
	ofEtcd := &protectionv1alpha1.EtcdProtection{Namespace: "a", Name: ownEtcd}
	ofEtcd.Status.Assessment = etcds[0].Assessment
	ofEtcd.Status.ControllerNamespace = "system"
	ofApplication := &protectionv1alpha1.KubernetesProtection{Namespace: "a", Name: "prod"}
	ofApplication.Status.ControllerNamespace = "system"

	plane := &kamajiv1alpha1.TenantControlPlane{}
	if f.admin.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: "kubernetes-prod"}, plane) != nil {
		ofApplication.Status.ApplicationAssessment, _ = assessment.OfGoneApplication(etcds[0].Assessment)
	} else {
		if own.Cluster != nil {
			ofEtcd.Status.Check = fleettest.Serving(own.Cluster)
		}
		ofApplication.Status.ApplicationAssessment = assessApplication(t, f.admin, plane, etcds[0].Assessment)
	}
	require.NoError(t, f.admin.Create(t.Context(), ofEtcd))
	require.NoError(t, f.admin.Create(t.Context(), ofApplication))
	return f
}

func assessApplication(
	t *testing.T, c client.Reader, plane *kamajiv1alpha1.TenantControlPlane, etcd protectionv1alpha1.Assessment,
) protectionv1alpha1.ApplicationAssessment {
	facts := assessment.Application{Name: "prod", ControlPlane: plane, Etcd: &etcd, OwnedEtcd: ownEtcd, Now: fleettest.Now}
	index, err := assessment.IndexSources(func(visit func(*backupsv1alpha1.Backup)) error {
		return fleettest.Source(c).EachBackup(t.Context(), "a", func(b *backupsv1alpha1.Backup) {
			b.UID = types.UID(b.Name)
			visit(b)
		})
	})
	require.NoError(t, err)
	facts.Sources = index.Of(ownEtcd, plane)
	facts.References = []assessment.Reference{{Name: "running-1", Source: "running-etcd"}}
	facts.Restore, err = assessment.ReadRestoreState(t.Context(), c, plane)
	require.NoError(t, err)
	assessed, _ := facts.Assess()
	return assessed
}

// storedEtcd returns the assessment from which the metrics and the alerts follow.
func (f *fakeTenant) storedEtcd() protectionv1alpha1.Assessment {
	stored := &protectionv1alpha1.EtcdProtection{}
	require.NoError(f.t, f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: "a", Name: ownEtcd}, stored))
	return stored.Status.Assessment
}

const bringBackOld = "Kubernetes application a/prod was deleted at 2026-11-20T09:00:00Z. " +
	"It can return until 2026-12-04T09:00:00Z, with its data of 2026-11-20T09:00:00Z:"

func TestADeletedApplicationIsShownWithItsCommandAndNeedsNoAttention(t *testing.T) {
	failed := &backupsv1alpha1.BackupJob{Namespace: "a", Name: "since"}
	failed.Spec.ApplicationRef = command.Application(ownEtcd)
	failed.CreationTimestamp.Time = hoursAgo(1)
	failed.Status.Phase = backupsv1alpha1.BackupJobFailed
	own := func() *fleettest.Tenant {
		return withoutApplication(append(deletedAt("old", hoursAgo(3)), failed.DeepCopy())...)
	}

	withController, withoutController := newAssessedTenant(t, own()), newFakeTenant(t, own())
	for _, f := range []*fakeTenant{withController, withoutController} {
		for _, args := range []string{"status", "status --kubernetes prod", "status --etcd " + ownEtcd, "backups", "backups --kubernetes prod"} {
			output, code := f.run(args)
			assert.Equal(t, command.ExitOK, code, "%s: %s", args, output)
			assert.Contains(t, output, bringBackOld+"\n  kubectl cozy-etcd restore old-last -n a", args)
			assert.NotRegexp(t, "Replace|Protected|Write its name", output, args)
		}
	}
	output, _ := withController.run("backups")
	assert.Regexp(t, `old-last +Last .*delete in 13d.*: its application was deleted`, output)

	stored := withController.storedEtcd()
	assert.Equal(t, protectionv1alpha1.Deleted, stored.Health)
	assert.Empty(t, stored.Attention)
	assert.Equal(t, metav1.ConditionFalse, assessment.ReadyCondition(stored.Protection, stored.Attention).Status)
}

func TestAnAdministratorSeesDeletedApplicationsInAllNamespaces(t *testing.T) {
	f := newAssessedTenant(t, withoutApplication(deletedAt("old", hoursAgo(3))...))
	f.isAdministrator = true
	require.NoError(t, f.admin.Create(t.Context(), &corev1.Namespace{Name: "a"}))
	for _, args := range []string{"status -A", "backups -A"} {
		output, code := f.run(args)
		assert.Equal(t, command.ExitOK, code, output)
		assert.Contains(t, output, bringBackOld+"\n  kubectl cozy-etcd restore old-last -n a", args)
	}
	output, _ := f.run("check")
	assert.Contains(t, output, bringBackOld+" kubectl cozy-etcd restore old-last -n a")
	assert.NotContains(t, output, ownEtcd)
}

func TestReturnedDataAreOfferedAgainIfTheSuccessorLeftNoBackup(t *testing.T) {
	returned := func() []client.Object {
		return annotate(deletedAt("old", hoursAgo(3)), backupsv1alpha1.AnnotationReturnedAs, "second")
	}
	successor := deletedAt("second", hoursAgo(1))
	output, _ := newAssessedTenant(t, withoutApplication(append(returned(), successor...)...)).run("status")
	assert.NotContains(t, output, "restore old-last")

	withoutReferences := deletedAt("second", hoursAgo(1))[:1]
	output, code := newAssessedTenant(t, withoutApplication(append(returned(), withoutReferences...)...)).run("status")
	assert.Equal(t, command.ExitOK, code, output)
	assert.Contains(t, output, "restore old-last")
}

func TestAnUnseenDeletionStaysAnIncident(t *testing.T) {
	f := newAssessedTenant(t, withoutApplication(
		annotate(deletedAt("old", hoursAgo(3)), backupsv1alpha1.AnnotationDeletedAt, backupsv1alpha1.DeletedUnseen)...))
	output, code := f.run("status")
	assert.Equal(t, command.ExitFailed, code, output)
	assert.Contains(t, output, "which do not expire. If it was deleted on purpose, delete Plan prod. Run: kubectl cozy-etcd restore old-last")
	assert.NotContains(t, output, "Replace")
	assert.Equal(t, protectionv1alpha1.Missing, f.storedEtcd().Health)

	output, _ = f.run(restoreNow + "--to latest")
	assert.Equal(t, []string{"old-last"}, f.restoredBackups(), output)
}

func TestALostEtcdClusterIsNotTakenForTheDeletionOfAnEarlierApplication(t *testing.T) {
	own, _ := withNamesake(deletedAt("old", hoursAgo(3))...)
	own.Cluster = nil
	f := newAssessedTenant(t, own)
	output, code := f.run("status")
	assert.Equal(t, command.ExitFailed, code, output)
	assert.Contains(t, output, "restore running-etcd --method Replace")
	assert.Equal(t, protectionv1alpha1.Missing, f.storedEtcd().Health)
}

func TestStatusPrintsHowToRemoveOnlyWhatNeverExpires(t *testing.T) {
	left := func() []client.Object {
		source, _ := backupsOf("old", hoursAgo(30))
		beforeItsStart := source.DeepCopy()
		beforeItsStart.Name = "old-empty"
		beforeItsStart.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = backupstrategy.ControlPlanes{}.Encode()
		pinned := source.DeepCopy()
		pinned.Name = "old-pinned"
		metav1.SetMetaDataAnnotation(&pinned.ObjectMeta, backupsv1alpha1.AnnotationRemove, "false")
		return []client.Object{source, beforeItsStart, pinned}
	}
	recreated, _ := withNamesake(append(left(), deletedAt("between", hoursAgo(3))...)...)

	for wantCode, own := range map[int]*fleettest.Tenant{command.ExitFailed: withoutApplication(left()...), command.ExitOK: recreated} {
		output, code := newAssessedTenant(t, own).run("status")
		assert.Equal(t, wantCode, code, output)
		assert.Contains(t, output, "kubectl annotate backups.backups.cozystack.io old-empty old-etcd --overwrite cozy-etcd.io/remove=true")
		assert.Equal(t, 1, strings.Count(output, "kubectl annotate"), output)
		assert.NotRegexp(t, "Replace|started empty", output)
	}
}

func TestTheEtcdOfALaterApplicationHasNotStartedEmpty(t *testing.T) {
	imported, _ := backupsOf("old", hoursAgo(30))
	imported.Labels = map[string]string{backupsv1alpha1.LabelImported: "true"}
	for name, earlier := range map[string][]client.Object{
		"returned":             annotate(deletedAt("old", hoursAgo(3)), backupsv1alpha1.AnnotationReturnedAs, "running"),
		"rebuilt by Cozystack": deletedAt("old", hoursAgo(3)),
		"recovered":            {imported},
	} {
		own, _ := withNamesake(earlier...)
		f := newAssessedTenant(t, own)
		assert.Empty(t, f.storedEtcd().Attention, name)
		output, code := f.run("status")
		assert.Equal(t, command.ExitOK, code, "%s: %s", name, output)
		assert.Regexp(t, `Protection: +Protected`, output, name)
		assert.NotContains(t, output, "kubectl annotate", name)
		assert.Equal(t, name == "rebuilt by Cozystack", strings.Contains(output, "restore old-last"), "%s: %s", name, output)
	}
}

func TestDataThatANamesakeLacksAreReportedBeforeTheyExpire(t *testing.T) {
	expiringIn := func(days int) []client.Object { return deletedAt("old", hoursAgo((14-days)*24)) }
	own, _ := withNamesake(expiringIn(2)...)
	f := newAssessedTenant(t, own)
	require.Len(t, f.storedEtcd().Attention, 1)
	assert.Equal(t, protectionv1alpha1.ProblemEarlierLineage, f.storedEtcd().Attention[0].Reason)
	output, _ := f.run("status")
	assert.Regexp(t, `which the present one has not received.*add old to the annotation.* restore old-last`, output)

	early, _ := withNamesake(expiringIn(4)...)
	returned, _ := withNamesake(annotate(expiringIn(2), backupsv1alpha1.AnnotationReturnedAs, "running")...)
	released, _ := withNamesake(expiringIn(2)...)
	metav1.SetMetaDataAnnotation(&released.Plan.ObjectMeta, backupsv1alpha1.AnnotationReleaseLineages, "old")
	for name, own := range map[string]*fleettest.Tenant{
		"early": early, "returned": returned, "released": released, "no namesake": withoutApplication(expiringIn(2)...),
	} {
		assert.Empty(t, newAssessedTenant(t, own).storedEtcd().Attention, name)
	}
}

func TestAnOwnEtcdThatIsReinstalledUnderItsControlPlaneHasStartedEmpty(t *testing.T) {
	before, _ := backupsOf("running", hoursAgo(30))
	before.Name = "before"
	before.Spec.DriverMetadata[backupsv1alpha1.MetadataLineage] = "earlier"
	own, _ := withNamesake(before)
	output, code := newAssessedTenant(t, own).run("status")
	assert.Equal(t, command.ExitFailed, code, output)
	assert.Contains(t, output, "started empty")
}

func TestAnUnfinishedRebuildSaysHowToContinue(t *testing.T) {
	release := fluxv2.WholeRelease()
	release.SetNamespace("a")
	release.SetName("kubernetes-prod")
	release.SetAnnotations(map[string]string{"apps.cozystack.io-" + backupsv1alpha1.AnnotationRebuilding: "old"})

	for _, marked := range []string{"HelmRelease", "control plane"} {
		own, plane := withNamesake(deletedAt("old", hoursAgo(3))...)
		plane.Spec.ControlPlane.Deployment.Replicas = new(int32(0))
		if marked == "HelmRelease" {
			own.Others = append(own.Others, release.DeepCopy())
		} else {
			plane.Annotations = map[string]string{backupsv1alpha1.AnnotationHalfRestored: "job", backupsv1alpha1.AnnotationAwaitsDataOf: "old"}
		}
		f := newAssessedTenant(t, own)

		output, code := f.run("status")
		assert.Equal(t, command.ExitFailed, code, output)
		assert.Regexp(t, `Its control plane is held at zero replicas.*Run: kubectl cozy-etcd restore old-last`, output, marked)
		assert.Equal(t, protectionv1alpha1.ControlPlaneDown, f.storedEtcd().Health, marked)
		output, _ = f.run(restoreNow + "--to latest")
		assert.Equal(t, []string{"old-last"}, f.restoredBackups(), output)
	}
}

func TestARunningRebuildIsNoOutage(t *testing.T) {
	job := &backupsv1alpha1.RestoreJob{Namespace: "a", Name: "rebuild"}
	job.Spec.BackupRef.Name = "old-last"
	job.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionApplicationRecreated, Status: metav1.ConditionFalse}}
	own, plane := withNamesake(append(deletedAt("old", hoursAgo(3)), job)...)
	plane.Annotations = map[string]string{backupsv1alpha1.AnnotationHalfRestored: "job", backupsv1alpha1.AnnotationAwaitsDataOf: "old"}

	stored := newAssessedTenant(t, own).storedEtcd()
	assert.Empty(t, stored.Attention)
	require.Len(t, stored.Operations, 1)
}

func TestTheTargetChoosesAmongTheClustersOfOneName(t *testing.T) {
	twoDeleted := func(returnedAs string) *fleettest.Tenant {
		first := annotate(deletedAt("first", hoursAgo(9)), backupsv1alpha1.AnnotationReturnedAs, returnedAs)
		return withoutApplication(append(first, deletedAt("second", hoursAgo(3))...)...)
	}
	returned, _ := withNamesake(annotate(deletedAt("old", hoursAgo(3)), backupsv1alpha1.AnnotationReturnedAs, "running")...)
	for _, c := range []struct {
		own          *fleettest.Tenant
		args, backup string
	}{
		{withoutApplication(deletedAt("old", hoursAgo(3))...), "--to latest", "old-last"},
		{withoutApplication(deletedAt("old", hoursAgo(3))...), "--to 1h --kubernetes prod", "old-last"},
		{twoDeleted("second"), "--to latest", "second-last"},
		{twoDeleted(""), "--to 4h", "second-last"},
		{twoDeleted(""), "--to 9h", "first-last"},
		{returned, "--to latest", "running-1"},
	} {
		f := newAssessedTenant(t, c.own)
		output, _ := f.run(restoreNow + c.args)
		assert.Equal(t, []string{c.backup}, f.restoredBackups(), "%s: %s", c.args, output)
	}
}

func TestLatestIsRefusedWithACommandForEachCluster(t *testing.T) {
	recreated, _ := withNamesake(deletedAt("old", hoursAgo(3))...)
	deletedAgain := withoutApplication(append(deletedAt("old", hoursAgo(9)), deletedAt("empty", hoursAgo(3))...)...)
	for later, own := range map[string]*fleettest.Tenant{"running-1": recreated, "empty-last": deletedAgain} {
		f := newAssessedTenant(t, own)
		output, code := f.run(restoreNow + "--to latest")
		assert.Equal(t, command.ExitUsage, code, output)
		require.Empty(t, f.restoredBackups())

		for _, printed := range regexp.MustCompile(`kubectl cozy-etcd restore (.*) -n a`).FindAllStringSubmatch(output, -1) {
			f.run(restoreNow + printed[1])
		}
		assert.ElementsMatch(t, []string{"old-last", later}, f.restoredBackups(), output)
	}
}

func TestASuccessorWithoutABackupIsNotRewoundToItsPredecessor(t *testing.T) {
	own, _ := withNamesake(annotate(deletedAt("old", hoursAgo(3)), backupsv1alpha1.AnnotationReturnedAs, "running")...)
	own.Others = own.Others[1:]
	f := newAssessedTenant(t, own)
	for _, target := range []string{"latest", "10m"} {
		output, _ := f.run(restoreNow + "--to " + target)
		assert.Contains(t, output, "a/prod has no Backup")
	}
	assert.Empty(t, f.restoredBackups())
}

func TestCommandsForARunningApplicationSayThatItWasDeleted(t *testing.T) {
	f := newAssessedTenant(t, withoutApplication(deletedAt("old", hoursAgo(3))...))
	for _, args := range []string{
		"undelete namespace/shop --timeout 1ms", "backup", "ls old-last", "ls old-last --at 4h", "get old-last configmap/settings",
	} {
		output, code := f.run(args)
		assert.NotEqual(t, command.ExitOK, code, args)
		assert.Regexp(t, `(?s)deleted.*\n  kubectl cozy-etcd restore old-last -n a`, output, args)
	}
	assert.Empty(t, f.restoredBackups())
}

// endRebuildsAtOnce is a fake controller. It ends a dry run without a report, and any other job as given.
func (f *fakeTenant) endRebuildsAtOnce(phase backupsv1alpha1.RestoreJobPhase, message string) {
	f.admin = interceptor.NewClient(f.admin, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			job := o.(*backupsv1alpha1.RestoreJob)
			job.Status.Phase, job.Status.Message = phase, message
			if restoreflags.Of(job)[restoreflags.DryRun] == true {
				job.Status.Phase, job.Status.Message = backupsv1alpha1.RestoreJobSucceeded, "would create the application"
			}
			job.Status.Conditions = []metav1.Condition{
				{Type: backupsv1alpha1.ConditionApplicationRecreated, Status: metav1.ConditionFalse},
			}
			return c.Create(ctx, o, opts...)
		},
	})
}

func TestARestoreOfADeletedApplicationSaysWhatItCreates(t *testing.T) {
	f := newAssessedTenant(t, withoutApplication(deletedAt("old", hoursAgo(3))...))
	f.endRebuildsAtOnce(backupsv1alpha1.RestoreJobSucceeded, "it is back")

	output, code := f.run("restore --to latest --dry-run")
	assert.Equal(t, command.ExitOK, code, output)
	assert.Contains(t, output, "would create the application")
	assert.NotContains(t, output, "warning")
	output, code = f.run("restore old-last")
	assert.NotEqual(t, command.ExitOK, code, "nothing has confirmed it: %s", output)
	require.Empty(t, f.restoredBackups())

	output, code = f.run("restore old-last --yes")
	assert.Equal(t, command.ExitOK, code, output)
	assert.Regexp(t, `(?s)This recreates the deleted Kubernetes application a/prod, with its data as of 2026-11-20 09:00:00.*it is back`, output)
	assert.NotContains(t, output, "is lost")
}

func TestARebuildThatFailsHalfwayIsNotCalledARefusal(t *testing.T) {
	f := newAssessedTenant(t, withoutApplication(deletedAt("old", hoursAgo(3))...))
	f.endRebuildsAtOnce(backupsv1alpha1.RestoreJobFailed, "its etcd did not start")

	output, code := f.run("restore old-last --yes")
	assert.Equal(t, command.ExitFailed, code, output)
	assert.NotContains(t, output, "Nothing was changed")
	assert.Equal(t, []string{"old-last"}, f.restoredBackups())
}
