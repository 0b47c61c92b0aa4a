package cozystack

import (
	"context"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// LabelHandBack is set on the chart's hook Job, which runs before an uninstall or before etcd jobs return to the
// built-in driver. No new work starts while that Job exists.
const LabelHandBack = "cozy-etcd.io/hand-back"

// +kubebuilder:rbac:groups=batch,resources=jobs,namespace=system,verbs=list;watch

// HandBackMessage describes the hand-back in progress, or returns "" if there is none. It lists Jobs without a
// selector, because the manager caches only the Jobs that have LabelHandBack.
func (g *Guard) HandBackMessage(ctx context.Context) string {
	var list batchv1.JobList
	if err := g.Client.List(ctx, &list); err != nil {
		return ""
	}
	if len(list.Items) == 0 {
		return ""
	}

	hook := &list.Items[0]
	return fmt.Sprintf("Job %s/%s of the chart etcd-controller is handing etcd management back; "+
		"to cancel, delete that Job", hook.Namespace, hook.Name)
}

// HandBack is the command that the hook Job runs.
type HandBack struct {
	Reader deps.Uncached
	Print  func(string)
	// Interval is the time between two polls. One poll is not enough, because the controller may have started a job
	// just before it saw the hook Job.
	Interval time.Duration
}

// Wait blocks until this controller has no job in progress and no unfinished change, such as a restarted member that is
// not healthy yet. It prints what it waits for.
func (h HandBack) Wait(ctx context.Context) error {
	printed := ""
	idlePolls := 0
	for {
		pending := h.poll(ctx)
		if pending == "" {
			idlePolls++
		} else {
			idlePolls = 0
		}
		if idlePolls == idlePollsNeeded {
			h.Print("no job of this controller is in progress")
			return nil
		}

		if pending != "" && pending != printed {
			h.Print(pending)
			printed = pending
		}
		if !backoff.Sleep(ctx, h.Interval) {
			return fmt.Errorf("gave up: %s", printed)
		}
	}
}

// poll describes what is still in progress, or returns "".
func (h HandBack) poll(ctx context.Context) string {
	jobs, err := h.inProgress(ctx)
	switch {
	case err != nil:
		return fmt.Sprintf("cannot determine whether jobs are in progress: %v", err)
	case len(jobs) == 0:
		return ""
	}
	return "waiting for " + text.Some(jobs, maxListed)
}

// maxListed is the number of jobs that one message names.
const maxListed = 10

// idlePollsNeeded is the number of consecutive polls that must find no work in progress.
const idlePollsNeeded = 2

// backupJobPageSize is the number of BackupJobs that one request lists.
const backupJobPageSize = 500

// unfinishedChanges lists the EtcdOpsRequest work that must not be abandoned: restarted members that may need a
// rollback, half-rotated passwords and scaled-down control planes. Other requests are not listed, because the next
// controller can continue them.
func (h HandBack) unfinishedChanges(ctx context.Context) ([]string, error) {
	members := apis.MetadataList(etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))
	if err := h.Reader.List(ctx, members); err != nil && !meta.IsNoMatchError(err) {
		return nil, fmt.Errorf("list EtcdMembers: %w", err)
	}
	var unfinished []string
	for i := range members.Items {
		member := &members.Items[i]
		if member.Annotations[opsv1alpha1.AnnotationUnderWay] != "" {
			name := "EtcdMember " + member.Namespace + "/" + member.Name
			unfinished = append(unfinished, name+" (it was restarted and must become healthy)")
		}
	}

	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := h.Reader.List(ctx, requests); err != nil && !meta.IsNoMatchError(err) {
		return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	for i := range requests.Items {
		request := &requests.Items[i]
		name := "EtcdOpsRequest " + request.Namespace + "/" + request.Name
		switch {
		case request.Spec.Type == opsv1alpha1.RotateAuth && request.Status.Phase == opsv1alpha1.Progressing:
			unfinished = append(unfinished, name+" (etcd and its Secret must have the same password)")
		case mayHaveScaledDown(request):
			unfinished = append(unfinished, name+" (it must scale its control planes back up)")
		}
	}
	return unfinished, nil
}

// mayHaveScaledDown reports whether a request may have control planes scaled down. A request keeps its finalizer until
// they are scaled back up. A paused request has scaled none down, because a request pauses for a hand-back only before
// that step.
func mayHaveScaledDown(r *opsv1alpha1.EtcdOpsRequest) bool {
	if r.Spec.Type != opsv1alpha1.StorageMigration && r.Spec.Type != opsv1alpha1.ReconfigureTLS {
		return false
	}
	inProgress := r.Status.StartedAt != nil && slices.Contains(r.Finalizers, opsv1alpha1.Finalizer)
	paused := status.ReadyReason(r.Status.Conditions) == opsv1alpha1.ReasonControllerLeaves
	return inProgress && !paused
}

// isPendingEtcdRestore reports whether a job would restore an etcd, and has not started. Such a job must not be left to
// the built-in driver, which takes no safety snapshot, ignores the job's options, and always replaces the etcd that is
// named etcd. It does not matter whether that driver is running, because it may have been stopped only for a while.
func (h HandBack) isPendingEtcdRestore(ctx context.Context, job *backupsv1alpha1.RestoreJob) (bool, error) {
	// A delegate is a job that this controller has created for an etcd, on behalf of a Kubernetes application.
	if RestoreJobOwner(job) != Unclaimed || backupsv1alpha1.IsDelegateName(job.Name) {
		return false, nil
	}
	if !backupsv1alpha1.PossibleName(job.Spec.BackupRef.Name) {
		return false, nil
	}

	backup := &backupsv1alpha1.Backup{}
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}
	err := h.Reader.Get(ctx, key, backup)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read Backup %s: %w", key, err)
	}
	return backupstrategy.KindOf(backup).HoldsSnapshot(), nil
}

