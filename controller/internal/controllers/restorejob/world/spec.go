package world

import (
	"context"
	"errors"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/log"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

var errNoSpec = errors.New("no spec to recreate the cluster from")

// findSpec looks for the spec of the cluster: in the live one, else in the record of an earlier restore that ended without a cluster, else in the Backup,
// else in the manifest of the Helm release. A spec from the Backup borrows its metadata from the manifest where that can be read. A record that the cluster has
// outlived comes last.
func (w *World) findSpec(ctx context.Context) (map[string]any, string, *checkpoint.Checkpoint, error) {
	if w.Cluster != nil {
		return clusterspec.Capture(w.Cluster), checkpoint.FromLive, nil, nil
	}
	older, err := w.Records.Older(ctx, w.Job.Namespace, w.Application(), w.Job.UID)
	if err != nil {
		return nil, "", nil, err
	}
	if older != nil && !w.livedOn(older) {
		return runtime.DeepCopyJSON(older.Cluster), checkpoint.FromRecord, older, nil
	}
	manifest, err := w.manifestOf(ctx)
	if err != nil {
		return nil, "", nil, err
	}
	switch spec := clusterspec.SpecOf(w.Request.Backup); {
	case spec != nil:
		object := assemble(w, manifest, spec)
		keepTLS(object, manifest)
		if older != nil {
			keepTLS(object, older.Cluster)
		}
		return object, checkpoint.FromBackup, nil, nil
	case manifest != nil:
		manifestSpec, _ := manifest["spec"].(map[string]any)
		return assemble(w, manifest, manifestSpec), checkpoint.FromRelease, nil, nil
	case older != nil:
		return runtime.DeepCopyJSON(older.Cluster), checkpoint.FromRecord, older, nil
	}
	return nil, "", nil, errNoSpec
}

// keepTLS gives a cluster the spec.tls of another description of it, if its own protects less.
// A user who may write Backups must not be able to turn TLS off through the spec in one.
func keepTLS(cluster, known map[string]any) {
	if len(clusterspec.DroppedTLS(known, cluster)) > 0 {
		tls, _, _ := unstructured.NestedFieldNoCopy(known, "spec", "tls")
		_ = unstructured.SetNestedField(cluster, tls, "spec", "tls") // spec is a map: assemble made it
	}
}

// livedOn tells that the application had a cluster again after a record of it was left: the Backup was taken of that one. It may have been brought back by hand, or
// the namespace is another tenant's by now.
func (w *World) livedOn(older *checkpoint.Checkpoint) bool {
	return w.Request.Backup.Spec.TakenAt.After(older.LeftAt())
}

// assemble makes an object from a spec and what Helm would have added to its metadata, so that the release knows the object as its own.
func assemble(w *World, manifest, spec map[string]any) map[string]any {
	u := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	u.SetGroupVersionKind(clusterspec.Kind)
	u.SetNamespace(w.Job.Namespace)
	u.SetName(w.Application())
	labels, annotations := map[string]string{}, map[string]string{}
	if manifest != nil {
		m := &unstructured.Unstructured{Object: manifest}
		maps.Copy(labels, m.GetLabels())
		maps.Copy(annotations, m.GetAnnotations())
	}
	if release := w.helmRelease(); release != nil {
		labels["app.kubernetes.io/managed-by"] = "Helm"
		annotations["meta.helm.sh/release-name"] = release.Name
		annotations["meta.helm.sh/release-namespace"] = release.Namespace
	}
	if len(labels) > 0 {
		u.SetLabels(labels)
	}
	if len(annotations) > 0 {
		u.SetAnnotations(annotations)
	}
	return u.Object
}

// helmRelease is the newest revision of the release that Flux deployed; nil where none is known.
func (w *World) helmRelease() *fluxv2.Snapshot {
	if w.Release == nil {
		return nil
	}
	for i := range w.Release.Typed.Status.History {
		if s := &w.Release.Typed.Status.History[i]; s.Status == "deployed" || s.Status == "superseded" {
			return s
		}
	}
	return nil
}

// manifestOf reads the EtcdCluster out of the Helm release's manifest; nil where there is none, or none that can be read. Secrets are read by name only, so
// the revision comes from the HelmRelease.
func (w *World) manifestOf(ctx context.Context) (map[string]any, error) {
	release := w.helmRelease()
	if release == nil {
		return nil, nil
	}
	namespace := w.Release.Typed.Status.StorageNamespace
	if namespace == "" {
		namespace = w.Job.Namespace
	}
	if namespace != w.Job.Namespace {
		return nil, nil
	}
	secret := &corev1.Secret{}
	name := fmt.Sprintf("sh.helm.release.v1.%s.v%d", release.Name, release.Version)
	err := w.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read Helm's record %s: %w", name, err)
	}
	manifest, err := clusterspec.ManifestIn(secret.Data["release"])
	if err == nil {
		var cluster map[string]any
		if cluster, err = clusterspec.ClusterIn(manifest, w.Application()); err == nil {
			return cluster, nil
		}
	}
	log.FromContext(ctx).Info("Helm's record cannot be read, so the cluster's spec is not taken from it", "secret", name, "problem", err.Error())
	return nil, nil
}
