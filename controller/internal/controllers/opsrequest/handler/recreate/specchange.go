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
	// outcome becomes Handler.Outcome, such as "have their new volumes".
	outcome string
	// field is the part of the spec that changes, such as "spec.storage".
	field string
	// describe names the new value, such as `volumes of StorageClass "fast"`.
	describe func(*handler.Context) string
	// apply makes the requested change in a copy of the cluster's spec.
	apply func(*opsv1alpha1.EtcdOpsRequestSpec, *etcdv1alpha2.EtcdClusterSpec)
	// restoreOptions returns the options with which the RestoreJob makes the same change.
	restoreOptions func(*opsv1alpha1.EtcdOpsRequestSpec) map[string]any
	// check validates the changed cluster.
	check func(ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error)
}

// handler returns the handler for the change. Its request waits for spec.confirm, and stops the API servers before the
// backup so that no write is lost.
func (c specChange) handler() handler.Handler {
	return handler.Handler{
		Outcome:     c.outcome,
		Impact:      handler.Online,
		ScalesDown:  true,
		Admit:       c.admit,
		Propose:     c.propose,
		ClusterStep: &handler.ClusterStep{Due: c.dueStep, Do: c.takeStep, CleanUp: cleanUpDownloadCheck},
		// No existing member ever gets the change, because the RestoreJob replaces all members.
		Current: func(*handler.Context, *handler.Member) bool { return false },
		// The request waits only while no step is due.
		WaitingFor: func(*handler.Context, *handler.Member) string { return "there is no healthy member to back up" },
	}
}

func (c specChange) dueStep(h *handler.Context) string {
	if sourceMember(h) == nil {
		return ""
	}
	return "recreating the cluster with " + c.describe(h)
}

// takeStep scales the control planes to zero, takes the backup and creates the RestoreJob, over several reconciles.
func (c specChange) takeStep(ctx context.Context, h *handler.Context) error {
	if err := h.MarkControlPlanes(ctx); err != nil {
		return terminalAfterTimeout(h, err)
	}
	if err := checkBeforeScaleDown(ctx, h); err != nil {
		return terminalAfterTimeout(h, err)
	}
	if err := scaleDown(ctx, h); err != nil {
		return terminalAfterTimeout(h, err)
	}

	takenNow, err := ensureBackup(ctx, h, sourceMember(h))
	if err != nil {
		return terminalAfterTimeout(h, err)
	}
	if takenNow {
		return nil
	}

	// This error does not go through terminalAfterTimeout. The RestoreJob may exist despite the error, and the control
	// planes must then stay scaled down.
	return createRestoreJob(ctx, h, c.jobOptions(h))
}

// jobOptions returns the options of the RestoreJob for this change.
func (c specChange) jobOptions(h *handler.Context) map[string]any {
	options := c.restoreOptions(&h.Request.Spec)
	// This makes the restore refuse to delete the cluster if a client has written to it since the backup.
	options["unwritten"] = true
	return options
}

// terminalAfterTimeout makes an error terminal once the request's timeout has passed, so that control planes do not
// stay down for as long as the error persists.
func terminalAfterTimeout(h *handler.Context, err error) error {
	if fault.ClassOf(err) == fault.Terminal {
		return err
	}
	if deadline := h.Request.Status.StartedAt.Add(h.Timeout); h.Now.Before(deadline) {
		return err
	}
	return fault.Terminalf(opsv1alpha1.ReasonNotInTime,
		"the restore could not begin within %s, and nothing was deleted: %w", h.Timeout, err)
}

// sourceMember returns a healthy member to back up, preferably the leader. It returns nil if there is none.
func sourceMember(h *handler.Context) *handler.Member {
	var best *handler.Member
	for _, m := range h.Members {
		if !m.Answer.HasLeader || !h.Healthy(m) {
			continue
		}
		if best == nil || m.Answer.IsLeader {
			best = m
		}
	}
	return best
}

// confirmation returns the value of spec.confirm that approves the request.
func confirmation(h *handler.Context) string {
	return h.Cluster.Namespace + "/" + h.Cluster.Name
}

// admit refuses a change that is known to fail, before any control plane is scaled down.
func (c specChange) admit(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	if confirm := h.Request.Spec.Confirm; confirm != "" && confirm != confirmation(h) {
		return handler.Refuse(opsv1alpha1.ReasonNotConfirmed,
			"spec.confirm is %q, and the EtcdCluster is %q: create another request with that value",
			confirm, confirmation(h)), nil
	}
	if neverStarted(h) {
		return handler.Refuse(opsv1alpha1.ReasonNeverStarted,
			"EtcdCluster %q has not started, so it cannot be backed up. If no member ever ran, it holds no data: "+
				"run kubectl -n %s delete etcdcluster %[1]s, and install it again with %[3]s",
			h.Cluster.Name, h.Cluster.Namespace, c.describe(h)), nil
	}
	if why := whyNoScaleDown(h); why != "" {
		return handler.Refuse(backupsv1alpha1.ReasonSleepRefused, "%s", why), nil
	}

	changed := h.Cluster.DeepCopy()
	c.apply(&h.Request.Spec, &changed.Spec)
	return handler.FirstRefusal(
		func() (*handler.Refusal, error) { return c.checkGit(ctx, h) },
		func() (*handler.Refusal, error) { return c.check(ctx, h, changed) },
		func() (*handler.Refusal, error) { return dryRunCreate(ctx, h, changed) },
		func() (*handler.Refusal, error) { return c.checkRestore(ctx, h) },
	)
}

