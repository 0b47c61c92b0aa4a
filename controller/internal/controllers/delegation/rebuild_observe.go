package delegation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get

// rebuildState is the observed state of a job whose Backup is of a deleted control plane, the predecessor. Reading stops
// at the first fact that decides the next step.
type rebuildState struct {
	// applies is false for any other job.
	applies bool
	dryRun  bool
	// stopped reports that the application was recreated, and has yet to get data.
	stopped bool

	// leftover names an object of the deleted application that still exists.
	leftover string
	// absent reports that no application has the name, and plan says what the job creates.
	absent bool
	plan   string

	// needsHold reports that the successor has not served yet, and that only its values keep it from starting, if anything.
	needsHold bool
	// needsReplicas reports that the application still has the annotation with which it was created.
	needsReplicas bool
	// awaited names what the successor lacks for a restore, and overdue reports that the job's timeout has passed.
	awaited        string
	overdue        bool
	etcdIsStarting bool
}

// rebuild is what the actions work on that recreate an application.
type rebuild struct {
	*predecessor
	// helmRelease is nil if the application does not exist, and successor if its control plane does not.
	helmRelease *fluxv2.HelmRelease
	successor   *kamaji.ControlPlane
	// missingSecrets are the saved Secrets that have to be created, the CA last.
	missingSecrets []*corev1.Secret
}

func (rc *restoreContext) scaler() kamaji.Scaler {
	return kamaji.Scaler{Client: rc.Client, Reader: rc.Uncached, Job: rc.job.UID}
}

// findRebuild returns nil unless the control plane of a job's Backup is deleted, or its deletion has begun.
func (rc *restoreContext) findRebuild(ctx context.Context, reference *backupsv1alpha1.Backup) (*rebuild, error) {
	recorded, err := rc.recordedControlPlane(ctx, reference)
	if err != nil || recorded == nil {
		return nil, err
	}
	r := &rebuild{predecessor: recorded}
	if r.helmRelease, err = rc.readRelease(ctx, r.release()); err != nil {
		return nil, err
	}
	if r.successor, err = rc.scaler().Get(ctx, r.release().String()); err != nil {
		return nil, err
	}
	if r.successor != nil && r.successor.UID() == r.controlPlane.UID && r.beingDeleted() == "" {
		return nil, nil
	}
	r.identity, err = rc.identityOf(ctx, r.ObjectKey, r.controlPlane.UID)
	return r, err
}

// readRelease returns nil if there is no such HelmRelease.
func (rc *restoreContext) readRelease(ctx context.Context, key client.ObjectKey) (*fluxv2.HelmRelease, error) {
	release := &fluxv2.HelmRelease{}
	err := rc.Uncached.Get(ctx, key, release)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read HelmRelease %s: %w", key, err)
	}
	return release, nil
}

// beingDeleted names the application or its control plane if it is being deleted, and is otherwise empty.
func (r *rebuild) beingDeleted() string {
	switch {
	case r.helmRelease != nil && !r.helmRelease.DeletionTimestamp.IsZero():
		return fmt.Sprintf("application %q", r.Name)
	case r.successor != nil && r.successor.Deleting():
		return "its control plane"
	}
	return ""
}

// observeRebuild finds the next step towards a successor that can be restored, and then prepares the delegate. A terminal
// error refuses the job.
func (rc *restoreContext) observeRebuild(
	ctx context.Context, s *restoreState, options restoreOptions, reference *backupsv1alpha1.Backup,
) error {
	r := rc.rebuild
	s.rebuild.applies = true
	s.rebuild.dryRun = options.isDryRun()
	if err := checkRebuildOptions(options); err != nil {
		return err
	}
	// The moment of the deletion may not be recorded yet.
	if s.rebuild.leftover = r.beingDeleted(); s.rebuild.leftover != "" {
		return nil
	}
	s.rebuild.stopped = r.isStopped()

	startBackup, err := r.chooseState(options, reference)
	if err != nil {
		return err
	}
	s.otherRestore, err = cozystack.RunningRestore(ctx, rc.Uncached, []string{r.release().String()})
	if err != nil || s.otherRestore != "" {
		return err
	}

	if r.helmRelease == nil {
		return rc.observeAbsent(ctx, s, options)
	}
	ready, err := rc.observeSuccessor(ctx, s, options)
	if err != nil || !ready {
		return err
	}
	return rc.prepareRebuildDelegate(ctx, s, options, startBackup)
}

