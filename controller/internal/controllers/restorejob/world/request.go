package world

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// request is what the job asks for, resolved.
type request struct {
	Backup   *backupsv1alpha1.Backup
	Source   location.Source
	Revision int64
	Version  string // of etcd; empty where the Backup does not say
	Options  checkpoint.Options
	// Spec is the object to recreate, and older the record that it came from, if it did.
	Spec  map[string]any
	Older *checkpoint.Checkpoint
}

// observeRequest reads what the job asks for. What is wrong with it is a fact; only what could not be read is an error.
func (w *World) observeRequest(ctx context.Context) error {
	options, problem := state.ParseOptions(w.Job.Spec.Options, "")
	f := &state.RequestFacts{BackupName: w.Job.Spec.BackupRef.Name, Timeout: Seconds(options.TimeoutSeconds), Options: problem}
	w.Request, w.Seen.Request, f.Live = &request{Options: options}, f, options.Live()
	f.Unmarked = !options.DryRun && w.Job.Annotations[backupsv1alpha1.AnnotationRunAs] == ""
	if ref := w.Job.Spec.TargetApplicationRef; ref != nil {
		f.Target = applicationName(*ref)
	}
	var err error
	if f.Restorable, err = w.RestoreMinors(ctx); err != nil {
		return err
	}
	if !backupsv1alpha1.PossibleName(f.BackupName) {
		return nil
	}
	backup := &backupsv1alpha1.Backup{}
	err = w.Reader.Get(ctx, types.NamespacedName{Namespace: w.Job.Namespace, Name: f.BackupName}, backup)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read Backup %q: %w", f.BackupName, err)
	}
	w.Request.Backup = backup
	f.Backup = &state.BackupFacts{
		Deleting: !backup.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(backup), Phase: backup.Status.Phase,
		Application: applicationName(backup.Spec.ApplicationRef), Etcd: IsEtcd(backup.Spec.ApplicationRef),
		Proof: backup.Labels[backupsv1alpha1.LabelProof], Retryable: retryable(backup),
	}
	if revision, err := strconv.ParseInt(backup.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64); err == nil && revision > 0 {
		w.Request.Revision = revision
	}
	w.Request.Version = backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion]
	if err := w.observeMethod(ctx); err != nil {
		return err
	}
	return w.observeSource(ctx)
}

// retryable reports whether a Backup failed verification, but not its test restore, which a restore does not repeat.
func retryable(b *backupsv1alpha1.Backup) bool {
	if b.Status.Phase != backupsv1alpha1.BackupFailed || b.Labels[backupsv1alpha1.LabelProof] != backupsv1alpha1.ProofFailed {
		return false
	}
	c := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionRestorable)
	return c == nil || c.Reason != backupsv1alpha1.ReasonBootstrapFailed && c.Reason != backupsv1alpha1.ReasonDataMismatch
}

// observeMethod reads the options once more, with the method that the BackupClass has for jobs that name none.
func (w *World) observeMethod(ctx context.Context) error {
	if !w.Seen.Request.Backup.Etcd {
		return nil
	}
	method, err := w.Sources.Method(ctx, w.Request.Backup)
	if err != nil {
		return err
	}
	w.Request.Options, w.Seen.Request.Options = state.ParseOptions(w.Job.Spec.Options, method)
	w.Seen.Request.Live = w.Request.Options.Live()
	return nil
}

// observeSource asks where the artifact lies. A terminal answer is a fact about the request.
func (w *World) observeSource(ctx context.Context) error {
	if !w.Seen.Request.Backup.Etcd || !w.Seen.Request.Backup.Usable() {
		return nil
	}
	source, err := w.Sources.Source(ctx, w.Request.Backup)
	if fault.ClassOf(err) == fault.Terminal {
		w.Seen.Request.Source = &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonBackupUnreadable), Message: err.Error()}
		return nil
	}
	w.Request.Source = source
	return err
}

func applicationName(ref corev1.TypedLocalObjectReference) string {
	return applicationGroup(ref) + "/" + ref.Kind + "/" + ref.Name
}

func applicationGroup(ref corev1.TypedLocalObjectReference) string {
	if ref.APIGroup == nil || *ref.APIGroup == "" {
		return backupsv1alpha1.DefaultApplicationGroup
	}
	return *ref.APIGroup
}

// IsEtcd tells that an application is one that is restored here.
func IsEtcd(ref corev1.TypedLocalObjectReference) bool {
	return applicationGroup(ref) == backupsv1alpha1.DefaultApplicationGroup && ref.Kind == backupsv1alpha1.EtcdApplicationKind
}

// observeSpec finds what would be recreated, until the record holds it.
func (w *World) observeSpec(ctx context.Context) error {
	f := w.Seen.Request
	if f == nil {
		return nil
	}
	object, from, older, err := w.findSpec(ctx)
	if errors.Is(err, errNoSpec) {
		return nil
	}
	if err != nil {
		return err
	}
	w.Request.Spec, w.Request.Older = object, older
	f.SpecFrom = from
	f.Version, _ = object["spec"].(map[string]any)["version"].(string)
	replicas, set := clusterspec.Number(object, "spec", "replicas")
	if f.Replicas = replicas; !set {
		f.Replicas = etcdv1alpha2.DefaultReplicas
	}
	if f.Options == nil && !w.Seen.Job.Deleting && !state.Terminal(w.Seen) {
		f.Options, err = w.tlsRefusal(ctx, object, w.Request.Options)
	}
	return err
}
