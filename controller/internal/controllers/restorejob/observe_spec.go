package restorejob

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	k8slabels "k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// observeSpec finds the EtcdCluster to recreate, until the checkpoint holds it. It also checks the option tls against
// that cluster.
func observeSpec(ctx context.Context, rc *steps.Context) error {
	request := rc.State.Request
	ending := rc.State.Job.Deleting || state.Terminal(rc.State)
	if request == nil || ending {
		return nil
	}
	found, err := findSpec(ctx, rc)
	if err != nil {
		return err
	}
	if found.cluster == nil {
		return nil
	}

	if rc.Cluster == nil {
		found.keepIsolatingVersion(rc.Request.Backup)
	}

	rc.Request.Spec = found.cluster
	rc.Request.SpecWarning = found.warning
	rc.Request.Older = found.olderCheckpoint
	request.SpecFrom = found.from

	// An EtcdCluster may have no spec at all.
	request.Version, _, _ = unstructured.NestedString(found.cluster, "spec", "version")
	request.Replicas = etcdv1alpha2.DefaultReplicas
	if replicas, set := clusterspec.NestedInt(found.cluster, "spec", "replicas"); set {
		request.Replicas = replicas
	}

	// The option tls can be checked only against the spec.
	if request.Options != nil {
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
	// warning says which settings the cluster may lack, or is empty.
	warning string
	// olderCheckpoint is set if the cluster comes from the checkpoint of an earlier restore.
	olderCheckpoint *checkpoint.Checkpoint
}

// keepIsolatingVersion gives a shared etcd the version that took the Backup, if that can keep control planes apart and
// the spec's cannot. The restore would otherwise be refused, and without an EtcdCluster no user can edit that spec.
func (f *foundSpec) keepIsolatingVersion(backup *backupsv1alpha1.Backup) {
	if backup == nil {
		return
	}
	inSpec, _, _ := unstructured.NestedString(f.cluster, "spec", "version")
	needed := rolloutdiff.SecurityFixFor(inSpec)
	ran := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion]
	minor, _, _ := strings.CutLast(needed, ".")
	ranIsolated := strings.HasPrefix(ran, minor+".") && rolloutdiff.SecurityFixFor(ran) == ""
	if needed == "" || !ranIsolated || len(backupstrategy.ControlPlanesIn(backup)) < 2 {
		return
	}

	// This cannot fail, because the spec has a version.
	_ = unstructured.SetNestedField(f.cluster, ran, "spec", "version")
	warning := fmt.Sprintf("the members start with version %s, which took the Backup, because %s cannot keep its "+
		"control planes apart. Set that version in the chart's values too", ran, inSpec)
	f.warning = strings.TrimPrefix(f.warning+"; "+warning, "; ")
}

// findSpec takes the spec from the first of these sources that has it:
//
//  1. the live cluster
//  2. the checkpoint of an earlier restore that ended without a cluster, unless the Backup is newer
//  3. the Backup, with the metadata of the Helm manifest, and its size, quota and memory if those are larger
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

	release, err := readDeployedRelease(ctx, rc)
	if err != nil {
		return foundSpec{}, err
	}
	if spec := clusterspec.SpecFromBackup(rc.Request.Backup); spec != nil {
		cluster := buildCluster(rc, release, spec)
		clusterspec.RaiseCapacity(cluster, release.cluster)
		keepTLS(cluster, release.cluster)
		if older != nil {
			keepTLS(cluster, older.Cluster)
		}
		warning := settingsWarning(ctx, rc, release, cluster)
		return foundSpec{cluster: cluster, from: checkpoint.FromBackup, warning: warning}, nil
	}

	if release.cluster != nil {
		spec, _ := release.cluster["spec"].(map[string]any)
		return foundSpec{cluster: buildCluster(rc, release, spec), from: checkpoint.FromRelease}, nil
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
		warning:         older.SpecWarning,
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

// buildCluster returns an EtcdCluster with the given spec, and with the labels and annotations of the release's cluster.
// If the release is deployed, it adds the metadata by which Helm recognizes the object as its own.
func buildCluster(rc *steps.Context, release deployedRelease, spec map[string]any) map[string]any {
	cluster := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	cluster.SetGroupVersionKind(clusterspec.Kind)
	cluster.SetNamespace(rc.Job.Namespace)
	cluster.SetName(rc.Application())

	// Merging with nil returns a copy that is never nil.
	rendered := &unstructured.Unstructured{Object: release.cluster}
	labels := k8slabels.Merge(rendered.GetLabels(), nil)
	annotations := k8slabels.Merge(rendered.GetAnnotations(), nil)
	if release.Deployed != 0 {
		labels["app.kubernetes.io/managed-by"] = "Helm"
		annotations["meta.helm.sh/release-name"] = release.Name
		annotations["meta.helm.sh/release-namespace"] = release.Namespace
	}

	if len(labels) > 0 {
		cluster.SetLabels(labels)
	}
	if len(annotations) > 0 {
		cluster.SetAnnotations(annotations)
	}
	return cluster.Object
}
