package steps

import (
	"context"
	"errors"
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/marks"
)

// recheckCozystackRestore is the polling interval for a restore of Cozystack's, which may be in another namespace.
const recheckCozystackRestore = 5 * time.Second

// These rules make a job without a checkpoint wait for a restore of Cozystack's. It holds nothing meanwhile, so that the
// job of one tenant delays neither repairs, nor backups, nor the restores of other control planes.
var (
	unmarkRule = Rule{
		Name: "Unmark",
		When: func(s state.Observed) bool { return s.AwaitsCozystack() && len(s.Marks.Marked) > 0 },
		Then: func(s state.Observed) Decision {
			return Do("Unmark", unmark, backupsv1alpha1.ReasonWaitingForCozystackRestore, "%s", s.Marks.OtherRestore)
		},
	}
	yieldLockRule = Rule{
		Name: "YieldLock",
		When: func(s state.Observed) bool { return s.AwaitsCozystack() && s.Lock.Mine },
		Then: func(s state.Observed) Decision {
			return Do("Unlock", unlock, backupsv1alpha1.ReasonWaitingForCozystackRestore, "%s", s.Marks.OtherRestore)
		},
	}
	awaitCozystackRule = Rule{
		Name: "AwaitCozystackRestore",
		When: state.Observed.AwaitsCozystack,
		Then: func(s state.Observed) Decision {
			return Decide.Wait(recheckCozystackRestore, backupsv1alpha1.ReasonWaitingForCozystackRestore,
				"%s: waiting until that has ended", s.Marks.OtherRestore)
		},
	}
)

var markRule = Rule{
	Name: "Mark",
	When: func(s state.Observed) bool { return len(s.Marks.Unmarked) > 0 },
	Then: func(state.Observed) Decision {
		return Do("Mark", mark, backupsv1alpha1.ReasonCapturing,
			"marking the control planes, so that Cozystack does not restore them meanwhile")
	},
}

var abortConcurrentRule = Rule{
	Name: "AbortConcurrent",
	When: func(s state.Observed) bool { return s.Marks.Conflict() != "" },
	Then: func(s state.Observed) Decision {
		return AbortWith(backupsv1alpha1.ReasonConcurrentRestore, "%s: %s. To restore, create a new RestoreJob",
			s.Marks.Conflict(), UnchangedNote(s))
	},
}

// ObserveMarks reads the job's marks, and then looks for a restore of Cozystack's. With that order, a job gets its
// checkpoint only if no such restore was running once all marks were set. It must run after the scope is resolved.
func ObserveMarks(ctx context.Context, rc *Context) error {
	var err error
	if rc.Contested, err = rc.contestedControlPlanes(ctx); err != nil {
		return err
	}

	facts := &rc.State.Marks
	// That flag is for platforms on which the controller may not annotate Namespaces.
	if !rc.MissingFence {
		facts.Marked, facts.Unmarked, err = marks.Find(ctx, rc.Uncached, rc.markHolder(), rc.Contested)
		if err != nil {
			return err
		}
	}
	facts.OtherRestore, err = cozystack.RunningRestore(ctx, rc.Uncached, rc.Contested)
	return err
}

// contestedControlPlanes returns the control planes that the job has yet to write, and that Cozystack could restore too.
// A Replace that has begun to delete the cluster has none: it must recreate the cluster in any case.
func (rc *Context) contestedControlPlanes(ctx context.Context) ([]string, error) {
	s := rc.State
	if s.Checkpoint != nil {
		if state.Reversible(s) || state.Writing(s) {
			return s.Checkpoint.Contested, nil
		}
		return nil, nil
	}

	options := rc.Request.Options
	willNotWrite := state.Terminal(s) || s.Job.Deleting || s.Request.Options != nil || options.DryRun
	// A quorum recovery is a repair, which never waits. A migration has set the marks itself.
	ofRequest := rc.Job.Annotations[backupsv1alpha1.AnnotationGeneratedJob] == rc.Job.Name
	switch {
	case willNotWrite || ofRequest:
		return nil, nil
	case options.Live() && !options.AllControlPlanes():
		return marks.Contested([]string{options.ControlPlane}), nil
	}

	all, err := rc.ControlPlaneNames(ctx, rc.Finder(), func(*kamajiv1alpha1.TenantControlPlane) bool { return true })
	if err != nil && !hasReadyQuorum(s) {
		return nil, nil //nolint:nilerr // nothing can write to this etcd, and its restore must not depend on Kamaji
	}
	return marks.Contested(all), err
}

func hasReadyQuorum(s state.Observed) bool {
	return s.Cluster != nil && int(s.Cluster.ReadyMembers) >= quorum.Of(int(s.Cluster.Replicas))
}

func (rc *Context) markHolder() marks.Holder {
	return marks.Holder{Namespace: rc.Job.Namespace, Claim: lock.RestoreClaim(rc.Job)}
}

func mark(ctx context.Context, rc *Context) error {
	namespaces := rc.State.Marks.Unmarked
	if err := rc.checkMarksRemovable(ctx, namespaces); err != nil {
		return err
	}
	err := marks.Set(ctx, rc.Client, rc.markHolder(), rc.Contested, namespaces)
	if marks.Denied(err) {
		return fault.Terminalf(backupsv1alpha1.ReasonFenceMissing,
			"%w. Nothing was changed. Upgrade the chart etcd-controller, give the Namespace what the policy requires, "+
				"or exempt the controller's ServiceAccount from that policy", err)
	}
	return err
}

// checkMarksRemovable refuses the job if admission would allow only one change of a Namespace.
func (rc *Context) checkMarksRemovable(ctx context.Context, namespaces []string) error {
	if rc.Cluster == nil || rc.Request.Options.SkipAdmissionChecks {
		return nil
	}
	checks := rc.Preflight().For(rc.Cluster.GetAnnotations())
	errs := make([]error, len(namespaces))
	members.InParallel(len(namespaces), func(i int) { errs[i] = checks.CheckNamespaceStamps(ctx, namespaces[i]) })
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("mark the control planes: %w", err)
	}
	return nil
}

func unmark(ctx context.Context, rc *Context) error {
	return marks.Remove(ctx, rc.Client, rc.markHolder(), rc.State.Marks.Marked...)
}