func (r *rebuild) isStopped() bool {
	createdStopped := r.helmRelease != nil && startsStopped(r.helmRelease, cozystack.ValuesOf(r.helmRelease))
	held := r.successor != nil && r.successor.AwaitsData()
	return createdStopped || held
}

// observeAbsent checks that the application can be created.
func (rc *restoreContext) observeAbsent(ctx context.Context, s *restoreState, options restoreOptions) (err error) {
	r := rc.rebuild
	if r.identity == nil {
		return r.refuseWithoutIdentity(rc.job)
	}
	if s.rebuild.leftover, err = rc.findLeftover(ctx); err != nil || s.rebuild.leftover != "" {
		return err
	}
	if !options.decoded().AllowMissingDisks {
		if err := rc.checkDisks(ctx, options); err != nil {
			return err
		}
	}
	if r.missingSecrets, err = rc.findMissingSecrets(ctx); err != nil {
		return err
	}
	if err := rc.tryCreation(ctx); err != nil {
		return err
	}
	s.rebuild.absent = true
	s.rebuild.plan = r.describe(options)
	return nil
}

// findLeftover names an object that the application's deletion has yet to remove, or returns "". The new application
// would adopt it, and then lose it.
func (rc *restoreContext) findLeftover(ctx context.Context) (string, error) {
	r := rc.rebuild
	if r.successor != nil {
		return "TenantControlPlane " + r.release().Name, nil
	}
	if err := rc.Uncached.Get(ctx, r.etcd, etcdv1alpha2.WholeCluster()); !apierrors.IsNotFound(err) {
		return "EtcdCluster " + r.etcd.Name, err
	}
	ofEtcd, err := cozystack.Leftovers(ctx, rc.Uncached, r.etcd)
	if err != nil {
		return "", err
	}
	if len(ofEtcd) > 0 {
		return ofEtcd[0].Kind + " " + ofEtcd[0].Name, nil
	}

	for _, name := range append(cozystack.IdentitySecrets(r.release().Name), cozystack.DataStoreSecret(r.release().Name)) {
		secret := apis.Metadata(corev1.SchemeGroupVersion.WithKind("Secret"))
		if err := rc.Uncached.Get(ctx, client.ObjectKey{Namespace: r.Namespace, Name: name}, secret); client.IgnoreNotFound(err) != nil {
			return "", fmt.Errorf("read Secret %s: %w", name, err)
		}
		if awaitsGarbageCollector := len(secret.OwnerReferences) > 0; awaitsGarbageCollector || !secret.DeletionTimestamp.IsZero() {
			return "Secret " + name, nil
		}
	}

	for _, pool := range returningPools(r.identity) {
		release, err := rc.readRelease(ctx, client.ObjectKey{Namespace: r.Namespace, Name: cozystack.PoolReleaseName(pool.Name)})
		if err != nil {
			return "", err
		}
		if release != nil && !release.DeletionTimestamp.IsZero() {
			return fmt.Sprintf("pool %q", pool.Name), nil
		}
	}
	return "", nil
}

// observeSuccessor reports whether the existing application can be restored now.
func (rc *restoreContext) observeSuccessor(ctx context.Context, s *restoreState, options restoreOptions) (ready bool, err error) {
	r := rc.rebuild
	since := slices.MaxFunc([]time.Time{rc.job.CreationTimestamp.Time, r.helmRelease.CreationTimestamp.Time}, time.Time.Compare)
	s.rebuild.overdue = rc.Now().Sub(since) > time.Duration(options.decoded().TimeoutSeconds)*time.Second

	if !options.decoded().DataOnly {
		known, err := rc.checkSameCluster(ctx)
		if err != nil {
			return false, err
		}
		if !known {
			s.rebuild.awaited = "the application's CA" + releaseProblem(r.helmRelease)
			return false, nil
		}
	}
	if r.successor == nil {
		s.rebuild.awaited = "the application's control plane" + releaseProblem(r.helmRelease)
		return false, nil
	}

	if !s.rebuild.dryRun {
		s.rebuild.needsHold = r.needsHold()
		s.rebuild.needsReplicas = cozystack.IsRebuilding(r.helmRelease)
		if s.rebuild.needsHold || s.rebuild.needsReplicas {
			return false, nil
		}
	}
	return rc.observeEtcd(ctx, s)
}

