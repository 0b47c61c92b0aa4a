package delegation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=kubernetesprotections,verbs=get;list;watch;create;patch;delete

const (
	// applicationTimeout limits one reconcile, so that a webhook that hangs in one namespace does not delay the other
	// namespaces for long.
	applicationTimeout = 20 * time.Second
	// maxVerdictDelay is how long a change may wait for its reconcile before the stored verdict counts as outdated.
	maxVerdictDelay = time.Minute
)

// reconcileApplication maintains an application's references and its verdict. A reference is an application's Backup
// that points at a Backup of the etcd. The verdict is the assessment in the application's KubernetesProtection. It
// makes no request to the API server unless a reference, the verdict or a Backup of the etcd has changed, or
// kamaji.RestoreStateOf needs one.
func (c *Controllers) reconcileApplication(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, applicationTimeout)
	defer cancel()

	key := req.NamespacedName
	verdictStored := false
	c.tracker.beginReconcile(key)
	defer func() { c.tracker.endReconcile(key, verdictStored) }()

	facts := assessment.Application{Name: key.Name, Now: c.Now()}
	app, err := c.resolveApplication(ctx, key.Namespace, key.Name)
	if fault.ClassOf(err) == fault.Terminal {
		facts.Refusal = &assessment.Refusal{Reason: fault.ReasonOf(err, ""), Message: err.Error()}
	} else if err != nil {
		return reconcile.Result{}, err
	}
	served := facts.Refusal == nil

	// Even after a refusal, app has whatever was found. A missing control plane is an empty object, not nil.
	if app.isGone() {
		var none dependencies
		c.tracker.setDependencies(key, none)
		err := c.storeVerdictOfGone(ctx, app)
		verdictStored = err == nil
		return reconcile.Result{}, err
	}
	dependenciesChanged := c.tracker.setDependencies(key, dependencies{
		dataStore:     app.controlPlane.Status.Storage.DataStoreName,
		etcdNamespace: app.etcd.Namespace,
	})

	if served {
		facts.Sources, err = c.indexedSources(ctx, app)
		if err != nil {
			return reconcile.Result{}, err
		}
	}
	references, err := c.referencesOf(ctx, app)
	if err != nil {
		return reconcile.Result{}, err
	}
	// The verdict is stored even if a reference cannot be written, so this error is returned only afterwards.
	var referencesErr error
	if served {
		references, referencesErr = c.maintainReferences(ctx, app, facts.Sources, references)
	} else {
		referencesErr = c.deleteReferencesLeftBehind(ctx, app, referencesToOtherNamespaces(references, app))
	}
	facts.References = describeReferences(references)

	expires, verdictErr := c.storeVerdict(ctx, app, facts)
	verdictStored = verdictErr == nil
	err = errors.Join(verdictErr, referencesErr)
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		// A namespace that is being deleted accepts no new object, so a retry cannot help.
		return reconcile.Result{}, nil
	}
	if err != nil {
		return reconcile.Result{}, err
	}

	if dependenciesChanged {
		// Until now, the events of the new dependencies did not reach this application. One may have been missed.
		return reconcile.Result{RequeueAfter: coalesceDelay}, nil
	}
	if !expires.IsZero() {
		return reconcile.Result{RequeueAfter: expires.Sub(facts.Now) + time.Second}, nil
	}
	return reconcile.Result{}, nil
}

// describeReferences returns what the assessment needs to know of an application's references.
func describeReferences(references []cachedReference) []assessment.Reference {
	var described []assessment.Reference
	for _, reference := range references {
		described = append(described, assessment.Reference{
			Name:         reference.Name,
			Source:       sourceUID(&reference),
			Verification: reference.Labels[backupsv1alpha1.LabelSourceVerification],
		})
	}
	return described
}

// indexedSources summarizes the sources of an application. The Backups of a namespace are listed again only after one
// of them has changed.
func (c *Controllers) indexedSources(ctx context.Context, app application) (assessment.Sources, error) {
	slot := c.tracker.slotOf(app.etcd.Namespace)
	if slot.index == nil {
		index, err := assessment.IndexSources(func(visit func(*backupsv1alpha1.Backup)) error {
			return c.EachBackup(ctx, app.etcd.Namespace, visit)
		})
		if err != nil {
			return assessment.Sources{}, fmt.Errorf("read the Backups of namespace %s: %w", app.etcd.Namespace, err)
		}
		slot.index = index
	}
	return slot.index.Of(app.etcd.Name, app.controlPlane), nil
}

// storeVerdict adds the state of the control plane and of the etcd to the facts, assesses them, and stores the result.
// It returns the time at which the verdict may change even if no object changes, or zero.
func (c *Controllers) storeVerdict(
	ctx context.Context, app application, facts assessment.Application,
) (time.Time, error) {
	if !c.Verdicts {
		return time.Time{}, nil
	}

	facts.ControlPlane = app.controlPlane
	restore, err := assessment.ReadRestoreState(ctx, c.Uncached, app.controlPlane)
	if err != nil {
		return time.Time{}, err
	}
	facts.Restore = restore
	if app.etcd.Namespace == app.Namespace {
		facts.OwnedEtcd = app.etcd.Name
	}
	if app.etcd.Name != "" {
		etcd := &protectionv1alpha1.EtcdProtection{}
		if err := c.Get(ctx, app.etcd, etcd); client.IgnoreNotFound(err) != nil {
			return time.Time{}, fmt.Errorf("read EtcdProtection %s: %w", app.etcd, err)
		}
		if etcdIsAssessed := etcd.Status.Health != ""; etcdIsAssessed {
			facts.Etcd = &etcd.Status.Assessment
		}
		restoring, err := c.isRestoring(ctx, app, restore.StoppedBy)
		if err != nil {
			return time.Time{}, err
		}
		facts.Restoring = restoring
	}
	if !facts.Restoring && restore.AwaitsData {
		if facts.Restoring, err = c.isRebuilding(ctx, app); err != nil {
			return time.Time{}, err
		}
	}

	assessed, expires := facts.Assess()
	return expires, c.writeVerdict(ctx, app, assessed)
}

