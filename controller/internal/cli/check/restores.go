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
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const rowRestores = "Restores"

// notRunning are the values of the health with which an etcd has no settled cluster to replace.
var notRunning = []protectionv1alpha1.Health{
	protectionv1alpha1.Missing,
	protectionv1alpha1.ScaledToZero,
	protectionv1alpha1.Starting,
	protectionv1alpha1.Restoring,
}

// checkRestores runs those checks of a restore with the method Replace that need neither the snapshot nor a real Pod.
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
	checks, err := c.newRestoreChecks(ctx)
	if err != nil {
		return err
	}

	findings := make([]result, len(running))
	var group errgroup.Group
	group.SetLimit(parallelRequests)
	for i, e := range running {
		group.Go(func() error { return checks.run(ctx, &findings[i], e) })
	}
	err = group.Wait()

	for _, found := range findings {
		r.Failures = append(r.Failures, found.Failures...)
		r.Warnings = append(r.Warnings, found.Warnings...)
	}
	r.Summary = "found no obstacle to recreating " + text.Count(len(running), "running etcd")
	return err
}

// restoreChecks has the checks of a restore, configured as in the controller.
type restoreChecks struct {
	now       time.Time
	client    client.Client
	preflight *preflight.Checks
	downloads *downloadcheck.Checker
}

func (c *checker) newRestoreChecks(ctx context.Context) (*restoreChecks, error) {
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
		now:       c.now,
		client:    dryRuns,
		preflight: &preflight.Checks{Reader: dryRuns, Writer: dryRuns, Images: knownImages},
		downloads: &downloadcheck.Checker{
			Client:         dryRuns,
			Reader:         dryRuns,
			Image:          environmentOf(controller, "DOWNLOAD_CHECK_IMAGE"),
			PullSecrets:    strings.Fields(environmentOf(controller, "READER_PULL_SECRETS")),
			OperatorImages: knownImages,
		},
	}, nil
}

func (c *checker) operatorImages(ctx context.Context, controller *appsv1.Deployment) (etcdoperator.Images, error) {
	capabilities := etcdoperator.Capabilities{Reader: c}
	if namespace, name, configured := strings.Cut(flagOf(controller, "operator-deployment"), "/"); configured {
		capabilities.Deployment = client.ObjectKey{Namespace: namespace, Name: name}
	}
	return capabilities.Images(ctx)
}

// run adds each refusal to r. It returns the error of the first check that could not be made.
func (c *restoreChecks) run(ctx context.Context, r *result, e *fleet.Etcd) error {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := c.client.Get(ctx, client.ObjectKey{Namespace: e.Namespace, Name: e.Name}, cluster); err != nil {
		return client.IgnoreNotFound(err)
	}

	const (
		retainsVolumes = false
		clusterExists  = true
	)
	hasQuorum := e.ReadyMembers > e.Replicas/2
	outcomes := []error{
		c.checkRelease(ctx, r, cluster),
		etcd.CheckMemberSecrets(ctx, c.client, cluster, c.now),
		c.preflight.CheckStorageClass(ctx, cluster, retainsVolumes),
		c.preflight.CheckRecreation(ctx, cluster, clusterExists, e.MinRestoreBytes()),
		c.preflight.CheckNodes(ctx, cluster, int64(cluster.Status.ReadyMembers)),
		c.checkDownloadPod(ctx, r, cluster, hasQuorum),
	}

	var firstErr error
	for _, err := range outcomes {
		_, isSkipped := skipReason(err)
		refusal, isRefusal := errors.AsType[*fault.Error](err)
		if isSkipped || !isRefusal {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		r.failf("%s/%s: A restore with the method Replace would be refused (%s): %v.",
			e.Namespace, e.Name, refusal.Reason, refusal)
	}
	return firstErr
}

// checkRelease checks that Flux could not undo a restore.
func (c *restoreChecks) checkRelease(ctx context.Context, r *result, cluster *etcdv1alpha2.EtcdCluster) error {
	key := flux.ReleaseOf(cluster)
	if key.Namespace != cluster.Namespace {
		r.warnf("%s/%s belongs to HelmRelease %s of another namespace. "+
			"Suspend that release before a restore with the method Replace.", cluster.Namespace, cluster.Name, key)
	}

	release := &fluxv2.HelmRelease{}
	err := c.client.Get(ctx, key, release)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if why := flux.UnsafeReason(release, flux.AppliedServerSide(cluster)); why != "" {
		return fault.Terminalf(backupsv1alpha1.ReasonReleaseUnsafe, "HelmRelease %q: %s", release.Name, why)
	}
	return nil
}

// checkDownloadPod checks that the cluster's namespace admits the Pod of the download check.
func (c *restoreChecks) checkDownloadPod(
	ctx context.Context, r *result, cluster *etcdv1alpha2.EtcdCluster, hasQuorum bool,
) error {
	if c.downloads.Skipped(cluster) != nil {
		return nil
	}

	const placeholder = "dry-run"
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

	if refusal := notCreated.Refusal(downloadcheck.Stakes{ClusterExists: true, HasQuorum: hasQuorum}); refusal != nil {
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

	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace}}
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
