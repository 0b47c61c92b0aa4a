package delegation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=kubernetesprotections,verbs=get;list;watch;create;patch;delete

const (
	// applicationTimeout limits one reconcile, so that a webhook that hangs in one namespace does not delay the others for long.
	applicationTimeout = 20 * time.Second
	// maxVerdictDelay is how long a change may wait for its reconcile before the stored verdict counts as outdated.
	maxVerdictDelay = time.Minute
)

// reconcileApplication maintains the references of an application and its KubernetesProtection. It makes no request unless one of them
// or a Backup of the etcd has changed.
func (c *Controllers) reconcileApplication(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, applicationTimeout)
	defer cancel()
	key := req.NamespacedName
	stored := false
	c.tracker.begin(key)
	defer func() { c.tracker.end(key, stored) }()

	facts := assessment.Application{Name: key.Name, Now: c.Now()}
	a, err := c.resolve(ctx, key.Namespace, key.Name)
	if fault.ClassOf(err) == fault.Terminal {
		facts.Refusal = &assessment.Refusal{Reason: fault.ReasonOf(err, ""), Message: err.Error()}
	} else if err != nil {
		return reconcile.Result{}, err
	}
	if a.controlPlane.UID == "" || !a.controlPlane.DeletionTimestamp.IsZero() {
		c.tracker.dependOn(key, dependencies{})
		err := c.deleteVerdict(ctx, key)
		stored = err == nil
		return reconcile.Result{}, err
	}
	var result reconcile.Result
	if c.tracker.dependOn(key, dependencies{dataStore: a.controlPlane.Status.Storage.DataStoreName, etcdNamespace: a.etcd.Namespace}) {
		result.RequeueAfter = coalesce // until now, their events did not reach this application
	}

	// The verdict is stored even if a reference cannot be written.
	var referencesErr error
	if facts.Refusal == nil {
		if facts.Sources, err = c.indexedSources(ctx, a); err != nil {
			return reconcile.Result{}, err
		}
	}
	references, err := c.referencesOf(ctx, a)
	if err != nil {
		return reconcile.Result{}, err
	}
	if facts.Refusal == nil {
		references, referencesErr = c.maintainReferences(ctx, a, facts.Sources, references)
	} else {
		referencesErr = c.deleteReferencesLeftBehind(ctx, a, inOtherNamespace(references, a))
	}
	for _, r := range references {
		facts.References = append(facts.References, assessment.Reference{
			Name: r.Name, Source: sourceUID(&r), Verification: r.Labels[backupsv1alpha1.LabelSourceProof],
		})
	}

	expires, err := c.storeVerdict(ctx, a, facts)
	stored = err == nil
	err = errors.Join(err, referencesErr)
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) { // it accepts no new object, so a retry cannot help
		return reconcile.Result{}, nil
	}
	if result.RequeueAfter == 0 && !expires.IsZero() {
		result.RequeueAfter = expires.Sub(facts.Now) + time.Second
	}
	return requeue(result.RequeueAfter, err)
}

// indexedSources summarizes the sources of an application. The Backups of a namespace are listed again only after one has changed.
func (c *Controllers) indexedSources(ctx context.Context, a application) (assessment.Sources, error) {
	slot := c.tracker.slotOf(a.etcd.Namespace)
	if slot.index == nil {
		index, err := assessment.IndexSources(func(visit func(*backupsv1alpha1.Backup)) error {
			return c.EachBackup(ctx, a.etcd.Namespace, visit)
		})
		if err != nil {
			return assessment.Sources{}, fmt.Errorf("read the Backups of namespace %s: %w", a.etcd.Namespace, err)
		}
		slot.index = index
	}
	return slot.index.Of(a.etcd.Name, a.controlPlane), nil
}

// storeVerdict completes the facts, and stores their assessment. It returns when that may change although no object does.
func (c *Controllers) storeVerdict(ctx context.Context, a application, facts assessment.Application) (expires time.Time, err error) {
	if !c.Verdicts {
		return time.Time{}, nil
	}
	facts.ControlPlane = a.controlPlane
	if a.etcd.Name != "" {
		etcd := &protectionv1alpha1.EtcdProtection{}
		if err := c.Get(ctx, a.etcd, etcd); client.IgnoreNotFound(err) != nil {
			return time.Time{}, fmt.Errorf("read EtcdProtection %s: %w", a.etcd, err)
		}
		if etcd.Status.Health != "" {
			facts.Etcd = &etcd.Status.Assessment
		}
		if facts.Restoring, err = c.isRestoring(ctx, a); err != nil {
			return time.Time{}, err
		}
	}
	assessed, expires := facts.Assess()
	return expires, c.writeVerdict(ctx, a, assessed)
}

