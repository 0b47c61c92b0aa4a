package steps

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans;restorejobs,verbs=list

// safetyDestination is the folder of a safety snapshot, with the strategy and the parameters that lead to it.
type safetyDestination struct {
	folder     backupstrategy.Destination
	strategy   string
	parameters map[string]string
}

// chooseSafetyDestination returns where the next safety snapshot is stored. That is beside the restored Backup, unless
// other tenants could read it there, and cannot read the etcd's present Backups. A terminal error refuses the restore.
func (rc *Context) chooseSafetyDestination(ctx context.Context) (safetyDestination, error) {
	cp := rc.Checkpoint
	// A later snapshot follows the first, because the control planes may be stopped by then.
	if cp.Safety.Wanted() {
		return safetyDestination{cp.Safety.Source.Folder(), cp.Safety.Strategy, cp.Safety.Parameters}, nil
	}

	beside := safetyDestination{cp.Source.Folder(), cp.Strategy, cp.Parameters}
	if !rc.mayExposeSafety() {
		return beside, nil
	}
	if rehearsal, err := rc.isRehearsal(ctx); err != nil || rehearsal {
		return beside, err
	}
	ofPlan, err := rc.destinationOfPlans(ctx)
	if err != nil || ofPlan == nil {
		return beside, err
	}
	if !cp.Live() {
		return safetyDestination{}, rc.refuseSharedKey(ofPlan.Class)
	}
	return safetyDestination{ofPlan.Destination, ofPlan.Strategy, ofPlan.Parameters}, rc.checkPlansStore(ctx, ofPlan)
}

// mayExposeSafety reports whether the restored Backup is under the platform's key, and this restore has to care.
func (rc *Context) mayExposeSafety() bool {
	cp := rc.Checkpoint
	avoidsSharedKey := cp.Live() || cp.Guards.SharedKey
	return underSharedKey(cp.Source.Folder()) && avoidsSharedKey
}

// underSharedKey reports whether a folder is read with the platform's key, which Cozystack gives to all tenants.
func underSharedKey(folder backupstrategy.Destination) bool {
	return folder.CredentialsSecretName == credentials.SecretName
}

// CheckSafetyDestination returns the refusal that planning the safety snapshot would give. So a dry run reports it, and
// a Replace ends before it stages anything. A live restore plans that snapshot first anyway.
func (rc *Context) CheckSafetyDestination(ctx context.Context) error {
	cp := rc.Checkpoint
	plansFirst := cp.Live() && !cp.DryRun
	plansLater := !cp.SkipSafetySnapshot && !cp.Safety.Wanted() && !plansFirst
	if !plansLater || !rc.mayExposeSafety() || rc.Cluster == nil {
		return nil
	}
	// Without a quorum, no snapshot is taken.
	if votes, err := rc.CountVoters(ctx); err != nil || !votes.CanServe() {
		return err
	}
	_, err := rc.chooseSafetyDestination(ctx)
	return err
}

// isRehearsal reports whether a rehearsal of the command recover has restored the Backup, or does so now. Its safety
// snapshots must stay out of the stores of production.
func (rc *Context) isRehearsal(ctx context.Context) (bool, error) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := rc.Uncached.List(ctx, jobs, client.InNamespace(rc.Job.Namespace)); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	return slices.ContainsFunc(jobs.Items, func(job backupsv1alpha1.RestoreJob) bool {
		var note struct{ Rehearsal, Accepted bool }
		_ = json.Unmarshal([]byte(job.Annotations[backupsv1alpha1.AnnotationRecovery]), &note) // Most jobs have none.
		return note.Rehearsal && !note.Accepted && job.Spec.BackupRef == rc.Job.Spec.BackupRef
	}), nil
}

// plans returns the etcd's Plans that are not being deleted, sorted by name.
func (rc *Context) plans(ctx context.Context) ([]backupsv1alpha1.Plan, error) {
	list := &backupsv1alpha1.PlanList{}
	if err := rc.Uncached.List(ctx, list, client.InNamespace(rc.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list Plans: %w", err)
	}
	plans := slices.DeleteFunc(list.Items, func(plan backupsv1alpha1.Plan) bool {
		ref := plan.Spec.ApplicationRef
		ofEtcd := backupstrategy.IsEtcdApplication(ref) && ref.Name == rc.Application()
		return !ofEtcd || !plan.DeletionTimestamp.IsZero()
	})
	slices.SortFunc(plans, func(a, b backupsv1alpha1.Plan) int { return cmp.Compare(a.Name, b.Name) })
	return plans, nil
}

// destinationOfPlans returns where the etcd's first valid Plan saves. It returns nil if the etcd has no Plan, or if
// one of them still uses the platform's key.
func (rc *Context) destinationOfPlans(ctx context.Context) (*backupstrategy.BackupRequest, error) {
	plans, err := rc.plans(ctx)
	if err != nil {
		return nil, err
	}

	var first *backupstrategy.BackupRequest
	var invalid error
	for _, plan := range plans {
		class := plan.Spec.BackupClassName
		request, err := rc.Sources.BackupRequest(ctx, class, plan.Namespace, plan.Spec.ApplicationRef)
		switch {
		case fault.ClassOf(err) == fault.Terminal:
			invalid = fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
				"%s, and Plan %q gives no other place for it: %w; %s", sharedKeyProblem, plan.Name, err, safetyAdvice)
		case err != nil:
			return nil, err
		case underSharedKey(request.Destination):
			return nil, nil
		case first == nil:
			request.Class = class
			first = &request
		}
	}
	if first == nil {
		return nil, invalid
	}
	return first, nil
}

const sharedKeyProblem = "the restored Backup is under the platform's key, " +
	"so other tenants could read a safety snapshot beside it"

// refuseSharedKey refuses a Replace, because its rollback needs both snapshots in one store.
func (rc *Context) refuseSharedKey(class string) error {
	restore := fmt.Sprintf(`run "%s"`, joboptions.ReplaceCommandWithoutSafety(rc.Job))
	if metav1.HasAnnotation(rc.Job.ObjectMeta, backupsv1alpha1.AnnotationRecovery) {
		restore = "repeat the recovery with --safety-snapshot=false"
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		`%s, and a Replace cannot store one elsewhere. Save the current data with `+
			`"kubectl cozy-etcd backup -n %s --etcd %s --class %s --wait". Then, with no automatic rollback, %s`,
		sharedKeyProblem, rc.Job.Namespace, rc.Application(), class, restore)
}

// checkPlansStore checks that the store of a Plan accepts an upload. It also brings the namespace's copy of that
// store's credentials up to date, which the restored Backup does not use.
func (rc *Context) checkPlansStore(ctx context.Context, ofPlan *backupstrategy.BackupRequest) error {
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()

	folder := ofPlan.Destination
	unusedKey := folder.ObjectKey(backupstrategy.SnapshotName(rc.Job)) + ".safety-check"
	err := rc.Artifacts.CheckWritable(ctx, rc.Job.Namespace, location.Source{S3Object: folder.Object(unusedKey)})
	if fault.ClassOf(err) != fault.Terminal {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		"%s, and the store of BackupClass %q does not accept it: %w; %s",
		sharedKeyProblem, ofPlan.Class, err, safetyAdvice)
}
