package restorejob

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	k8slabels "k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// observeRequest resolves the job's spec. What is invalid becomes part of the state; only failed reads are errors.
func observeRequest(ctx context.Context, rc *steps.Context) error {
	options, problem := state.OptionsOf(rc.Job, "")
	f := &state.Request{BackupName: rc.Job.Spec.BackupRef.Name, Timeout: seconds(options.TimeoutSeconds), Options: problem}
	rc.Request, rc.State.Request, f.Live = &steps.Request{Options: options}, f, options.Live()
	f.LacksRunAs = !options.DryRun && rc.Job.Annotations[backupsv1alpha1.AnnotationRunAs] == ""
	if ref := rc.Job.Spec.TargetApplicationRef; ref != nil && (options.ControlPlaneUID == "" || !backupstrategy.IsKubernetesApplication(*ref)) {
		f.Target = applicationName(*ref)
	}
	var err error
	if f.Restorable, err = rc.RestoreMinors(ctx); err != nil {
		return err
	}
	if !backupsv1alpha1.PossibleName(f.BackupName) {
		return nil
	}
	backup := &backupsv1alpha1.Backup{}
	err = rc.Reader.Get(ctx, rc.Key(f.BackupName), backup)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read Backup %q: %w", f.BackupName, err)
	}
	rc.Request.Backup = backup
	f.Backup = &state.Backup{
		Deleting: !backup.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(backup), Phase: backup.Status.Phase,
		Application: applicationName(backup.Spec.ApplicationRef), Etcd: backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef),
		Verification: backup.Labels[backupsv1alpha1.LabelProof], Retryable: retryable(backup),
	}
	if err := observeMethod(ctx, rc); err != nil {
		return err
	}
	return observeSource(ctx, rc)
}

// retryable reports whether a Backup failed verification, but not its test restore, which a restore does not repeat.
func retryable(b *backupsv1alpha1.Backup) bool {
	if b.Status.Phase != backupsv1alpha1.BackupFailed || b.Labels[backupsv1alpha1.LabelProof] != backupsv1alpha1.ProofFailed {
		return false
	}
	c := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionRestorable)
	return c == nil || c.Reason != backupsv1alpha1.ReasonBootstrapFailed && c.Reason != backupsv1alpha1.ReasonDataMismatch
}

// observeMethod parses the options again, with the default method of the BackupClass.
func observeMethod(ctx context.Context, rc *steps.Context) error {
	if !rc.State.Request.Backup.Etcd {
		return nil
	}
	method, err := rc.Sources.RestoreMethod(ctx, rc.Request.Backup)
	if err != nil {
		return err
	}
	rc.Request.Options, rc.State.Request.Options = state.OptionsOf(rc.Job, method)
	rc.State.Request.Live = rc.Request.Options.Live()
	return nil
}

// observeSource resolves the location of the snapshot. A terminal error becomes part of the state.
func observeSource(ctx context.Context, rc *steps.Context) error {
	if !rc.State.Request.Backup.Etcd || !rc.State.Request.Backup.Usable() {
		return nil
	}
	source, err := rc.SourceOf(ctx, rc.Request.Backup)
	if fault.ClassOf(err) == fault.Terminal {
		rc.State.Request.Source = &observed.Problem{
			Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonBackupUnreadable), Message: err.Error(),
		}
		return nil
	}
	rc.Request.Source = source
	return err
}

func applicationName(ref corev1.TypedLocalObjectReference) string {
	return cmp.Or(ptr.Deref(ref.APIGroup, ""), backupsv1alpha1.DefaultApplicationGroup) + "/" + ref.Kind + "/" + ref.Name
}

// observeSpec finds the EtcdCluster to recreate, until the checkpoint holds it.
func observeSpec(ctx context.Context, rc *steps.Context) error {
	f := rc.State.Request
	if f == nil {
		return nil
	}
	object, from, older, err := findSpec(ctx, rc)
	if object == nil {
		return err
	}
	rc.Request.Spec, rc.Request.Older = object, older
	f.SpecFrom = from
	f.Version, _ = object["spec"].(map[string]any)["version"].(string)
	replicas, set := clusterspec.NestedInt(object, "spec", "replicas")
	if f.Replicas = replicas; !set {
		f.Replicas = etcdv1alpha2.DefaultReplicas
	}
	if f.Options == nil && !rc.State.Job.Deleting && !state.Terminal(rc.State) {
		f.Options, err = replace.CheckTLSChange(ctx, rc, object, rc.Request.Options)
	}
	return err
}