// needsHold reports whether the successor is known to have no data, and could start.
func (r *rebuild) needsHold() bool {
	observed := r.successor.Observed
	if r.successor.AwaitsData() {
		// Cluster API's provider may have set the replicas once more before it saw its pause.
		return observed.WantsServers || observed.OwnerActive()
	}
	// Kamaji sets up the prefix before it starts an API server.
	return observed.Prefix == "" || startsStopped(r.helmRelease, cozystack.ValuesOf(r.helmRelease))
}

// observeEtcd reports whether the successor has its prefix on the application's own etcd, and that etcd has started.
func (rc *restoreContext) observeEtcd(ctx context.Context, s *restoreState) (ready bool, err error) {
	r := rc.rebuild
	if r.successor.Observed.Prefix == "" {
		s.rebuild.awaited = "the application's etcd" + releaseProblem(r.helmRelease)
		return false, nil
	}
	cluster := &etcdv1alpha2.EtcdCluster{}
	err = rc.Uncached.Get(ctx, r.etcd, cluster)
	if apierrors.IsNotFound(err) {
		return false, r.refuseOtherEtcd()
	}
	if err != nil {
		return false, fmt.Errorf("read EtcdCluster %s: %w", r.etcd, err)
	}
	if cluster.Status.ClusterID == "" {
		s.rebuild.awaited = "the application's etcd"
		s.rebuild.etcdIsStarting = rc.Now().Sub(cluster.CreationTimestamp.Time) < time.Minute
		return false, nil
	}
	return true, nil
}

// releaseProblem returns why Flux has failed to install an application, in parentheses, or "".
func releaseProblem(release *fluxv2.HelmRelease) string {
	ready := meta.FindStatusCondition(release.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil || ready.Status != metav1.ConditionFalse {
		return ""
	}
	return " (" + status.Brief(ready.Message) + ")"
}

// prepareRebuildDelegate builds the delegate that moves the predecessor's keys to the successor.
func (rc *restoreContext) prepareRebuildDelegate(ctx context.Context, s *restoreState, options restoreOptions, startBackup string) error {
	r := rc.rebuild
	if r.successor.AwaitsData() {
		// An earlier restore would start the control plane, and this one would then overwrite new data without a copy.
		earlier, err := lock.RestoreClaims(ctx, rc.Uncached, r.etcd.Namespace, r.etcd.Name)
		if s.etcdBusy = len(earlier) > 0; err != nil || s.etcdBusy {
			return err
		}
		// The job has written the values twice. After further edits, a user may have started and stopped the cluster.
		if r.helmRelease.Generation <= 2 {
			options[joboptions.SafetySnapshot] = false
		}
	}

	bringsPools := r.successor.RestoredFrom() == "" && !options.decoded().DataOnly
	options[joboptions.FromPrefix] = r.prefix
	delegate, err := delegateFrom(rc.job, r.application, options, startBackup)
	if err != nil {
		return err
	}
	if bringsPools {
		delegate.Annotations[backupsv1alpha1.AnnotationRebuilding] = "true"
	}
	rc.delegateToCreate = delegate
	return nil
}

// observeRebuildDelegate reads what a job with a delegate still needs to know.
func (rc *restoreContext) observeRebuildDelegate(ctx context.Context, s *restoreState, delegate *backupsv1alpha1.RestoreJob) error {
	target := targetOf(delegate)
	if !target.ofPredecessor() {
		return nil
	}
	s.rebuild.applies = true
	s.rebuild.dryRun = joboptions.FieldsOf(delegate)[joboptions.DryRun] == true
	if !s.delegate.ended && !s.delegate.abandoned {
		return nil
	}
	// The delegate's options are not trusted to stay within the namespace.
	if namespace := rc.job.Namespace; delegate.Namespace != namespace || !strings.HasPrefix(target.ControlPlane, namespace+"/") {
		s.rebuild.applies = false
		return nil
	}
	successor, err := rc.scaler().Get(ctx, target.ControlPlane)
	rc.rebuild = &rebuild{successor: successor}
	s.rebuild.stopped = successor != nil && successor.AwaitsData()
	return err
}
