package recreate

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// specChange changes an immutable field of the EtcdCluster by recreating the cluster.
type specChange struct {
	outcome string // such as "have their new volumes"
	field   string // the part of the spec that changes
	// describe names the new value, such as `StorageClass "fast"`.
	describe func(*handler.Context) string
	// apply changes a copy of the spec, and restoreOptions passes the same change to the RestoreJob.
	apply          func(*opsv1alpha1.EtcdOpsRequestSpec, *etcdv1alpha2.EtcdClusterSpec)
	restoreOptions func(*opsv1alpha1.EtcdOpsRequestSpec) map[string]any
	// check validates the changed cluster.
	check func(ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error)
}

// handler waits for spec.confirm, and stops the API servers before the backup so that no write is lost.
func (c specChange) handler() handler.Handler {
	due := func(h *handler.Context) string {
		if sourceMember(h) == nil {
			return ""
		}
		return "recreating the cluster with " + c.describe(h)
	}
	return handler.Handler{
		Outcome: c.outcome, Impact: handler.Online, ScalesDown: true, Admit: c.admit, Propose: c.propose,
		ClusterStep: &handler.ClusterStep{Due: due, Do: c.do},
		Current:     func(*handler.Context, *handler.Member) bool { return false },
		WaitingFor:  func(*handler.Context, *handler.Member) string { return "there is no healthy member to back up" },
	}
}

func (c specChange) do(ctx context.Context, h *handler.Context) error {
	if err := checkReady(ctx, h); err != nil {
		return withDeadline(h, err)
	}
	if err := scaleDown(ctx, h); err != nil {
		return withDeadline(h, err)
	}
	if taken, err := ensureBackup(ctx, h, sourceMember(h)); err != nil || taken {
		return withDeadline(h, err)
	}
	// No time limit: if the RestoreJob was created despite an error, its control planes must stay scaled down.
	return createRestoreJob(ctx, h, c.options(h))
}

func (c specChange) options(h *handler.Context) map[string]any {
	options := c.restoreOptions(&h.Request.Spec)
	options["unwritten"] = true
	return options
}

// withDeadline makes an error terminal once the timeout has passed, so that control planes do not stay down while it persists.
func withDeadline(h *handler.Context, err error) error {
	if err == nil || fault.ClassOf(err) == fault.Terminal || h.Now.Before(h.Request.Status.StartedAt.Add(h.Timeout)) {
		return err
	}
	return fault.Terminalf(opsv1alpha1.ReasonNotInTime, "the restore could not begin within %s, and nothing was deleted: %w", h.Timeout, err)
}

// sourceMember returns a healthy member to back up, preferably the leader.
func sourceMember(h *handler.Context) *handler.Member {
	var best *handler.Member
	for _, m := range h.Members {
		if m.Answer.HasLeader && h.Problem(m) == "" && (best == nil || m.Answer.IsLeader) {
			best = m
		}
	}
	return best
}

func clusterKey(h *handler.Context) string { return h.Cluster.Namespace + "/" + h.Cluster.Name }

func (c specChange) admit(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	if confirm := h.Request.Spec.Confirm; confirm != "" && confirm != clusterKey(h) {
		return handler.Refuse(opsv1alpha1.ReasonNotConfirmed,
			"spec.confirm is %q, and the EtcdCluster is %q: create another request with that value", confirm, clusterKey(h)), nil
	}
	if why := unstoppable(h); why != "" {
		return handler.Refuse(backupsv1alpha1.ReasonSleepRefused, "%s", why), nil
	}
	if refusal, err := c.checkGit(ctx, h); refusal != nil || err != nil {
		return refusal, err
	}
	changed := h.Cluster.DeepCopy()
	c.apply(&h.Request.Spec, &changed.Spec)
	if refusal, err := c.check(ctx, h, changed); refusal != nil || err != nil {
		return refusal, err
	}
	if refusal, err := dryRunCreate(ctx, h, changed); refusal != nil || err != nil {
		return refusal, err
	}
	place, err := backupRequest(ctx, h)
	if err != nil {
		return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, "spec.backupClassName: ")
	}
	err = precheck(ctx, h, place.Destination, c.options(h))
	return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, "the cluster could not be recreated: ")
}

// checkGit refuses a change that is not in Git. The Etcd would ask to revert it, which would cause a second outage.
func (c specChange) checkGit(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	inGit, err := h.GitSpec(ctx)
	if inGit == nil {
		return nil, err
	}
	changed := inGit.DeepCopy()
	c.apply(&h.Request.Spec, changed)
	if equality.Semantic.DeepEqual(changed, inGit) {
		return nil, nil
	}
	return handler.Refuse(opsv1alpha1.ReasonFollowsGit, "Etcd %q, which the EtcdCluster follows, does not specify %s: commit %s there",
		h.Cluster.Name, c.describe(h), c.field), nil
}

// dryRunCreate checks that the API server accepts the new spec. AlreadyExists is the expected result.
func dryRunCreate(ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	raw, err := runtime.DefaultUnstructuredConverter.ToUnstructured(changed)
	if err != nil {
		return nil, err
	}
	u := &unstructured.Unstructured{Object: map[string]any{"spec": raw["spec"]}}
	unstructured.RemoveNestedField(u.Object, "spec", "bootstrap")
	u.SetGroupVersionKind(h.RawCluster.GroupVersionKind())
	u.SetNamespace(changed.Namespace)
	u.SetName(changed.Name)
	err = h.Client.Create(ctx, u, client.DryRunAll)
	if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		return handler.Refuse(opsv1alpha1.ReasonSpecUnclear, "the API server would reject the EtcdCluster: %v", err), nil
	}
	return nil, nil // the RestoreJob checks all other errors before it deletes anything
}

// The downtime estimate is one step for the restore and one per member, plus all transfers to and from the store at a low rate.
const (
	perStep   = 30 * time.Second
	transfers = 7
	perSecond = 50 << 20
)

func (c specChange) propose(h *handler.Context) (p handler.Proposal) {
	size := h.LargestDatabase()
	downtime := time.Duration(1+h.Replicas)*perStep + time.Duration(transfers*size/perSecond)*time.Second
	affected := ""
	if n := len(h.ControlPlanes); n > 0 {
		affected = fmt.Sprintf(", also for the control planes on it (%d), whose API servers are stopped", n)
	}
	p.Summary = fmt.Sprintf("would recreate the cluster with %s and all its data. Estimated downtime: %s (%d MiB)%s. Stop all other writers",
		c.describe(h), downtime.Round(10*time.Second), size>>20, affected)
	p.Approval = fmt.Sprintf(`, then confirm with: kubectl -n %s patch etcdops %s --type=merge -p '{"spec":{"confirm":"%s"}}'`,
		h.Request.Namespace, h.Request.Name, clusterKey(h))
	return p
}
