package restorejob

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	k8slabels "k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/log"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// observeSpec finds the EtcdCluster to recreate, until the checkpoint holds it. It also checks the option tls against
// that cluster.
func observeSpec(ctx context.Context, rc *steps.Context) error {
	request := rc.State.Request
	if request == nil {
		return nil
	}
	found, err := findSpec(ctx, rc)
	if err != nil {
		return err
	}
	if found.cluster == nil {
		return nil
	}

	rc.Request.Spec = found.cluster
	rc.Request.Older = found.olderCheckpoint
	request.SpecFrom = found.from

	// An EtcdCluster may have no spec at all.
	request.Version, _, _ = unstructured.NestedString(found.cluster, "spec", "version")
	request.Replicas = etcdv1alpha2.DefaultReplicas
	if replicas, set := clusterspec.NestedInt(found.cluster, "spec", "replicas"); set {
		request.Replicas = replicas
	}

	// The option tls can be checked only against the spec. A job that will not start does not need that check.
	ending := rc.State.Job.Deleting || state.Terminal(rc.State)
	if ending || request.Options != nil {
		return nil
	}
	request.Options, err = replace.CheckTLSChange(ctx, rc, found.cluster, rc.Request.Options)
	return err
}

// foundSpec is an EtcdCluster to recreate, and where it comes from.
type foundSpec struct {
	// cluster is nil if no source has the spec.
	cluster map[string]any
	// from is one of the sources that package checkpoint lists, such as FromLive.
	from string
	// olderCheckpoint is set if the cluster comes from the checkpoint of an earlier restore.
	olderCheckpoint *checkpoint.Checkpoint
}

// findSpec takes the spec from the first of these sources that has it:
//
//  1. the live cluster
//  2. the checkpoint of an earlier restore that ended without a cluster, unless the Backup is newer
//  3. the Backup, with the metadata of the Helm manifest
//  4. the Helm manifest
//  5. that checkpoint, although the Backup is newer
func findSpec(ctx context.Context, rc *steps.Context) (foundSpec, error) {
	if rc.Cluster != nil {
		return foundSpec{cluster: clusterspec.Capture(rc.Cluster), from: checkpoint.FromLive}, nil
	}

	older, err := rc.Checkpoints.FindWithSpec(ctx, rc.Job.Namespace, rc.Application(), rc.Job.UID)
	if err != nil {
		return foundSpec{}, err
	}
	if older != nil && !backupIsNewerThan(rc, older) {
		return specFromCheckpoint(older), nil
	}

	manifest, err := clusterInHelmManifest(ctx, rc)
	if err != nil {
		return foundSpec{}, err
	}
	if spec := clusterspec.SpecFromBackup(rc.Request.Backup); spec != nil {
		cluster := buildCluster(rc, manifest, spec)
		keepTLS(cluster, manifest)
		if older != nil {
			keepTLS(cluster, older.Cluster)
		}
		return foundSpec{cluster: cluster, from: checkpoint.FromBackup}, nil
	}

	if manifest != nil {
		spec, _ := manifest["spec"].(map[string]any)
		return foundSpec{cluster: buildCluster(rc, manifest, spec), from: checkpoint.FromRelease}, nil
	}
	if older != nil {
		return specFromCheckpoint(older), nil
	}
	return foundSpec{}, nil
}

func specFromCheckpoint(older *checkpoint.Checkpoint) foundSpec {
	return foundSpec{
		cluster:         runtime.DeepCopyJSON(older.Cluster),
		from:            checkpoint.FromCheckpoint,
		olderCheckpoint: older,
	}
}

// keepTLS replaces spec.tls of cluster with spec.tls of trusted, if cluster would otherwise turn off a part of TLS. A
// user who may write Backups must not be able to turn TLS off through the spec in a Backup.
func keepTLS(cluster, trusted map[string]any) {
	if len(clusterspec.DroppedTLS(trusted, cluster)) == 0 {
		return
	}
	tls, _, _ := unstructured.NestedFieldNoCopy(trusted, "spec", "tls")
	// This cannot fail, because buildCluster has made spec a map.
	_ = unstructured.SetNestedField(cluster, tls, "spec", "tls")
}

// backupIsNewerThan reports whether the Backup was taken after an earlier restore had left its checkpoint. In that case
// the application had a cluster again: a user recreated it manually, or the namespace now belongs to another tenant.
func backupIsNewerThan(rc *steps.Context, older *checkpoint.Checkpoint) bool {
	return rc.Request.Backup.Spec.TakenAt.After(older.HoldsSpecSince())
}

// buildCluster returns an EtcdCluster with the given spec, and with the labels and annotations of the manifest. If Flux
// has deployed the release, it adds the metadata by which Helm recognizes the object as its own. manifest may be nil.
func buildCluster(rc *steps.Context, manifest, spec map[string]any) map[string]any {
	cluster := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	cluster.SetGroupVersionKind(clusterspec.Kind)
	cluster.SetNamespace(rc.Job.Namespace)
	cluster.SetName(rc.Application())

	// Merging with nil returns a copy that is never nil.
	rendered := &unstructured.Unstructured{Object: manifest}
	labels := k8slabels.Merge(rendered.GetLabels(), nil)
	annotations := k8slabels.Merge(rendered.GetAnnotations(), nil)
	if revision := lastDeployedRevision(rc); revision != nil {
		labels["app.kubernetes.io/managed-by"] = "Helm"
		annotations["meta.helm.sh/release-name"] = revision.Name
		annotations["meta.helm.sh/release-namespace"] = revision.Namespace
	}

	if len(labels) > 0 {
		cluster.SetLabels(labels)
	}
	if len(annotations) > 0 {
		cluster.SetAnnotations(annotations)
	}
	return cluster.Object
}

// lastDeployedRevision returns the newest revision of the Helm release that Flux has deployed, or nil.
func lastDeployedRevision(rc *steps.Context) *fluxv2.Snapshot {
	if rc.Release == nil {
		return nil
	}
	history := rc.Release.Typed.Status.History // Flux lists the newest revision first.
	for i := range history {
		revision := &history[i]
		if revision.Status == "deployed" || revision.Status == "superseded" {
			return revision
		}
	}
	return nil
}

// clusterInHelmManifest returns the EtcdCluster in the manifest of the Helm release, or nil if none can be read. The
// controller cannot list Secrets, so it takes the name of Helm's Secret from the HelmRelease.
func clusterInHelmManifest(ctx context.Context, rc *steps.Context) (map[string]any, error) {
	revision := lastDeployedRevision(rc)
	if revision == nil {
		return nil, nil
	}
	storageNamespace := cmp.Or(rc.Release.Typed.Status.StorageNamespace, rc.Job.Namespace)
	if storageNamespace != rc.Job.Namespace {
		return nil, nil
	}

	secret := &corev1.Secret{}
	name := helm.SecretName(revision.Name, revision.Version)
	err := rc.Reader.Get(ctx, rc.Key(name), secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the Helm release Secret %s: %w", name, err)
	}

	// If the Secret cannot be decoded, cluster is nil. The error is only logged, because another source may have the
	// spec.
	cluster, err := decodeClusterFromSecret(secret, rc.Application())
	if err != nil {
		log.FromContext(ctx).Info("cannot take the cluster's spec from the Helm release Secret",
			"secret", name, "problem", err.Error())
	}
	return cluster, nil
}

func decodeClusterFromSecret(secret *corev1.Secret, application string) (map[string]any, error) {
	release, err := helm.Decode(secret.Data["release"])
	if err != nil {
		return nil, err
	}
	return clusterspec.FromManifest(release.Manifest, application)
}
