package cozystack

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// LabelHandBack is set on the chart's hook Job, which runs before an uninstall or before etcd jobs return to the built-in driver. No
// new work starts while that Job exists.
const LabelHandBack = "cozy-etcd.io/hand-back"

// +kubebuilder:rbac:groups=batch,resources=jobs,namespace=system,verbs=list;watch

// HandBackMessage describes the hand-back in progress, or returns "" if there is none. The manager caches no other Jobs.
func (g *Guard) HandBackMessage(ctx context.Context) string {
	var list batchv1.JobList
	if err := g.Client.List(ctx, &list); err != nil || len(list.Items) == 0 {
		return ""
	}
	hook := &list.Items[0]
	return fmt.Sprintf("Job %s/%s of the chart etcd-controller is handing etcd management back; to cancel, delete that Job",
		hook.Namespace, hook.Name)
}

// HandBack is the command that the hook Job runs.
type HandBack struct {
	Reader client.Reader // uncached
	Print  func(string)
	// Interval is the time between two polls. One poll is not enough, because the controller may have started a job just before it
	// saw the hook Job.
	Interval time.Duration
}

// Wait blocks until this controller has no job in progress and no etcd member is down on its account. It prints what it waits for.
func (h HandBack) Wait(ctx context.Context) error {
	printed := ""
	for idle := 0; ; {
		pending := h.poll(ctx)
		if idle++; pending != "" {
			idle = 0
		}
		if idle == 2 {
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
	case len(jobs) > maxListed:
		return fmt.Sprintf("waiting for %s, and %d more", strings.Join(jobs[:maxListed], ", "), len(jobs)-maxListed)
	}
	return "waiting for " + strings.Join(jobs, ", ")
}

// maxListed is the number of jobs that one message names.
const maxListed = 10

// unfinishedChanges lists the EtcdOpsRequest work that must not be abandoned: restarted members that may need a rollback,
// half-rotated passwords and scaled-down control planes. The next controller can continue all other requests.
func (h HandBack) unfinishedChanges(ctx context.Context) ([]string, error) {
	members := apis.MetadataList(etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))
	if err := h.Reader.List(ctx, members); err != nil && !meta.IsNoMatchError(err) {
		return nil, fmt.Errorf("list EtcdMembers: %w", err)
	}
	var unfinished []string
	for i := range members.Items {
		if m := &members.Items[i]; m.Annotations[opsv1alpha1.AnnotationUnderWay] != "" {
			unfinished = append(unfinished, "EtcdMember "+m.Namespace+"/"+m.Name+" (it was restarted and must become healthy)")
		}
	}
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := h.Reader.List(ctx, requests); err != nil && !meta.IsNoMatchError(err) {
		return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	for i := range requests.Items {
		switch r := &requests.Items[i]; {
		case r.Spec.Type == opsv1alpha1.RotateAuth && r.Status.Phase == opsv1alpha1.Progressing:
			unfinished = append(unfinished, "EtcdOpsRequest "+r.Namespace+"/"+r.Name+" (etcd and its Secret must have the same password)")
		case migrating(r):
			unfinished = append(unfinished, "EtcdOpsRequest "+r.Namespace+"/"+r.Name+" (it must scale its control planes back up)")
		}
	}
	return unfinished, nil
}

// migrating reports whether a request may have control planes scaled down. It keeps its finalizer until they are scaled back up,
// and pauses for a hand-back only before it has scaled any down.
func migrating(r *opsv1alpha1.EtcdOpsRequest) bool {
	if r.Spec.Type != opsv1alpha1.StorageMigration && r.Spec.Type != opsv1alpha1.ReconfigureTLS {
		return false
	}
	paused := status.ReadyReason(r.Status.Conditions) == opsv1alpha1.ReasonControllerLeaves
	return r.Status.StartedAt != nil && slices.Contains(r.Finalizers, opsv1alpha1.Finalizer) && !paused
}

// wouldBeMisread reports whether the built-in driver would start a waiting job, but ignore its options or the name of its etcd. A failed
// request counts as yes.
func (h HandBack) wouldBeMisread(ctx context.Context, job *backupsv1alpha1.RestoreJob) bool {
	if RestoreJobOwner(job) != Unclaimed || backupsv1alpha1.IsDelegateName(job.Name) || !backupsv1alpha1.PossibleName(job.Spec.BackupRef.Name) {
		return false
	}
	backup, leases := &backupsv1alpha1.Backup{}, &coordinationv1.LeaseList{}
	if err := h.Reader.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}, backup); err != nil {
		return !apierrors.IsNotFound(err)
	}
	var options map[string]any
	_ = json.Unmarshal(ptr.Deref(job.Spec.Options, runtime.RawExtension{}).Raw, &options) // they may be absent
	delete(options, "restoreTimeoutSeconds")
	return backupstrategy.HoldsSnapshot(backup) && (len(options) > 0 || backup.Spec.ApplicationRef.Name != "etcd") &&
		(h.Reader.List(ctx, leases, client.MatchingFields{"metadata.name": LeaseName}) != nil || len(leases.Items) > 0)
}

// inProgress lists this controller's unfinished work. Restores that have deleted their cluster come first, because their tenants have
// no etcd until they finish.
func (h HandBack) inProgress(ctx context.Context) ([]string, error) {
	others, err := h.unfinishedChanges(ctx)
	if err != nil {
		return nil, err
	}
	var restores backupsv1alpha1.RestoreJobList
	if err := h.Reader.List(ctx, &restores); meta.IsNoMatchError(err) {
		return others, nil // the CRDs were deleted, and all jobs with them
	} else if err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	var deleted []string
	for i := range restores.Items {
		job := &restores.Items[i]
		switch name := "RestoreJob " + job.Namespace + "/" + job.Name; {
		case h.wouldBeMisread(ctx, job):
			others = append(others, name+" (delete it: Cozystack's built-in driver would replace the whole etcd named etcd)")
		case RestoreJobOwner(job) != ThisController:
			if slices.Contains(job.Finalizers, backupsv1alpha1.ResultFinalizer) {
				others = append(others, name+" (its result must reach its Kubernetes application)")
			}
		case meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted) != nil && !job.Status.Phase.Terminal():
			deleted = append(deleted, name+" (it has deleted its EtcdCluster and must recreate it)")
		default:
			others = append(others, name)
		}
	}
	for next := ""; ; { // paginated, because there may be years of history
		var page backupsv1alpha1.BackupJobList
		if err := h.Reader.List(ctx, &page, client.Limit(500), client.Continue(next)); err != nil {
			return nil, fmt.Errorf("list BackupJobs: %w", err)
		}
		for i := range page.Items {
			if job := &page.Items[i]; BackupJobOwner(job) == ThisController {
				others = append(others, "BackupJob "+job.Namespace+"/"+job.Name)
			}
		}
		if next = page.Continue; next == "" {
			return append(deleted, others...), nil
		}
	}
}