// inProgress lists this controller's unfinished work. Restores that have deleted their cluster come first, because
// their tenants have no etcd until they finish.
func (h HandBack) inProgress(ctx context.Context) ([]string, error) {
	others, err := h.unfinishedChanges(ctx)
	if err != nil {
		return nil, err
	}

	var restores backupsv1alpha1.RestoreJobList
	err = h.Reader.List(ctx, &restores)
	if meta.IsNoMatchError(err) {
		return others, nil // The CRDs were deleted, and all jobs with them.
	}
	if err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}

	var withoutCluster []string
	for i := range restores.Items {
		job := &restores.Items[i]
		name := "RestoreJob " + job.Namespace + "/" + job.Name
		deletedCluster := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted) != nil
		isPending, err := h.isPendingEtcdRestore(ctx, job)
		if err != nil {
			return nil, err
		}
		switch {
		case isPending:
			others = append(others, name+" (delete it: it no longer starts here, "+
				"and Cozystack's built-in driver would replace the whole etcd named etcd)")
		case RestoreJobOwner(job) != ThisController:
			if slices.Contains(job.Finalizers, backupsv1alpha1.ResultFinalizer) {
				others = append(others, name+" (its result must reach its Kubernetes application)")
			}
		case deletedCluster && !job.Status.Phase.Terminal():
			withoutCluster = append(withoutCluster, name+" (it has deleted its EtcdCluster and must recreate it)")
		default:
			others = append(others, name)
		}
	}

	backups, err := h.runningBackupJobs(ctx)
	if err != nil {
		return nil, err
	}
	return slices.Concat(withoutCluster, others, backups), nil
}

// runningBackupJobs names the BackupJobs that this controller has started and not finished. It lists the jobs in pages,
// because there may be years of history.
func (h HandBack) runningBackupJobs(ctx context.Context) ([]string, error) {
	var running []string
	next := ""
	for {
		var page backupsv1alpha1.BackupJobList
		if err := h.Reader.List(ctx, &page, client.Limit(backupJobPageSize), client.Continue(next)); err != nil {
			return nil, fmt.Errorf("list BackupJobs: %w", err)
		}
		for i := range page.Items {
			job := &page.Items[i]
			if BackupJobOwner(job) == ThisController {
				running = append(running, "BackupJob "+job.Namespace+"/"+job.Name)
			}
		}

		next = page.Continue
		if next == "" {
			return running, nil
		}
	}
}