// findSpec takes the spec from the first of: the live cluster, the checkpoint of an earlier restore that ended without a cluster, the
// Backup, the Helm manifest, a checkpoint that is older than the Backup. A spec from the Backup gets the manifest's metadata.
// It returns nil if there is none.
func findSpec(ctx context.Context, rc *steps.Context) (map[string]any, string, *checkpoint.Checkpoint, error) {
	if rc.Cluster != nil {
		return clusterspec.Capture(rc.Cluster), checkpoint.FromLive, nil, nil
	}
	older, err := rc.Checkpoints.FindWithSpec(ctx, rc.Job.Namespace, rc.Application(), rc.Job.UID)
	if err != nil {
		return nil, "", nil, err
	}
	if older != nil && !backupIsNewerThan(rc, older) {
		return runtime.DeepCopyJSON(older.Cluster), checkpoint.FromCheckpoint, older, nil
	}
	manifest, err := manifestOf(ctx, rc)
	if err != nil {
		return nil, "", nil, err
	}
	switch spec := clusterspec.SpecFromBackup(rc.Request.Backup); {
	case spec != nil:
		object := buildCluster(rc, manifest, spec)
		keepTLS(object, manifest)
		if older != nil {
			keepTLS(object, older.Cluster)
		}
		return object, checkpoint.FromBackup, nil, nil
	case manifest != nil:
		manifestSpec, _ := manifest["spec"].(map[string]any)
		return buildCluster(rc, manifest, manifestSpec), checkpoint.FromRelease, nil, nil
	case older != nil:
		return runtime.DeepCopyJSON(older.Cluster), checkpoint.FromCheckpoint, older, nil
	}
	return nil, "", nil, nil
}

// keepTLS gives a cluster the spec.tls of another description of it, if its own protects less.
// A user who may write Backups must not be able to turn TLS off through the spec in one.
func keepTLS(cluster, known map[string]any) {
	if len(clusterspec.DroppedTLS(known, cluster)) > 0 {
		tls, _, _ := unstructured.NestedFieldNoCopy(known, "spec", "tls")
		_ = unstructured.SetNestedField(cluster, tls, "spec", "tls") // buildCluster made spec a map
	}
}

// backupIsNewerThan reports whether the application had a cluster again after the checkpoint was left: it was recreated manually, or the
// namespace now belongs to another tenant.
func backupIsNewerThan(rc *steps.Context, older *checkpoint.Checkpoint) bool {
	return rc.Request.Backup.Spec.TakenAt.After(older.HoldsSpecSince())
}

// buildCluster returns an EtcdCluster with a spec and the metadata by which Helm recognizes the object as its own.
func buildCluster(rc *steps.Context, manifest, spec map[string]any) map[string]any {
	u := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	u.SetGroupVersionKind(clusterspec.Kind)
	u.SetNamespace(rc.Job.Namespace)
	u.SetName(rc.Application())
	m := &unstructured.Unstructured{Object: manifest}
	labels, annotations := k8slabels.Merge(m.GetLabels(), nil), k8slabels.Merge(m.GetAnnotations(), nil)
	if release := helmRelease(rc); release != nil {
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

// helmRelease returns the newest revision that Flux deployed, or nil.
func helmRelease(rc *steps.Context) *fluxv2.Snapshot {
	if rc.Release == nil {
		return nil
	}
	for i := range rc.Release.Typed.Status.History {
		if s := &rc.Release.Typed.Status.History[i]; s.Status == "deployed" || s.Status == "superseded" {
			return s
		}
	}
	return nil
}

// manifestOf returns the EtcdCluster in the Helm manifest, or nil if none can be read. The controller cannot list Secrets, so the revision
// comes from the HelmRelease.
func manifestOf(ctx context.Context, rc *steps.Context) (map[string]any, error) {
	release := helmRelease(rc)
	if release == nil || cmp.Or(rc.Release.Typed.Status.StorageNamespace, rc.Job.Namespace) != rc.Job.Namespace {
		return nil, nil
	}
	secret := &corev1.Secret{}
	name := helm.SecretName(release.Name, release.Version)
	err := rc.Reader.Get(ctx, rc.Key(name), secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the Helm release Secret %s: %w", name, err)
	}
	var cluster map[string]any
	stored, err := helm.Decode(secret.Data["release"])
	if err == nil {
		cluster, err = clusterspec.FromManifest(stored.Manifest, rc.Application())
	}
	if err != nil {
		log.FromContext(ctx).Info("cannot take the cluster's spec from the Helm release Secret", "secret", name, "problem", err.Error())
	}
	return cluster, nil
}
