package restorejob

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
)

// noDefaultMethod stands for the default method of the BackupClass while that has not been read.
const noDefaultMethod = ""

// observeRequest resolves the job's spec. What is invalid becomes part of the state. Only failed reads are errors.
func observeRequest(ctx context.Context, rc *steps.Context) error {
	options, optionsProblem := joboptions.Of(rc.Job, noDefaultMethod)
	request := &state.Request{
		BackupName: rc.Job.Spec.BackupRef.Name,
		Timeout:    seconds(options.TimeoutSeconds),
		Live:       options.Live(),
		Options:    optionsProblem,
		Target:     targetToCheck(rc.Job, options),
		LacksRunAs: !options.DryRun && rc.Job.Annotations[backupsv1alpha1.AnnotationRunAs] == "",
	}
	rc.State.Request = request
	rc.Request = &steps.Request{Options: options}
	request.Restorable = rc.RestorableMinors

	if err := observeBackup(ctx, rc); err != nil {
		return err
	}
	if request.Backup == nil || !request.Backup.Etcd {
		return nil
	}
	return runObservers(ctx, rc, observeMethod, observeSource)
}

// targetToCheck returns the job's target application, which must equal the Backup's application. It returns "" if there
// is no target to compare.
func targetToCheck(job *backupsv1alpha1.RestoreJob, options checkpoint.Options) string {
	target := job.Spec.TargetApplicationRef
	if target == nil {
		return ""
	}
	// When a user restores a Kubernetes application, package delegation creates a RestoreJob that restores one control
	// plane from the etcd's Backup. That job names the Kubernetes application as its target, so the two differ by
	// design.
	if options.ControlPlaneUID != "" && backupstrategy.IsKubernetesApplication(*target) {
		return ""
	}
	return applicationName(*target)
}

// observeBackup reads the Backup that the job names, if it exists.
func observeBackup(ctx context.Context, rc *steps.Context) error {
	name := rc.State.Request.BackupName
	if !backupsv1alpha1.PossibleName(name) {
		return nil
	}

	backup := &backupsv1alpha1.Backup{}
	err := rc.Uncached.Get(ctx, rc.Key(name), backup)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read Backup %q: %w", name, err)
	}

	rc.Request.Backup = backup
	rc.State.Request.Backup = &state.Backup{
		Deleting:     !backup.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(backup),
		Phase:        backup.Status.Phase,
		Application:  applicationName(backup.Spec.ApplicationRef),
		Etcd:         backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef),
		Verification: backupsv1alpha1.VerificationOf(backup).Level,
		Retryable:    retryable(backup),
	}
	return nil
}

// retryable reports whether a restore may try a Backup that has failed its verification. It may, because it verifies
// the snapshot again. The exception is a failed test restore, which a restore does not repeat.
func retryable(backup *backupsv1alpha1.Backup) bool {
	failedVerification := backup.Status.Phase == backupsv1alpha1.BackupFailed &&
		backupsv1alpha1.VerificationOf(backup).Failed()
	if !failedVerification {
		return false
	}

	restorable := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionRestorable)
	if restorable == nil {
		return true
	}
	failedTestRestore := restorable.Reason == backupsv1alpha1.ReasonBootstrapFailed ||
		restorable.Reason == backupsv1alpha1.ReasonDataMismatch
	return !failedTestRestore
}

// observeMethod parses the options again, now with the default method of the Backup's BackupClass.
func observeMethod(ctx context.Context, rc *steps.Context) error {
	defaultMethod, err := rc.Sources.RestoreMethod(ctx, rc.Request.Backup)
	if err != nil {
		return err
	}

	options, problem := joboptions.Of(rc.Job, defaultMethod)
	rc.Request.Options = options
	rc.State.Request.Options = problem
	rc.State.Request.Live = options.Live()
	return nil
}

// observeSource resolves the location of the snapshot. A terminal error becomes part of the state.
func observeSource(ctx context.Context, rc *steps.Context) error {
	if !rc.State.Request.Backup.Usable() {
		return nil
	}

	source, err := rc.SourceOf(ctx, rc.Request.Backup)
	if fault.ClassOf(err) == fault.Terminal {
		rc.State.Request.Source = &observed.Problem{
			Reason:  fault.ReasonOf(err, backupsv1alpha1.ReasonBackupUnreadable),
			Message: err.Error(),
		}
		return nil
	}
	if err != nil {
		return err
	}
	rc.Request.Source = source
	return nil
}

// applicationName returns a reference to an application as group/kind/name.
func applicationName(ref corev1.TypedLocalObjectReference) string {
	group := cmp.Or(ptr.Deref(ref.APIGroup, ""), backupsv1alpha1.DefaultApplicationGroup)
	return group + "/" + ref.Kind + "/" + ref.Name
}

// observeScopeOfSource refuses a Backup of one control plane for any restore but a live one of that control plane. It
// needs the prefix that live.Observe has resolved.
func observeScopeOfSource(_ context.Context, rc *steps.Context) error {
	if rc.Request == nil {
		return nil
	}
	options := rc.Request.Options
	onlyPrefix := rc.Request.Source.OnlyPrefix
	if onlyPrefix == "" {
		return nil
	}

	name := "that control plane"
	if listed := backupstrategy.ControlPlanesIn(rc.Request.Backup); len(listed) > 0 {
		name = listed[0].QualifiedName()
	}
	// Anyone may have written a file, so its prefix does not make it the data of a control plane of another name.
	fitsName := options.ControlPlane == name || backupstrategy.KindOf(rc.Request.Backup) != backupstrategy.FromFile
	if fitsName && backupstrategy.Covers(onlyPrefix, cmp.Or(options.FromPrefix, options.Prefix)) {
		return nil
	}

	advice := "set spec.options.controlPlane to " + name + ", with the method Live"
	if options.ControlPlane == name {
		advice = "its control plane has another prefix now, so set spec.options.fromPrefix to " + onlyPrefix
		if options.Partial() {
			advice += ", and restore all of it"
		}
	}
	rc.State.Request.Source = &observed.Problem{
		Reason: backupsv1alpha1.ReasonOptionsInvalid,
		Message: fmt.Sprintf("Backup %q has only the keys below %s: %s. For anything else, choose another Backup",
			rc.Request.Backup.Name, onlyPrefix, advice),
	}
	return nil
}
