package backups

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// incomplete is the verification of a Backup without a status, which cannot be restored whatever its labels say.
const incomplete = "Incomplete"

// typeCozystack is the type of a Backup of Cozystack's own strategy for Kubernetes applications.
const typeCozystack = "Cozystack"

// typeManual is the type of a Backup that shows no other origin.
const typeManual = "Manual"

// item is one Backup. Its JSON form is the output of "backups -o json".
type item struct {
	Namespace    string    `json:"namespace"`
	Name         string    `json:"name"`
	Etcd         string    `json:"etcd"`
	TakenAt      time.Time `json:"takenAt"`
	SizeBytes    int64     `json:"sizeBytes"`
	Verification string    `json:"verification"`
	HalfRestored bool      `json:"halfRestored,omitempty"`
	// Type says how the Backup came about: Scheduled, Manual, Base, Imported, Safety, Last or Cozystack.
	Type string `json:"type"`
	// SafetyFor names the RestoreJob that took a safety snapshot.
	SafetyFor string `json:"safetyFor,omitempty"`
	// ControlPlane is set if the Backup has only this control plane, as NAMESPACE/NAME.
	ControlPlane string `json:"controlPlane,omitempty"`
	// Lineage is the ID of the Backup's lineage (see package lineage).
	Lineage string `json:"lineage"`
	// Kubernetes is set in place of Etcd for the Backup of a Kubernetes application. Such a Backup has neither a size
	// nor a lineage.
	Kubernetes string `json:"kubernetes,omitempty"`
	// ApplicationDeleted means that the Backup has the data of a Kubernetes application that no longer exists.
	ApplicationDeleted bool `json:"applicationDeleted,omitempty"`
	// Mirror is the state of the Backup's off-site copy. It is empty unless a BackupMirror selects the Backup.
	Mirror string `json:"mirror,omitempty"`
	// Base is nil unless the Backup is a base (see package changelog).
	Base *changeLogBase `json:"base,omitempty"`
	// CurrentLineage says whether the running cluster has the Backup's lineage. It is nil if there is no cluster.
	CurrentLineage *bool `json:"currentLineage,omitempty"`
	// Retention is nil if the user may not read the objects that retention depends on, and for Cozystack's Backups.
	Retention *retentionpolicy.Verdict `json:"retention,omitempty"`

	uid string
	// source is the Backup of an etcd to which the Backup of a Kubernetes application refers.
	source types.UID
	// unreadable is the reason why the controller cannot read the object now, whatever its verification has shown.
	unreadable string
}

// changeLogBase says which times can be restored from a Backup and the change log that follows it.
type changeLogBase struct {
	LogID    string    `json:"logID"`
	Revision int64     `json:"revision"`
	Start    time.Time `json:"start"`
	// End is zero while the log is open and current.
	End time.Time `json:"end,omitzero"`
	// Audit is the result of checking that the Backup plus the log equals the next base.
	Audit string `json:"audit,omitempty"`
}

// newKubernetesItem describes the Backup of a Kubernetes application. Such a Backup only refers to a Backup of the
// application's etcd.
func newKubernetesItem(b *backupsv1alpha1.Backup) item {
	kept := "as long as the etcd's Backup"
	if b.Labels[backupsv1alpha1.LabelAutomatic] == "true" {
		kept = "until newer automatic Backups replace it"
	}
	result := item{
		Namespace:    b.Namespace,
		Name:         b.Name,
		Type:         typeOf(b),
		SafetyFor:    b.Annotations[backupsv1alpha1.AnnotationSafetyFor],
		Kubernetes:   b.Spec.ApplicationRef.Name,
		TakenAt:      b.Spec.TakenAt.UTC(),
		Verification: b.Labels[backupsv1alpha1.LabelSourceVerification],
		Retention:    &retentionpolicy.Verdict{Reason: kept},
		source:       reference.SourceUID(b),
	}
	result.addDeletion(b)
	return result
}

// newCozystackItem describes a Backup of Cozystack's own strategy for Kubernetes applications.
func newCozystackItem(b *backupsv1alpha1.Backup) item {
	verification := "None"
	if b.Status.Phase != backupsv1alpha1.BackupReady {
		verification = cmp.Or(string(b.Status.Phase), incomplete)
	}
	return item{
		Namespace:    b.Namespace,
		Name:         b.Name,
		Type:         typeCozystack,
		Kubernetes:   b.Spec.ApplicationRef.Name,
		TakenAt:      b.Spec.TakenAt.UTC(),
		Verification: verification,
	}
}

