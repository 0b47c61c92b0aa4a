package assessment

import (
	"cmp"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Instance is one of the Kubernetes applications that have had the same name, each with its own etcd. It is what the
// Backups say about one control plane's UID.
type Instance struct {
	protectionv1alpha1.DeletedApplication
	// IsDeleted means that the controller has recorded the deletion on the Backups, even if it has not seen it happen.
	IsDeleted bool
	// ReturnedAs is the UID of the control plane that has received the data, or "".
	ReturnedAs string
	// Lineages are those of the etcd's Backups that list the control plane.
	Lineages sets.Set[string]

	// lastSeen is the time of its newest Backup of any kind.
	lastSeen time.Time
	// rank is that of the reference that Backup names.
	rank referenceRank
}

// referenceRank orders the references of an instance by how well they stand for its last state.
type referenceRank int

const (
	noReference referenceRank = iota
	doubtfulReference
	regularReference
	lastReference
)

func rankOf(reference *backupsv1alpha1.Backup) referenceRank {
	deleted, _ := backupsv1alpha1.DeletedOf(reference)
	takenDuringDeletion := !deleted.At.IsZero() && reference.Spec.TakenAt.After(deleted.At)
	switch {
	case !deletionmark.IsUsable(reference):
		return noReference
	case backupsv1alpha1.RecoveryTimeOf(reference) != "":
		return lastReference
	case backupstrategy.KindOf(reference).IsSafety(), takenDuringDeletion:
		return doubtfulReference
	}
	return regularReference
}

// Instances has the instances of each application by their UID. Its size does not grow with the number of Backups.
type Instances map[client.ObjectKey]map[string]*Instance

// Add includes a Backup. It ignores any that is neither of an own etcd nor a reference to one.
func (all Instances) Add(backup *backupsv1alpha1.Backup) {
	name := backup.Spec.ApplicationRef.Name
	switch kind := backupstrategy.KindOf(backup); {
	case kind.IsReference():
		if uid := backup.Labels[backupsv1alpha1.LabelControlPlaneUID]; uid != "" {
			all.include(backup, name, uid).offer(backup)
		}
	case kind.OfWholeEtcd():
		application := cozystack.ApplicationOfEtcdName(name)
		if application == "" {
			return
		}
		entry, _ := backupstrategy.ControlPlanesIn(backup).Named(backup.Namespace + "/" + cozystack.ReleaseName(application))
		if entry.UID != "" {
			all.include(backup, application, entry.UID).Lineages.Insert(lineage.OfBackup(backup, nil))
		}
	}
}

// include returns the instance of a Backup, with what that Backup records about a deletion.
func (all Instances) include(backup *backupsv1alpha1.Backup, application, uid string) *Instance {
	key := client.ObjectKey{Namespace: backup.Namespace, Name: application}
	if all[key] == nil {
		all[key] = map[string]*Instance{}
	}
	if all[key][uid] == nil {
		all[key][uid] = &Instance{UID: uid, Lineages: sets.New[string]()}
	}

	instance := all[key][uid]
	instance.lastSeen = laterTime(instance.lastSeen, backup.Spec.TakenAt.Time)
	if deleted, isDeleted := backupsv1alpha1.DeletedOf(backup); isDeleted {
		instance.IsDeleted = true
		instance.DeletedAt.Time = laterTime(instance.DeletedAt.Time, deleted.At)
		instance.ReturnedAs = cmp.Or(instance.ReturnedAs, deleted.ReturnedAs)
	}
	return instance
}

// offer makes a reference the instance's Backup, unless the instance has a better one.
func (i *Instance) offer(reference *backupsv1alpha1.Backup) {
	rank := rankOf(reference)
	order := cmp.Or(
		cmp.Compare(rank, i.rank),
		reference.Spec.TakenAt.Compare(i.TakenAt.Time),
		cmp.Compare(reference.Name, i.Backup),
	)
	if rank == noReference || order < 0 {
		return
	}
	deleted, _ := backupsv1alpha1.DeletedOf(reference)
	i.rank = rank
	i.Backup = reference.Name
	i.TakenAt = reference.Spec.TakenAt
	i.ExpiresAt = metav1.NewTime(deleted.ExpiresAt)
}

// Of returns the instances of an application, newest first.
func (all Instances) Of(application client.ObjectKey) []*Instance {
	return slices.SortedFunc(maps.Values(all[application]), func(a, b *Instance) int {
		return cmp.Or(b.lastSeen.Compare(a.lastSeen), cmp.Compare(b.UID, a.UID))
	})
}
