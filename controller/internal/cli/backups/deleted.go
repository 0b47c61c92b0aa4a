package backups

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// typeLast is the type of the Backup that stands for the moment at which its application's deletion began.
const typeLast = "Last"

// addDeletion adds what a Backup records about the deletion of its application. The date of its expiry then takes the
// place of the Plan's rules.
func (i *item) addDeletion(b *backupsv1alpha1.Backup) {
	deleted, isDeleted := backupsv1alpha1.DeletedOf(b)
	if !isDeleted {
		return
	}
	i.ApplicationDeleted = true
	if backupsv1alpha1.RecoveryTimeOf(b) != "" {
		i.Type = typeLast
	}

	const reason = "its application was deleted"
	switch {
	case backupsv1alpha1.ToRemove(b):
		// The mark outweighs the date.
	case !deleted.ExpiresAt.IsZero():
		i.Retention = &retentionpolicy.Verdict{Reason: reason, Expires: deleted.ExpiresAt.UTC().Truncate(time.Second)}
	case deleted.ReturnedAs == "":
		i.Retention = &retentionpolicy.Verdict{Reason: reason + ", and it does not expire"}
	}
}

// printDeleted says how each deleted application among the listed Backups can return.
func (l *listing) printDeleted() {
	applications := slices.SortedFunc(maps.Keys(l.instances), func(a, b client.ObjectKey) int {
		return cmp.Compare(a.String(), b.String())
	})
	for _, application := range applications {
		for _, instance := range l.instances.Of(application) {
			if instance.IsDeleted && instance.ReturnedAs == "" && instance.Backup != "" {
				l.Notef("\n")
				hints := l.hints.In(application.Namespace)
				command.BringBack(application.Name, instance.DeletedApplication, hints).Print(l.Notef, "")
			}
		}
	}
}
