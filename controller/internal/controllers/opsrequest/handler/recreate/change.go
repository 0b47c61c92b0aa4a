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

// Change is something that the API server lets nobody change of an EtcdCluster: only one that is made anew can have it.
type Change struct {
	// Did says what has become of the members, such as "have their new volumes".
	Did string
	// Field is the part of the spec that changes.
	Field string
	// Wish names what they have then, such as `StorageClass "fast"`.
	Wish func(*handler.Context) string
	// Apply changes a copy of the spec.
	Apply func(*opsv1alpha1.EtcdOpsRequestSpec, *etcdv1alpha2.EtcdClusterSpec)
	// Options tell the RestoreJob the same.
	Options func(*opsv1alpha1.EtcdOpsRequestSpec) map[string]any
	// Admit says what else speaks against it; changed is the cluster as it is to be.
	Admit func(ctx context.Context, w *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error)
}

// Operation stops the API servers first, so that nobody writes what the copy lacks. It does nothing before somebody has written which cluster is meant.
func (c Change) Operation() handler.Handler {
	return handler.Handler{
		Did: c.Did, Harmless: true, Sleeps: true, Admit: c.admit, Propose: c.propose,
		Current: func(*handler.Context, *handler.Member) bool { return false },
		Awaits: func(*handler.Context, *handler.Member) string {
			return "no member is healthy whose data could be copied"
		},
		Wide: &handler.Wide{
			Due: func(w *handler.Context) string {
				if source(w) == nil {
					return ""
				}
				return "making the etcd anew with " + c.Wish(w)
			},
			Do: c.do,
		},
	}
}

func (c Change) do(ctx context.Context, w *handler.Context) error {
	if err := readyFirst(ctx, w); err != nil {
		return inTime(w, err)
	}
	if err := sleepFirst(ctx, w); err != nil {
		return inTime(w, err)
	}
	if made, err := copied(ctx, w, source(w)); err != nil || made {
		return inTime(w, err)
	}
	// No time limit: if the RestoreJob was created despite an error, its control planes must stay scaled down.
	return leave(ctx, w, c.options(w))
}

func (c Change) options(w *handler.Context) map[string]any {
	options := c.Options(&w.Request.Spec)
	options["unwritten"] = true
	return options
}

// inTime gives up on what does not get ready: control planes must not stay away for that.
func inTime(w *handler.Context, err error) error {
	if err == nil || fault.ClassOf(err) == fault.Terminal || w.Now.Before(w.Request.Status.StartedAt.Add(w.Patience)) {
		return err
	}
	return fault.Terminalf(opsv1alpha1.ReasonNotInTime, "the restore could not begin within %s, and nothing was deleted: %w", w.Patience, err)
}

// source is a healthy member that has all data: the leader, where that can be.
func source(w *handler.Context) *handler.Member {
	var best *handler.Member
	for _, m := range w.Members {
		if m.Answer.HasLeader && w.Trouble(m) == "" && (best == nil || m.Answer.Leads) {
			best = m
		}
	}
	return best
}

func refuse(reason, format string, args ...any) *handler.Refusal {
	return &handler.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func named(w *handler.Context) string { return w.Cluster.Namespace + "/" + w.Cluster.Name }

func (c Change) admit(ctx context.Context, w *handler.Context) (*handler.Refusal, error) {
	if word := w.Request.Spec.Confirm; word != "" && word != named(w) {
		return refuse(opsv1alpha1.ReasonNotConfirmed, "spec.confirm is %q, and the EtcdCluster is %q: write that, in another request", word, named(w)), nil
	}
	if why := unstoppable(w); why != "" {
		return refuse(backupsv1alpha1.ReasonSleepRefused, "%s", why), nil
	}
	if refusal, err := c.againstGit(ctx, w); refusal != nil || err != nil {
		return refusal, err
	}
	changed := w.Cluster.DeepCopy()
	c.Apply(&w.Request.Spec, &changed.Spec)
	if refusal, err := c.Admit(ctx, w, changed); refusal != nil || err != nil {
		return refusal, err
	}
	if refusal, err := rehearse(ctx, w, changed); refusal != nil || err != nil {
		return refusal, err
	}
	place, err := Place(ctx, w)
	if err != nil {
		return handler.Terminal(err, "spec.backupClassName: ")
	}
	return handler.Terminal(precheck(ctx, w, place.Destination, c.options(w)), "the cluster could not be recreated: ")
}

// againstGit refuses what the Etcd in Git does not say, or says no longer: it would ask for the way back, and so for a second outage.
func (c Change) againstGit(ctx context.Context, w *handler.Context) (*handler.Refusal, error) {
	wish, err := w.InGit(ctx)
	if wish == nil {
		return nil, err
	}
	changed := wish.DeepCopy()
	c.Apply(&w.Request.Spec, changed)
	if equality.Semantic.DeepEqual(changed, wish) {
		return nil, nil
	}
	return refuse(opsv1alpha1.ReasonFollowsGit, "Etcd %q, which the EtcdCluster follows, does not ask for %s: commit %s there", w.Cluster.Name, c.Wish(w), c.Field), nil
}

// rehearse asks the API server whether it takes the new spec. That a cluster of the name is there is the pass.
func rehearse(ctx context.Context, w *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	raw, err := runtime.DefaultUnstructuredConverter.ToUnstructured(changed)
	if err != nil {
		return nil, err
	}
	u := &unstructured.Unstructured{Object: map[string]any{"spec": raw["spec"]}}
	unstructured.RemoveNestedField(u.Object, "spec", "bootstrap")
	u.SetGroupVersionKind(w.Whole.GroupVersionKind())
	u.SetNamespace(changed.Namespace)
	u.SetName(changed.Name)
	err = w.Client.Create(ctx, u, client.DryRunAll)
	if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		return refuse(opsv1alpha1.ReasonSpecUnclear, "the API server would not take the EtcdCluster: %v", err), nil
	}
	return nil, nil // whatever else keeps it from being made is looked at by the RestoreJob, before anything is deleted
}

func largest(w *handler.Context) int64 {
	var size int64
	for _, m := range w.Members {
		size = max(size, m.Answer.DBSize)
	}
	return size
}

// What a restore takes: half a minute, and as much for each member that joins, beside the data, which go to the store or come from there seven times; so fast at least.
const (
	perStep   = 30 * time.Second
	transfers = 7
	perSecond = 50 << 20
)

func (c Change) propose(w *handler.Context) string {
	size := largest(w)
	takes := time.Duration(1+w.Size)*perStep + time.Duration(transfers*size/perSecond)*time.Second
	planes := ""
	if n := len(w.Planes); n > 0 {
		planes = fmt.Sprintf(", and so are the control planes on it (%d), whose API servers it stops", n)
	}
	return fmt.Sprintf("would make the etcd anew with %s, and with all its data. It is away for about %s (%d MiB)%s. Stop whoever else writes there. To let it go: "+
		"kubectl -n %s patch etcdops %s --type=merge -p '{\"spec\":{\"confirm\":\"%s\"}}'", c.Wish(w), takes.Round(10*time.Second), size>>20, planes, w.Request.Namespace, w.Request.Name, named(w))
}
