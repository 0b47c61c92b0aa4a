package retention

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// resync is a fallback for missed events.
const resync = 24 * time.Hour

// Observed is the state of a Plan's retention.
type Observed struct {
	Now        time.Time
	Deleting   bool
	Supported  bool   // the application is an Etcd of apps.cozystack.io
	Invalid    string // why the policy is invalid
	Policy     string // empty if there is none
	DryRun     bool
	Gone       bool      // the application has no EtcdCluster
	Reported   string    // the current message of the Retention condition
	From       time.Time // when the policy takes effect
	Expired    []string  // names of the expired Backups, oldest first
	Unmarked   int       // expired Backups that are not marked yet
	StaleMarks int       // Backups that this Plan marked, but that must no longer be deleted
	Snapshots  int       // EtcdSnapshots that have a Backup
	Next       time.Time // when the next Backup expires by age, or zero
}

// Effect is a decision's effect on the Retention condition.
type Effect string

// Effects.
const (
	Keep     Effect = ""         // unchanged
	Drop     Effect = "Drop"     // removed
	Pending  Effect = "Pending"  // False: the policy deletes nothing now
	InEffect Effect = "InEffect" // True
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, Effect]
	rule     = statemachine.Rule[Observed, *reconcileContext, Effect]
	action   = statemachine.Action[*reconcileContext]
)

var decide statemachine.Decider[*reconcileContext, Effect]

// Table is the state machine of a Plan's retention. It only marks Backups; package backupdeletion deletes them.
var Table = statemachine.Table[Observed, *reconcileContext, Effect]{
	{Name: "no policy", Rules: []rule{
		statemachine.On("Deleting", func(s Observed) bool { return s.Deleting }, ignore),
		statemachine.On("OtherKind", func(s Observed) bool { return !s.Supported }, ignore),
		statemachine.On("Unmark", func(s Observed) bool { return s.StaleMarks > 0 }, func(Observed) Decision {
			return decide.Do(action{Name: "Unmark", Do: (*reconcileContext).unmark}, backupsv1alpha1.ReasonMarkTakenBack, "")
		}),
		statemachine.On("Invalid", func(s Observed) bool { return s.Invalid != "" }, func(s Observed) Decision {
			return decide.Fail(backupsv1alpha1.ReasonRetentionInvalid, "nothing is deleted: %s", s.Invalid).With(Pending)
		}),
		statemachine.On("Off", func(s Observed) bool { return s.Policy == "" && s.Reported != "" }, func(Observed) Decision {
			return decide.Succeed("", "").With(Drop)
		}),
		statemachine.On("NoPolicy", func(s Observed) bool { return s.Policy == "" }, ignore),
	}},
	{Name: "policy", Rules: []rule{
		statemachine.On("ApplicationGone", func(s Observed) bool { return s.Gone }, func(s Observed) Decision {
			return decide.Wait(s.next(), backupsv1alpha1.ReasonApplicationNotFound,
				"%s: nothing is deleted while the etcd does not exist: its Backups may be the only copy", s.announcement()).With(Pending)
		}),
		statemachine.On("DryRun", func(s Observed) bool { return s.DryRun }, func(s Observed) Decision {
			return decide.Wait(s.next(), backupsv1alpha1.ReasonWouldRemove, "%s", s.message()).With(Pending)
		}),
		statemachine.On("Announce", func(s Observed) bool { return s.Now.Before(s.From) }, func(s Observed) Decision {
			return decide.Wait(min(s.next(), s.From.Sub(s.Now)), backupsv1alpha1.ReasonAnnounced, "%s", s.message()).With(Pending)
		}),
		statemachine.On("Report", func(s Observed) bool { return s.Unmarked > 0 && s.Reported != s.message() }, func(s Observed) Decision {
			d := Decision{Verb: statemachine.Persist, Reason: backupsv1alpha1.ReasonRemoving, Message: s.message()}
			return d.Requeue(statemachine.Immediately).With(InEffect)
		}),
		statemachine.On("Mark", func(s Observed) bool { return s.Unmarked > 0 }, func(s Observed) Decision {
			return decide.Do(action{Name: "Mark", Do: (*reconcileContext).mark}, backupsv1alpha1.ReasonRemoving, "%s", s.message()).With(InEffect)
		}),
		statemachine.On("DeleteSnapshots", func(s Observed) bool { return s.Snapshots > 0 }, func(Observed) Decision {
			return decide.Do(action{Name: "DeleteSnapshots", Do: (*reconcileContext).deleteSnapshots}, "", "")
		}),
		statemachine.On("Removing", func(s Observed) bool { return len(s.Expired) > 0 }, func(s Observed) Decision {
			return decide.Wait(s.next(), backupsv1alpha1.ReasonRemoving, "%s", s.message()).With(InEffect)
		}),
		statemachine.On("Idle", func(Observed) bool { return true }, func(s Observed) Decision {
			return decide.Succeed(backupsv1alpha1.ReasonNothingToRemove, "%s", s.message()).Requeue(s.next()).With(InEffect)
		}),
	}},
}

func ignore(Observed) Decision { return decide.Idle() }

func (s Observed) next() time.Duration {
	if s.Next.IsZero() {
		return resync
	}
	return max(time.Second, min(resync, s.Next.Sub(s.Now)))
}

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=list;delete

// mark deletes the failed jobs first, because only an unmarked Backup makes a reconcile look for them.
func (p *reconcileContext) mark(ctx context.Context) error {
	if err := p.deleteAll(ctx, backupsv1alpha1.GroupVersion.WithKind("BackupJob"), p.failedJobs); err != nil {
		return err
	}
	return p.annotate(ctx, p.unmarked, deletionmark.Marked(p.plan.Name, p.successor))
}

func (p *reconcileContext) unmark(ctx context.Context) error {
	return p.annotate(ctx, p.staleMarks, deletionmark.Unmarked())
}

// annotate writes to Backups that are unchanged since they were read. A conflict repeats the whole evaluation.
func (p *reconcileContext) annotate(ctx context.Context, backups []target, annotations map[string]any) error {
	for _, t := range backups {
		if err := deletionmark.Patch(ctx, p.Client, types.NamespacedName{Namespace: p.plan.Namespace, Name: t.name}, t.version,
			annotations); err != nil {
			return err
		}
	}
	return nil
}

// deleteSnapshots deletes the EtcdSnapshots that have a Backup. Their objects in S3 stay.
func (p *reconcileContext) deleteSnapshots(ctx context.Context) error {
	return p.deleteAll(ctx, etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"), p.snapshots)
}

func (p *reconcileContext) deleteAll(ctx context.Context, kind schema.GroupVersionKind, targets []target) error {
	for _, t := range targets {
		o := apis.Metadata(kind)
		o.Namespace, o.Name = p.plan.Namespace, t.name
		err := p.Delete(ctx, o, client.Preconditions{UID: &t.uid}, actionlog.Quiet)
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return fmt.Errorf("delete %s %q: %w", kind.Kind, t.name, err)
		}
	}
	return nil
}