// isRestoring reports whether an unfinished operation has stopped the application's control plane, or is writing its
// keys. Only such an operation explains an outage. A waiting job, a dry run and the restore of another application do
// not. stoppedBy is the UID of the operation that has scaled the control plane to zero.
func (c *Controllers) isRestoring(ctx context.Context, app application, stoppedBy types.UID) (bool, error) {
	besideEtcd := client.InNamespace(app.etcd.Namespace)

	restores := &backupsv1alpha1.RestoreJobList{}
	if err := c.List(ctx, restores, besideEtcd, client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	for i := range restores.Items {
		job := &restores.Items[i]
		if job.Status.Phase.Terminal() {
			continue
		}
		if job.UID == stoppedBy || isWriting(job, app.controlPlane) {
			return true, nil
		}
	}
	if stoppedBy == "" {
		return false, nil
	}

	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := c.List(ctx, requests, besideEtcd); err != nil && !meta.IsNoMatchError(err) {
		return false, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	for i := range requests.Items {
		request := &requests.Items[i]
		if request.UID == stoppedBy && !request.Status.Phase.Terminal() {
			return true, nil
		}
	}
	return false, nil
}

// isWriting reports whether an etcd's RestoreJob writes the keys of a control plane, or waits for its API servers
// afterwards.
func isWriting(job *backupsv1alpha1.RestoreJob, controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
	if job.Spec.Options == nil {
		return false
	}
	target := targetOf(job)
	reason := status.ReadyReason(job.Status.Conditions)
	if target.ControlPlaneUID == "" {
		// A job of the etcd's owner may have stopped any control plane.
		return reason == backupsv1alpha1.ReasonWaking && assessment.IsNotReady(controlPlane)
	}
	writesHaveBegun := reason == backupsv1alpha1.ReasonWriting || reason == backupsv1alpha1.ReasonWaking
	return writesHaveBegun && target.writesTo(controlPlane)
}

// writeVerdict creates the KubernetesProtection, or patches it if it differs.
func (c *Controllers) writeVerdict(
	ctx context.Context, app application, assessed protectionv1alpha1.ApplicationAssessment,
) error {
	protection := &protectionv1alpha1.KubernetesProtection{
		Namespace: app.Namespace, Name: app.Name,
	}
	if err := c.Get(ctx, app.ObjectKey, protection); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read KubernetesProtection %s: %w", app.ObjectKey, err)
	}

	before := protection.DeepCopy()
	protection.OwnerReferences = nil
	if !app.isGone() {
		protection.OwnerReferences = reference.OwnedBy(app.Name, app.controlPlane.UID)
	}
	protection.Status.ApplicationAssessment = assessed
	protection.Status.ControllerNamespace = c.Namespace
	ready := assessment.ReadyCondition(assessed.Protection, assessed.Attention)
	meta.SetStatusCondition(&protection.Status.Conditions, ready)

	var err error
	if exists := protection.ResourceVersion != ""; !exists {
		err = c.Create(ctx, protection)
	} else if !equality.Semantic.DeepEqual(before, protection) {
		err = c.Patch(ctx, protection, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	}
	cacheIsBehind := apierrors.IsAlreadyExists(err) || apierrors.IsConflict(err) || apierrors.IsNotFound(err)
	if cacheIsBehind {
		// When the cache catches up, its event causes another reconcile.
		return nil
	}
	if err != nil {
		return fmt.Errorf("write KubernetesProtection %s: %w", app.ObjectKey, err)
	}
	return nil
}

// deleteVerdict deletes the KubernetesProtection of an application, if there is one.
func (c *Controllers) deleteVerdict(ctx context.Context, key client.ObjectKey) error {
	if !c.Verdicts {
		return nil
	}
	protection := &protectionv1alpha1.KubernetesProtection{}
	if err := c.Get(ctx, key, protection); err != nil {
		return client.IgnoreNotFound(err)
	}
	return c.deleteByUID(ctx, protection)
}

// OutdatedVerdicts returns the sorted UIDs of the KubernetesProtections that are outdated. outdatedEtcds are the
// namespaces with an outdated EtcdProtection. An application whose etcd is in such a namespace counts as outdated too.
func (c *Controllers) OutdatedVerdicts(ctx context.Context, outdatedEtcds []string) ([]string, error) {
	cutoff := c.Now().Add(-maxVerdictDelay)
	outdated := c.tracker.matching(func(_ client.ObjectKey, state *trackedApplication) bool {
		return state.isBehind(cutoff) || slices.Contains(outdatedEtcds, state.etcdNamespace)
	})

	var uids []string
	for _, key := range outdated {
		protection := &protectionv1alpha1.KubernetesProtection{}
		err := c.Get(ctx, key, protection)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read KubernetesProtection %s: %w", key, err)
		}
		uids = append(uids, string(protection.UID))
	}
	slices.Sort(uids)
	return uids, nil
}