// whyUnreadable returns the reason why the controller could not read a Backup's object, or "". A missing or damaged
// object does not count: either a mirror has a copy, or the Backup has failed.
func whyUnreadable(b *backupsv1alpha1.Backup) string {
	stored := status.Find(b.Status.Conditions, backupsv1alpha1.ConditionStored)
	if stored.Status != metav1.ConditionUnknown || snapshotinfo.IsDamageReason(stored.Reason) {
		return ""
	}
	return stored.Reason
}

// newEtcdItem describes the Backup of an etcd. The running cluster and the verdicts of retention may be nil.
func newEtcdItem(
	b *backupsv1alpha1.Backup, cluster *unstructured.Unstructured, verdicts map[string]retentionpolicy.Verdict,
) item {
	result := item{
		Namespace:    b.Namespace,
		Name:         b.Name,
		Type:         typeOf(b),
		SafetyFor:    backupstrategy.SafetyFor(b),
		Etcd:         b.Spec.ApplicationRef.Name,
		TakenAt:      b.Spec.TakenAt.UTC(),
		Verification: verificationOf(b),
		HalfRestored: meta.IsStatusConditionTrue(b.Status.Conditions, backupsv1alpha1.ConditionHalfRestored),
		Lineage:      lineage.OfBackup(b, cluster),
		Mirror:       b.Labels[mirrorv1alpha1.LabelMirror],
		Base:         changeLogBaseOf(b),
		uid:          string(b.UID),
		unreadable:   whyUnreadable(b),
	}
	if listed := backupstrategy.ControlPlanesIn(b); backupstrategy.KindOf(b).OfOneControlPlane() && len(listed) > 0 {
		result.ControlPlane = listed[0].QualifiedName()
	}
	if b.Status.Artifact != nil {
		result.SizeBytes = b.Status.Artifact.SizeBytes
	}
	if cluster != nil {
		result.CurrentLineage = new(result.Lineage == lineage.OfCluster(cluster))
	}
	if verdict, known := verdicts[b.Name]; known {
		verdict.Expires = verdict.Expires.UTC().Truncate(time.Second)
		if !verdict.Expires.IsZero() && deletionmark.IsMisplaced(b) {
			verdict.Reason += "; waits until its strategy locates it"
		}
		result.Retention = &verdict
	}
	result.addDeletion(b)
	return result
}

// typeOf says how a Backup came about. A safety snapshot has the damage that its restore undid, so it stays one after
// an import.
func typeOf(b *backupsv1alpha1.Backup) string {
	switch kind := backupstrategy.KindOf(b); {
	case kind.IsSafety():
		return "Safety"
	case backupsv1alpha1.IsImported(b), kind == backupstrategy.FromFile:
		return "Imported"
	case retentionpolicy.IsRun(b) && retentionpolicy.IsRestoredRun(b.Name):
		return "AfterRestore"
	case retentionpolicy.IsRun(b) && retentionpolicy.IsBaseName(b.Name):
		return "Base"
	case retentionpolicy.IsRun(b), b.Labels[backupsv1alpha1.LabelAutomatic] == "true":
		return "Scheduled"
	}
	return typeManual
}

func verificationOf(b *backupsv1alpha1.Backup) string {
	label := backupsv1alpha1.VerificationOf(b).Level
	switch {
	case b.Status.Phase == backupsv1alpha1.BackupFailed:
		return backupsv1alpha1.VerificationFailed
	case b.Status.Phase == "":
		return incomplete
	case label != "":
		return label
	case mirroring.OnlyInMirror(b):
		// Only objects in the primary store are verified.
		return "None"
	}
	return backupsv1alpha1.VerificationPending
}

// changeLogBaseOf describes a Backup that is a usable base. It returns nil for any other Backup, including a base that
// has expired or is out of reach, or whose signing key is no longer trusted.
func changeLogBaseOf(b *backupsv1alpha1.Backup) *changeLogBase {
	base, isBase := changelogstate.BaseOf(b)
	if !isBase || b.Status.Phase == "" {
		return nil
	}
	// The controller sets Expires only once the base is too old, so it need not be compared with the current time.
	expired := !base.Expires.IsZero()
	if expired || base.Untrusted || deletionmark.IsOutOfReach(b) || deletionmark.DeletionBegun(b) {
		return nil
	}
	return &changeLogBase{
		LogID:    base.LogID,
		Revision: base.Revision,
		Start:    base.Start.UTC(),
		End:      base.End.UTC(),
		Audit:    base.Audit,
	}
}
