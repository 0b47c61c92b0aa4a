package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const rowRestores = "Restores"

// placeholder stands for the names that only a real restore has.
const placeholder = "dry-run"

// notRunning are the values of the health with which an etcd has no settled cluster to replace.
var notRunning = []protectionv1alpha1.Health{
	protectionv1alpha1.Missing,
	protectionv1alpha1.ScaledToZero,
	protectionv1alpha1.Starting,
	protectionv1alpha1.Restoring,
}

// checkRestores runs those checks of a restore that need neither the snapshot nor a real Pod.
func (c *checker) checkRestores(ctx context.Context, r *result) error {
	etcds, err := c.etcds()
	if err != nil {
		return err
	}
	var running []*fleet.Etcd
	for _, e := range etcds {
		r.addProblems(e, protectionv1alpha1.AreaBackups, string(protectionv1alpha1.NotRestorable))
		if !slices.Contains(notRunning, e.Health) {
			running = append(running, e)
		}
	}
	controlPlanesOf := c.newControlPlaneLister(ctx)
	keysErr := c.checkEncryptionKeys(ctx, r, running, controlPlanesOf)
	checks, err := c.newRestoreChecks(ctx, controlPlanesOf)
	if err != nil {
		return err
	}

	findings := make([]result, len(etcds))
	var group errgroup.Group
	group.SetLimit(parallelRequests)
	for i, e := range etcds {
		switch {
		case e.Health == protectionv1alpha1.Missing:
			group.Go(func() error { return checks.runWithoutCluster(ctx, &findings[i], e) })
		case !slices.Contains(notRunning, e.Health):
			group.Go(func() error { return checks.run(ctx, &findings[i], e) })
		}
	}
	err = group.Wait()

	for _, found := range findings {
		r.Failures = append(r.Failures, found.Failures...)
		r.Warnings = append(r.Warnings, found.Warnings...)
	}
	r.Summary = "found no obstacle to recreating " + text.Count(len(running), "running etcd")
	return cmp.Or(err, keysErr)
}

// restoreChecks has the checks of a restore, configured as in the controller.
type restoreChecks struct {
	now             time.Time
	client          client.Client
	preflight       *preflight.Checks
	downloads       *downloadcheck.Checker
	fenceOptional   bool
	controlPlanesOf controlPlaneLister
}

func (c *checker) newRestoreChecks(ctx context.Context, controlPlanesOf controlPlaneLister) (*restoreChecks, error) {
	controller, err := c.requireController()
	if err != nil {
		return nil, err
	}
	dryRuns, err := c.newDryRunClient(controller)
	if err != nil {
		return nil, err
	}
	images, err := c.operatorImages(ctx, controller)
	if err != nil {
		return nil, err
	}
	knownImages := func(context.Context) (etcdoperator.Images, error) { return images, nil }

	return &restoreChecks{
		fenceOptional:   flagOf(controller, "allow-missing-fence") == "true",
		controlPlanesOf: controlPlanesOf,
		now:             c.now,
		client:          dryRuns,
		preflight:       &preflight.Checks{Reader: deps.Uncached{Reader: dryRuns}, Writer: dryRuns, Images: knownImages},
		downloads: &downloadcheck.Checker{
			Client:         dryRuns,
			Reader:         deps.Uncached{Reader: dryRuns},
			Image:          environmentOf(controller, "DOWNLOAD_CHECK_IMAGE"),
			PullSecrets:    strings.Fields(environmentOf(controller, "READER_PULL_SECRETS")),
			OperatorImages: knownImages,
		},
	}, nil
}

func (c *checker) operatorImages(ctx context.Context, controller *appsv1.Deployment) (etcdoperator.Images, error) {
	capabilities := etcdoperator.Capabilities{Reader: deps.Uncached{Reader: c}, Mapper: c.RESTMapper()}
	if namespace, name, configured := strings.Cut(flagOf(controller, "operator-deployment"), "/"); configured {
		capabilities.Deployment = client.ObjectKey{Namespace: namespace, Name: name}
	}
	return capabilities.Images(ctx)
}