// isRestoring reports whether an unfinished operation has stopped the application's control plane, or is writing its keys. One that
// waits, a dry run and a neighbor's restore explain no outage.
func (c *Controllers) isRestoring(ctx context.Context, a application) (bool, error) {
	stoppedBy := types.UID(a.controlPlane.Annotations[backupsv1alpha1.AnnotationAsleepFor])
	restores := &backupsv1alpha1.RestoreJobList{}
	if err := c.List(ctx, restores, client.InNamespace(a.etcd.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	for i := range restores.Items {
		job := &restores.Items[i]
		if job.Status.Phase.Terminal() {
			continue
		}
		if job.UID == stoppedBy || isWriting(job, a.controlPlane.UID) {
			return true, nil
		}
	}
	if stoppedBy == "" {
		return false, nil
	}
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := c.List(ctx, requests, client.InNamespace(a.etcd.Namespace)); err != nil && !meta.IsNoMatchError(err) {
		return false, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	return slices.ContainsFunc(requests.Items, func(r opsv1alpha1.EtcdOpsRequest) bool {
		return r.UID == stoppedBy && !r.Status.Phase.Terminal()
	}), nil
}

// isWriting reports whether a delegate writes the keys of a control plane, or waits for its API servers afterwards.
func isWriting(job *backupsv1alpha1.RestoreJob, controlPlane types.UID) bool {
	var target struct{ ControlPlaneUID types.UID }
	if job.Spec.Options == nil || json.Unmarshal(job.Spec.Options.Raw, &target) != nil {
		return false
	}
	reason := status.ReadyReason(job.Status.Conditions)
	started := reason == backupsv1alpha1.ReasonWriting || reason == backupsv1alpha1.ReasonWaking
	return started && target.ControlPlaneUID == controlPlane
}

// writeVerdict creates the KubernetesProtection, or patches it if it differs.
func (c *Controllers) writeVerdict(ctx context.Context, a application, assessed protectionv1alpha1.ApplicationAssessment) error {
	p := &protectionv1alpha1.KubernetesProtection{ObjectMeta: metav1.ObjectMeta{Namespace: a.Namespace, Name: a.Name}}
	if err := c.Get(ctx, a.ObjectKey, p); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read KubernetesProtection %s: %w", a.ObjectKey, err)
	}
	before := p.DeepCopy()
	p.OwnerReferences = a.ownerReferences()
	p.Status.ApplicationAssessment = assessed
	p.Status.ControllerNamespace = c.Namespace
	meta.SetStatusCondition(&p.Status.Conditions, readyCondition(assessed))

	var err error
	if p.ResourceVersion == "" {
		err = c.Create(ctx, p)
	} else if !equality.Semantic.DeepEqual(before, p) {
		err = c.Patch(ctx, p, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	}
	// If the cache is behind, its next event causes another reconcile.
	if err == nil || apierrors.IsAlreadyExists(err) || apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("write KubernetesProtection %s: %w", a.ObjectKey, err)
}

func readyCondition(assessed protectionv1alpha1.ApplicationAssessment) metav1.Condition {
	if len(assessed.Attention) == 0 {
		return metav1.Condition{Type: backupsv1alpha1.ConditionReady, Status: metav1.ConditionTrue, Reason: string(assessed.Protection)}
	}
	p := assessed.Attention[0]
	return metav1.Condition{Type: backupsv1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: p.Reason, Message: p.Message}
}

func (c *Controllers) deleteVerdict(ctx context.Context, key client.ObjectKey) error {
	if !c.Verdicts {
		return nil
	}
	p := &protectionv1alpha1.KubernetesProtection{}
	if err := c.Get(ctx, key, p); err != nil {
		return client.IgnoreNotFound(err)
	}
	return c.delete(ctx, p)
}

// OutdatedVerdicts returns the UIDs of the KubernetesProtections that are not current. outdatedEtcds are the namespaces whose
// EtcdProtections are not.
func (c *Controllers) OutdatedVerdicts(ctx context.Context, outdatedEtcds []string) ([]string, error) {
	due := c.Now().Add(-maxVerdictDelay)
	behind := c.tracker.matching(func(_ client.ObjectKey, t *tracked) bool {
		return t.isBehind(due) || slices.Contains(outdatedEtcds, t.etcdNamespace)
	})
	var uids []string
	for _, key := range behind {
		p := &protectionv1alpha1.KubernetesProtection{}
		err := c.Get(ctx, key, p)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read KubernetesProtection %s: %w", key, err)
		}
		uids = append(uids, string(p.UID))
	}
	slices.Sort(uids)
	return uids, nil
}