// neverStarted reports whether the cluster was created empty, and no member is known to have served. A cluster that
// starts from a snapshot is left to its RestoreJob.
func neverStarted(h *handler.Context) bool {
	_, restored, _ := unstructured.NestedFieldNoCopy(h.RawCluster.Object, "spec", "bootstrap")
	return h.Cluster.Status.ClusterID == "" && !restored && sourceMember(h) == nil
}

// checkGit refuses a change that is not in Git, if the cluster is in GitOps mode. The Etcd from Git would ask to revert
// the change, which would cause a second outage.
func (c specChange) checkGit(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	inGit, err := h.GitSpec(ctx)
	if err != nil {
		return nil, err
	}
	if inGit == nil {
		return nil, nil
	}

	changed := inGit.DeepCopy()
	c.apply(&h.Request.Spec, changed)
	if committed := equality.Semantic.DeepEqual(changed, inGit); committed {
		return nil, nil
	}
	return handler.Refuse(opsv1alpha1.ReasonFollowsGit,
		"Etcd %q, which the EtcdCluster follows, does not specify %s: commit %s there",
		h.Cluster.Name, c.describe(h), c.field), nil
}

// dryRunCreate checks that the API server accepts the new spec. The cluster still exists, so AlreadyExists is the
// expected result.
func dryRunCreate(
	ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster,
) (*handler.Refusal, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(changed)
	if err != nil {
		return nil, err
	}
	cluster := &unstructured.Unstructured{Object: map[string]any{"spec": fields["spec"]}}
	// spec.bootstrap describes how the existing cluster was created. The RestoreJob sets its own.
	unstructured.RemoveNestedField(cluster.Object, "spec", "bootstrap")
	cluster.SetGroupVersionKind(h.RawCluster.GroupVersionKind())
	cluster.SetNamespace(changed.Namespace)
	cluster.SetName(changed.Name)
	cluster.SetLabels(changed.Labels)
	cluster.SetAnnotations(changed.Annotations)

	err = h.Client.Create(ctx, cluster, client.DryRunAll)
	if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		return handler.Refuse(opsv1alpha1.ReasonSpecUnclear,
			"the API server would reject the EtcdCluster: %v", err), nil
	}
	return nil, nil // The RestoreJob checks for all other errors before it deletes anything.
}

// checkRestore refuses a request whose backup has no destination, or whose RestoreJob or scale-down would be refused.
func (c specChange) checkRestore(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	request, err := backupRequest(ctx, h)
	if err != nil {
		return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, "spec.backupClassName: ")
	}
	err = precheck(ctx, h, request.Destination, c.jobOptions(h))
	if err == nil {
		err = dryRunScaleDown(ctx, h)
	}
	if err == nil {
		err = dryRunHandOver(ctx, h, request, c.jobOptions(h))
	}
	return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, "the cluster could not be recreated: ")
}

// These constants estimate the downtime of a recreation.
const (
	// stepDuration is counted once for the restore, and once for each member.
	stepDuration = 30 * time.Second
	// snapshotTransfers is how often the data is uploaded to the store or downloaded from it.
	snapshotTransfers = 7
	// transferBytesPerSecond is a deliberately low rate.
	transferBytesPerSecond = 50 << 20
)

func estimateDowntime(replicas int, databaseSize int64) time.Duration {
	steps := time.Duration(1+replicas) * stepDuration
	transfers := time.Duration(snapshotTransfers*databaseSize/transferBytesPerSecond) * time.Second
	return (steps + transfers).Round(10 * time.Second)
}

func (c specChange) propose(h *handler.Context) handler.Proposal {
	size := h.LargestDatabase()
	sizeMiB := size >> 20
	affected := ""
	if n := len(h.ControlPlanes); n > 0 {
		affected = fmt.Sprintf(", also for the control planes on it (%d), whose API servers are stopped", n)
	}

	var proposal handler.Proposal
	proposal.Summary = fmt.Sprintf("would recreate the cluster with %s and all its data. "+
		"Estimated downtime: %s (%d MiB)%s. Stop all other writers",
		c.describe(h), estimateDowntime(h.Replicas, size), sizeMiB, affected)
	proposal.Approval = fmt.Sprintf(
		`, then confirm with: kubectl -n %s patch etcdops %s --type=merge -p '{"spec":{"confirm":"%s"}}'`,
		h.Request.Namespace, h.Request.Name, confirmation(h))
	return proposal
}
