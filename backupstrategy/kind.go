package backupstrategy

import backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"

// Kind says what a Backup is good for. Readers ask for the kinds or traits that they can use, so that they leave out a
// new kind by default.
type Kind int

// Values of Kind.
const (
	// Foreign is a Backup of another strategy.
	Foreign Kind = iota
	// Regular is a snapshot of a whole etcd that a BackupJob has taken, here or before an import.
	Regular
	// Safety is a snapshot of a whole etcd that a RestoreJob has taken before it changed that etcd.
	Safety
	// ControlPlaneSafety is like Safety, but has only the keys of the restored control plane.
	ControlPlaneSafety
	// FromFile has one control plane, and was imported from a file. It is used only where a user names it, and never
	// expires.
	FromFile
	// Reference is the Backup of a Kubernetes application. It has no snapshot of its own, and only refers to a Backup of
	// the application's etcd.
	Reference
	// SafetyReference is a Reference to a safety snapshot.
	SafetyReference
)

// traits has what each kind has in common with others.
var traits = map[Kind]struct{ wholeEtcd, oneControlPlane, reference, safety bool }{
	Regular:            {wholeEtcd: true},
	Safety:             {wholeEtcd: true, safety: true},
	ControlPlaneSafety: {oneControlPlane: true, safety: true},
	FromFile:           {oneControlPlane: true},
	Reference:          {reference: true},
	SafetyReference:    {reference: true, safety: true},
}

// KindOf classifies a Backup.
func KindOf(b *backupsv1alpha1.Backup) Kind {
	ofApplication := IsKubernetesApplication(b.Spec.ApplicationRef)
	ofOneControlPlane := OnlyPrefix(b) != ""
	switch {
	case !IsEtcdStrategy(b.Spec.StrategyRef):
		return Foreign
	case ofApplication && b.Annotations[backupsv1alpha1.AnnotationSafetyFor] != "":
		return SafetyReference
	case ofApplication:
		return Reference
	case ofOneControlPlane && RecordedLineage(b) == NoLineage:
		return FromFile
	case ofOneControlPlane:
		return ControlPlaneSafety // even if a user has removed the name of its RestoreJob
	case SafetyFor(b) != "":
		return Safety
	}
	return Regular
}

// HoldsSnapshot reports whether such a Backup has an etcd snapshot of its own.
func (k Kind) HoldsSnapshot() bool { return k.OfWholeEtcd() || k.OfOneControlPlane() }

// OfWholeEtcd reports whether such a Backup has a snapshot with all keys of an etcd.
func (k Kind) OfWholeEtcd() bool { return traits[k].wholeEtcd }

// OfOneControlPlane reports whether such a Backup has a snapshot with the keys of only one control plane.
func (k Kind) OfOneControlPlane() bool { return traits[k].oneControlPlane }

// IsReference reports whether such a Backup only refers to a Backup of an etcd.
func (k Kind) IsReference() bool { return traits[k].reference }

// IsSafety reports whether such a Backup has data that a user decided to replace with a restore.
func (k Kind) IsSafety() bool { return traits[k].safety }
