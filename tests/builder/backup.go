// Package builder builds the objects that many tests need. Each builder starts from an object that the CRD accepts, so
// a test names only the fields that matter to it:
//
//	backup := builder.Backup("tenant-a", "nightly").TakenAt(noon).Ready().Build()
package builder

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// BackupBuilder builds a Backup.
type BackupBuilder struct{ backup backupsv1alpha1.Backup }

// Backup starts a Backup of the application Etcd/etcd, taken just now with the strategy "s3". It has no phase.
func Backup(namespace, name string) *BackupBuilder {
	b := &BackupBuilder{}
	b.backup.Namespace = namespace
	b.backup.Name = name
	return b.Of(backupsv1alpha1.EtcdApplicationKind, "etcd").WithStrategy("s3").TakenAt(time.Now())
}

// Of sets the application.
func (b *BackupBuilder) Of(kind, name string) *BackupBuilder {
	b.backup.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: kind, Name: name}
	return b
}

// WithStrategy sets the name of the Etcd strategy.
func (b *BackupBuilder) WithStrategy(name string) *BackupBuilder {
	b.backup.Spec.StrategyRef = corev1.TypedLocalObjectReference{
		APIGroup: new(strategyv1alpha1.Group),
		Kind:     strategyv1alpha1.EtcdKind,
		Name:     name,
	}
	return b
}

// ByCozystack makes it a Backup that Cozystack's own strategy has taken of a Kubernetes application.
func (b *BackupBuilder) ByCozystack(application string) *BackupBuilder {
	b.Of(backupsv1alpha1.KubernetesApplicationKind, application).WithStrategy("cozy-default-kubernetes")
	b.backup.Spec.StrategyRef.Kind = "Kubernetes"
	return b.WithArtifact(backupsv1alpha1.BackupArtifact{URI: "velero://cozy-velero/" + b.backup.Name}).Ready()
}

// TakenAt sets the time of the snapshot.
func (b *BackupBuilder) TakenAt(t time.Time) *BackupBuilder {
	b.backup.Spec.TakenAt = metav1.NewTime(t)
	return b
}

// WithLabel adds a label.
func (b *BackupBuilder) WithLabel(key, value string) *BackupBuilder {
	metav1.SetMetaDataLabel(&b.backup.ObjectMeta, key, value)
	return b
}

// WithAnnotation adds an annotation.
func (b *BackupBuilder) WithAnnotation(key, value string) *BackupBuilder {
	metav1.SetMetaDataAnnotation(&b.backup.ObjectMeta, key, value)
	return b
}

// WithDriverMetadata adds an entry to spec.driverMetadata.
func (b *BackupBuilder) WithDriverMetadata(key, value string) *BackupBuilder {
	if b.backup.Spec.DriverMetadata == nil {
		b.backup.Spec.DriverMetadata = map[string]string{}
	}
	b.backup.Spec.DriverMetadata[key] = value
	return b
}

// OfControlPlane makes it a safety Backup of one control plane, whose schema and UID are both NAMESPACE_NAME.
func (b *BackupBuilder) OfControlPlane(namespace, name string) *BackupBuilder {
	schema := namespace + "_" + name
	listed := backupstrategy.ControlPlanes{
		{Namespace: namespace, Name: name, DataStoreSchema: backupstrategy.Schema(schema), UID: schema},
	}
	return b.WithDriverMetadata(backupsv1alpha1.MetadataOnlyPrefix, "/"+schema+"/").
		WithDriverMetadata(backupsv1alpha1.MetadataSafetyFor, b.backup.Name).
		WithDriverMetadata(backupsv1alpha1.MetadataControlPlanes, listed.Encode())
}

// FromFile is OfControlPlane for a Backup that was imported from a file. It lacks the label of imports, which a user may
// remove.
func (b *BackupBuilder) FromFile(namespace, name string) *BackupBuilder {
	b.OfControlPlane(namespace, name).WithDriverMetadata(backupsv1alpha1.MetadataLineage, backupstrategy.NoLineage)
	delete(b.backup.Spec.DriverMetadata, backupsv1alpha1.MetadataSafetyFor)
	return b
}

// WithArtifact sets the stored snapshot.
func (b *BackupBuilder) WithArtifact(artifact backupsv1alpha1.BackupArtifact) *BackupBuilder {
	b.backup.Status.Artifact = &artifact
	return b
}

// InPhase sets the phase.
func (b *BackupBuilder) InPhase(phase backupsv1alpha1.BackupPhase) *BackupBuilder {
	b.backup.Status.Phase = phase
	return b
}

// Ready sets the phase Ready.
func (b *BackupBuilder) Ready() *BackupBuilder { return b.InPhase(backupsv1alpha1.BackupReady) }

// Build returns a new Backup.
func (b *BackupBuilder) Build() *backupsv1alpha1.Backup { return b.backup.DeepCopy() }