// run adds each refusal to r. It returns the error of the first check that could not be made.
func (c *restoreChecks) run(ctx context.Context, r *result, e *fleet.Etcd) error {
	live := apis.Unstructured(clusterspec.Kind)
	if err := c.client.Get(ctx, client.ObjectKey{Namespace: e.Namespace, Name: e.Name}, live); err != nil {
		return client.IgnoreNotFound(err)
	}
	cluster, err := etcdv1alpha2.ClusterOf(live)
	if err != nil {
		return err
	}

	release, releaseErr := c.checkRelease(ctx, r, cluster)
	newest := c.newestBackupOf(ctx, e)
	recreation := preflight.Recreation{
		Cluster: cluster,
		Manifest: clusterspec.Recreated(&checkpoint.Checkpoint{
			Job:         checkpoint.Job{Namespace: e.Namespace, UID: placeholder},
			Application: e.Name,
			Cluster:     clusterspec.Capture(live),
			Source:      location.Source{S3Object: snapshotOf(newest)},
		}),
		Release:       release,
		ClusterExists: true,
		FenceOptional: c.fenceOptional,
		ReadyMembers:  int64(e.ReadyMembers),
		SnapshotBytes: e.MinRestoreBytes(),
		Now:           c.now,
	}
	checks := *c.preflight
	checks.Warn = func(message string) { r.warnf("%s/%s: This check %s.", e.Namespace, e.Name, message) }

	hasQuorum := e.ReadyMembers > e.Replicas/2
	outcomes := slices.AppendSeq([]error{releaseErr}, checks.Obstacles(ctx, recreation))
	if !snapshotOf(newest).Private {
		outcomes = append(outcomes, c.checkDownloadPod(ctx, r, cluster, hasQuorum))
	}

	replaceErr := reportRefusals(r, e, "Replace", outcomes...)
	liveErr := reportRefusals(r, e, "Live", c.checkScaleDowns(ctx, checks.For(cluster.Annotations), e)...)
	safetyErr := reportRefusals(r, e, "Replace or Live", checkSafetySnapshot(ctx, checks.For(cluster.Annotations), newest))
	return cmp.Or(replaceErr, liveErr, safetyErr)
}

// runWithoutCluster is run for an etcd whose EtcdCluster is gone. Its restore still needs the fence.
func (c *restoreChecks) runWithoutCluster(ctx context.Context, r *result, e *fleet.Etcd) error {
	if c.fenceOptional {
		return nil
	}
	return reportRefusals(r, e, "Replace",
		c.preflight.CheckFence(ctx, client.ObjectKey{Namespace: e.Namespace, Name: e.Name}))
}

// checkScaleDowns tries to stop and start each control plane of an etcd, and returns the outcomes.
func (c *restoreChecks) checkScaleDowns(ctx context.Context, checks *preflight.Checks, e *fleet.Etcd) []error {
	planes, err := c.controlPlanesOf(e)
	outcomes := []error{err}
	scaler := kamaji.Scaler{Reader: deps.Uncached{Reader: c.client}, Job: placeholder}
	for i := range planes {
		plane, err := scaler.Get(ctx, kamaji.QualifiedName(&planes[i]))
		if err == nil && plane != nil {
			err = checks.CheckScaleDown(ctx, scaler, []*kamaji.ControlPlane{plane})
		}
		outcomes = append(outcomes, err)
	}
	return outcomes
}

// reportRefusals adds the refusals among the outcomes of a method's checks to r. It returns the first other error.
func reportRefusals(r *result, e *fleet.Etcd, method string, outcomes ...error) error {
	var firstErr error
	for _, err := range outcomes {
		_, isSkipped := skipReason(err)
		refusal, isRefusal := errors.AsType[*fault.Error](err)
		if isSkipped || !isRefusal {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		// No period follows, because a refusal may end with a command.
		r.failf("%s/%s: A restore with the method %s would be refused (%s): %v",
			e.Namespace, e.Name, method, refusal.Reason, refusal)
	}
	return firstErr
}

// newestBackupOf returns an etcd's newest Backup, or nil if that Backup or its location cannot be read.
func (c *restoreChecks) newestBackupOf(ctx context.Context, e *fleet.Etcd) *restorableBackup {
	if e.NewestBackup == nil {
		return nil
	}
	backup := &backupsv1alpha1.Backup{}
	if err := c.client.Get(ctx, client.ObjectKey{Namespace: e.Namespace, Name: e.NewestBackup.Name}, backup); err != nil {
		return nil
	}
	object, err := backupstrategy.RestoreSource(backup)
	if err != nil {
		return nil
	}
	object.Private = object.Encrypted() // No key is read for a dry run, so the Backup's claim is enough.
	return &restorableBackup{Backup: backup, object: object}
}

// restorableBackup is a Backup with the location of its snapshot.
type restorableBackup struct {
	*backupsv1alpha1.Backup
	object backupstrategy.S3Object
}

// snapshotOf returns the object of a Backup, because a policy may restrict where a cluster starts from. Without a
// Backup, it returns a placeholder. Nothing is downloaded from either.
func snapshotOf(backup *restorableBackup) backupstrategy.S3Object {
	if backup != nil {
		return backup.object
	}
	return backupstrategy.S3Object{
		Endpoint:              "https://s3.invalid",
		Bucket:                placeholder,
		Key:                   placeholder,
		CredentialsSecretName: placeholder,
	}
}

// checkSafetySnapshot tries the EtcdSnapshot and the Backup that a restore of the given Backup would create.
func checkSafetySnapshot(ctx context.Context, checks *preflight.Checks, restored *restorableBackup) error {
	// The controller takes a snapshot for a private store without the operator.
	if restored == nil || restored.object.Private {
		return nil
	}
	job := &backupsv1alpha1.RestoreJob{
		Namespace: restored.Namespace, Name: placeholder, UID: placeholder,
	}
	snapshot, err := backupstrategy.NewSnapshot(backupstrategy.SnapshotRequest{
		Job:         job,
		Cluster:     restored.Spec.ApplicationRef.Name,
		Strategy:    restored.Spec.StrategyRef.Name,
		Destination: restored.object.Folder(),
	})
	if err != nil {
		return err
	}
	backup, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Name:           job.Name,
		Namespace:      job.Namespace,
		Labels:         backupstrategy.OwnerLabels(job),
		ApplicationRef: restored.Spec.ApplicationRef,
		Strategy:       restored.Spec.StrategyRef.Name,
		Destination:    restored.object.Folder(),
		Snapshot:       snapshot.Name,
		Artifact:       ptr.Deref(restored.Status.Artifact, backupsv1alpha1.BackupArtifact{}),
		TakenAt:        restored.Spec.TakenAt,
		Facts:          backupstrategy.FactsOf(restored.Spec.DriverMetadata),
	})
	if err != nil {
		return err
	}
	return checks.CheckSafetySnapshot(ctx, snapshot, backup)
}

