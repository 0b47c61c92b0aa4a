package cozystack

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// LabelHandBack is on the Job by which the chart waits before it goes, or gives etcds back to Cozystack's driver. While that Job is there, nothing new is begun.
const LabelHandBack = "cozy-etcd.io/hand-back"

// +kubebuilder:rbac:groups=batch,resources=jobs,namespace=system,verbs=list;watch

// HandingBack says why nobody here begins anything any more; empty: there is no such Job. The manager's cache has no other Jobs.
func (g *Guard) HandingBack(ctx context.Context) string {
	var list batchv1.JobList
	if err := g.Client.List(ctx, &list); err != nil || len(list.Items) == 0 {
		return ""
	}
	hook := &list.Items[0]
	return fmt.Sprintf("etcds are being handed back by Job %s/%s of the chart etcd-controller; to keep them, delete that Job", hook.Namespace, hook.Name)
}

// HandBack is what that Job runs.
type HandBack struct {
	Reader client.Reader // uncached
	Say    func(string)
	// Every is the time between two looks. The controller may have begun a last job just before it saw the Job, so that one look is not enough.
	Every time.Duration
}

// Wait ends when no job is under way that this controller has begun, and no member of an etcd is away for it, and names those that are.
func (h HandBack) Wait(ctx context.Context) error {
	said := ""
	for idle := 0; ; {
		now := h.look(ctx)
		if idle++; now != "" {
			idle = 0
		}
		if idle == 2 {
			h.Say("no job of this controller is under way")
			return nil
		}
		if now != "" && now != said {
			h.Say(now)
			said = now
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("given up: %s", said)
		case <-time.After(h.Every):
		}
	}
}

// look says what is waited for; empty: nothing.
func (h HandBack) look(ctx context.Context) string {
	jobs, err := h.underWay(ctx)
	switch {
	case err != nil:
		return fmt.Sprintf("it is not known whether jobs are under way: %v", err)
	case len(jobs) == 0:
		return ""
	case len(jobs) > most:
		return fmt.Sprintf("waiting for %s, and %d more", strings.Join(jobs[:most], ", "), len(jobs)-most)
	}
	return "waiting for " + strings.Join(jobs, ", ")
}

// most is how many jobs one message names.
const most = 10

// changing names members that an EtcdOpsRequest has restarted, since nobody else would give one its former values again that does not come back, and passwords that are
// half changed. All other requests go on with the next controller.
func (h HandBack) changing(ctx context.Context) ([]string, error) {
	members := &metav1.PartialObjectMetadataList{}
	members.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdMemberList"))
	if err := h.Reader.List(ctx, members); err != nil && !meta.IsNoMatchError(err) {
		return nil, fmt.Errorf("list EtcdMembers: %w", err)
	}
	var away []string
	for i := range members.Items {
		if m := &members.Items[i]; m.Annotations[opsv1alpha1.AnnotationUnderWay] != "" {
			away = append(away, "EtcdMember "+m.Namespace+"/"+m.Name+" (it was restarted and has to come back)")
		}
	}
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := h.Reader.List(ctx, requests); err != nil && !meta.IsNoMatchError(err) {
		return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	for i := range requests.Items {
		switch r := &requests.Items[i]; {
		case r.Spec.Type == opsv1alpha1.RotateAuth && r.Status.Phase == opsv1alpha1.Progressing:
			away = append(away, "EtcdOpsRequest "+r.Namespace+"/"+r.Name+" (etcd and its Secret must have the same password)")
		case migrating(r):
			away = append(away, "EtcdOpsRequest "+r.Namespace+"/"+r.Name+" (it has to scale its control planes back up)")
		}
	}
	return away, nil
}

// migrating reports whether a request may have control planes scaled down. It keeps its finalizer until they are scaled back up,
// and pauses for a hand-back only before it has scaled any down.
func migrating(r *opsv1alpha1.EtcdOpsRequest) bool {
	if r.Spec.Type != opsv1alpha1.StorageMigration && r.Spec.Type != opsv1alpha1.ReconfigureTLS {
		return false
	}
	ready := meta.FindStatusCondition(r.Status.Conditions, backupsv1alpha1.ConditionReady)
	paused := ready != nil && ready.Reason == opsv1alpha1.ReasonControllerLeaves
	return r.Status.StartedAt != nil && slices.Contains(r.Finalizers, opsv1alpha1.Finalizer) && !paused
}

// underWay names what this controller has begun and not ended, restores past their deletion first: without it, their tenants have no etcd.
func (h HandBack) underWay(ctx context.Context) ([]string, error) {
	others, err := h.changing(ctx)
	if err != nil {
		return nil, err
	}
	var restores backupsv1alpha1.RestoreJobList
	if err := h.Reader.List(ctx, &restores); meta.IsNoMatchError(err) {
		return others, nil // somebody has deleted the definitions, and all jobs with them
	} else if err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	var deleted []string
	for i := range restores.Items {
		job := &restores.Items[i]
		switch name := "RestoreJob " + job.Namespace + "/" + job.Name; {
		case RestoreJobBy(job) != Us:
		case meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted) != nil && !job.Status.Phase.Terminal():
			deleted = append(deleted, name+" (it has deleted its EtcdCluster and has to bring it back)")
		default:
			others = append(others, name)
		}
	}
	for next := ""; ; { // in pages, as there may be years of them
		var page backupsv1alpha1.BackupJobList
		if err := h.Reader.List(ctx, &page, client.Limit(500), client.Continue(next)); err != nil {
			return nil, fmt.Errorf("list BackupJobs: %w", err)
		}
		for i := range page.Items {
			if job := &page.Items[i]; BackupJobBy(job) == Us {
				others = append(others, "BackupJob "+job.Namespace+"/"+job.Name)
			}
		}
		if next = page.Continue; next == "" {
			return append(deleted, others...), nil
		}
	}
}
