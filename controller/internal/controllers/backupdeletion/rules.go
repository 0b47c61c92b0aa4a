package backupdeletion

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

const (
	// recheckNeeded is the requeue interval while a restore or the change log needs the Backup. Each new Backup makes the log need it for a
	// moment, so whole minutes would meet that moment again and again under a frequent Plan.
	recheckNeeded = 47 * time.Second
	// recheckBlocked is the retry interval for a deletion that is blocked for long, for example by an object lock.
	recheckBlocked = 6 * time.Hour
)

// Observed is the state of a Backup that may be marked for deletion.
type Observed struct {
	Marked        bool   // it is a marked etcd Backup, and neither it nor its namespace is being deleted
	NeededBy      string // what may still read its object
	CancelCause   string // why retention's mark is no longer valid; always empty for a user's mark
	LocationError string // why its object cannot be located safely
	Reason        string // the reason for LocationError
	SharedWith    string // another Backup of the same object
}

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, struct{}]
	rule     = statemachine.Rule[Observed, *reconcileContext, struct{}]
	action   = statemachine.Action[*reconcileContext]
)

var decide statemachine.Decider[*reconcileContext, struct{}]

// Table is the state machine of a marked Backup. Nothing else deletes what a BackupJob has stored.
var Table = statemachine.Table[Observed, *reconcileContext, struct{}]{{Name: "all", Rules: []rule{
	statemachine.On("Unmarked", func(s Observed) bool { return !s.Marked }, func(Observed) Decision { return decide.Idle() }),
	statemachine.On("Needed", func(s Observed) bool { return s.NeededBy != "" }, func(s Observed) Decision {
		return decide.Wait(recheckNeeded, backupsv1alpha1.ReasonStillNeeded, "deletion is postponed because %s may read this Backup", s.NeededBy)
	}),
	statemachine.On("Unmark", func(s Observed) bool { return s.CancelCause != "" }, func(s Observed) Decision {
		return decide.Do(action{Name: "Unmark", Do: (*reconcileContext).unmark},
			backupsv1alpha1.ReasonMarkTakenBack, "deletion was cancelled because %s", s.CancelCause).Requeue(0)
	}),
	statemachine.On("LocationUnknown", func(s Observed) bool { return s.LocationError != "" }, func(s Observed) Decision {
		return decide.Wait(recheckBlocked, s.Reason, "nothing was deleted: %s", s.LocationError)
	}),
	statemachine.On("Shared", func(s Observed) bool { return s.SharedWith != "" }, func(s Observed) Decision {
		return decide.Do(action{Name: "DeleteBackup", Do: (*reconcileContext).deleteBackup},
			backupsv1alpha1.ReasonRemoved, "deleted the Backup, but kept its object because Backup %q also refers to it", s.SharedWith).Requeue(0)
	}),
	statemachine.On("Delete", func(s Observed) bool { return s.Marked }, func(Observed) Decision {
		return decide.Do(action{Name: "DeleteAll", Do: (*reconcileContext).deleteAll},
			backupsv1alpha1.ReasonRemoved, "deleted the Backup and its object").Requeue(0)
	}),
}}}

// storeTimeout bounds one attempt to delete from the store.
const storeTimeout = time.Minute

// deleteAll deletes the object, its part of the change log, the job and the Backup. Each step is idempotent. The Backup is last, because
// only it records what to delete.
func (p *reconcileContext) deleteAll(ctx context.Context) error {
	storeCtx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	err := p.Objects.Remove(storeCtx, p.backup.Namespace, p.source)
	var hidden *store.HiddenError
	if errors.As(err, &hidden) {
		p.hidden = hidden
	} else if err != nil {
		return err
	}
	actionlog.Log(ctx, actionlog.Delete, actionlog.S3Object(p.source.Bucket, p.source.Key), "removed the object of a Backup",
		"bucket", p.source.Bucket, "key", p.source.Key)
	if err := p.removeBase(ctx); err != nil {
		return err
	}
	return p.deleteBackup(ctx)
}

func (p *reconcileContext) unmark(ctx context.Context) error {
	return deletionmark.Patch(ctx, p.Client, client.ObjectKeyFromObject(p.backup), p.backup.ResourceVersion, deletionmark.Unmarked())
}

// deleteBackup deletes the BackupJob that created the Backup, and with it the EtcdSnapshot, and then the Backup.
func (p *reconcileContext) deleteBackup(ctx context.Context) error {
	job := &backupsv1alpha1.BackupJob{}
	err := p.Reader.Get(ctx, client.ObjectKeyFromObject(p.backup), job)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read BackupJob %q: %w", p.backup.Name, err)
	}
	if err == nil && job.Status.Phase.Terminal() &&
		backupstrategy.SnapshotName(job) == p.backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName] {
		if err := p.delete(ctx, job, actionlog.Quiet); err != nil {
			return err
		}
	}
	if err := p.deleteSafetySnapshot(ctx); err != nil {
		return err
	}
	return p.delete(ctx, p.backup)
}

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;delete

// deleteSafetySnapshot deletes the EtcdSnapshot of a Backup that a RestoreJob took. That job is kept, so the garbage collector never would.
func (p *reconcileContext) deleteSafetySnapshot(ctx context.Context) error {
	job, name := backupstrategy.SafetyFor(p.backup), p.backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
	if job == "" || !backupsv1alpha1.PossibleName(name) {
		return nil
	}
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	if err := p.Reader.Get(ctx, client.ObjectKey{Namespace: p.backup.Namespace, Name: name}, snapshot); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read EtcdSnapshot %q: %w", name, err)
	}
	if owner := metav1.GetControllerOf(snapshot); owner == nil || owner.Kind != "RestoreJob" || owner.Name != job {
		return nil
	}
	return p.delete(ctx, snapshot, actionlog.Quiet)
}

func (p *reconcileContext) delete(ctx context.Context, o client.Object, opts ...client.DeleteOption) error {
	uid := o.GetUID()
	err := p.Delete(ctx, o, append(opts, client.Preconditions{UID: &uid}, client.PropagationPolicy(metav1.DeletePropagationBackground))...)
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return fmt.Errorf("delete %T %q: %w", o, o.GetName(), err)
	}
	return nil
}