// checkRelease checks that Flux could not undo a restore. It returns the HelmRelease if the restore would suspend it.
func (c *restoreChecks) checkRelease(
	ctx context.Context, r *result, cluster *etcdv1alpha2.EtcdCluster,
) (*unstructured.Unstructured, error) {
	key := flux.ReleaseOf(cluster)
	foreign := key.Namespace != cluster.Namespace
	if foreign {
		r.warnf("%s/%s belongs to HelmRelease %s of another namespace. "+
			"Suspend that release before a restore with the method Replace.", cluster.Namespace, cluster.Name, key)
	}

	object := fluxv2.WholeRelease()
	err := c.client.Get(ctx, key, object)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	release, err := flux.TypedRelease(object)
	if err != nil {
		return nil, err
	}
	if why := flux.UnsafeReason(release, flux.AppliedServerSide(cluster)); why != "" {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonReleaseUnsafe, "HelmRelease %q: %s", release.Name, why)
	}
	if foreign || release.DeletionTimestamp != nil {
		return nil, nil
	}
	return object, nil
}

// checkDownloadPod checks that the cluster's namespace admits the Pod of the download check.
func (c *restoreChecks) checkDownloadPod(
	ctx context.Context, r *result, cluster *etcdv1alpha2.EtcdCluster, hasQuorum bool,
) error {
	if c.downloads.Skipped(cluster) != nil {
		return nil
	}

	target := downloadcheck.Target{
		Cluster: cluster,
		Owner: metav1.OwnerReference{
			APIVersion: backupsv1alpha1.GroupVersion.String(),
			Kind:       "RestoreJob",
			Name:       placeholder,
			UID:        placeholder,
			Controller: new(true),
		},
	}
	target.Object.CredentialsSecretName = placeholder
	notCreated, err := c.downloads.Start(ctx, target)
	if err != nil {
		return err
	}
	if notCreated == nil {
		return c.checkPullSecrets(ctx, r, cluster)
	}

	if refusal := notCreated.Refusal(downloadresult.Stakes{ClusterExists: true, HasQuorum: hasQuorum}); refusal != nil {
		return fault.Terminalf(refusal.Reason, "%s", refusal.Message)
	}
	r.warnf("%s/%s: A restore with the method Replace would continue only while etcd has no quorum, because %s.",
		cluster.Namespace, cluster.Name, notCreated.Warning())
	return nil
}

// checkPullSecrets warns if the controller pulls its image with a Secret, and the Pod of the download check would have
// none. That is no failure, because the nodes may have credentials of their own.
func (c *restoreChecks) checkPullSecrets(ctx context.Context, r *result, cluster *etcdv1alpha2.EtcdCluster) error {
	needed := c.downloads.PullSecrets
	if len(needed) == 0 || len(cluster.Spec.ImagePullSecrets) > 0 {
		return nil
	}

	pod := &corev1.Pod{Namespace: cluster.Namespace}
	if err := pods.AddPullSecrets(ctx, c.client, pod, needed); err != nil {
		return err
	}
	account := &corev1.ServiceAccount{}
	err := c.client.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: "default"}, account)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the default ServiceAccount: %w", err)
	}

	if len(pod.Spec.ImagePullSecrets) == 0 && len(account.ImagePullSecrets) == 0 {
		r.warnf("Namespace %s lacks the controller's image pull Secret %s. Unless the nodes can pull %s without it, "+
			"a restore with the method Replace would be refused (%s). Copy the Secret to that namespace.",
			cluster.Namespace, strings.Join(needed, " or "), c.downloads.Image,
			backupsv1alpha1.ReasonDownloadNotChecked)
	}
	return nil
}
