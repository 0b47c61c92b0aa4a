package check

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// warnOfPlatformKey warns of the etcds that have Backups in Cozystack's own bucket. Cozystack copies that bucket's key
// into the namespace of every tenant that backs up any application.
func (c *checker) warnOfPlatformKey(ctx context.Context, r *result, etcds []*fleet.Etcd) error {
	if len(etcds) == 0 {
		return nil
	}
	exposed := map[client.ObjectKey]int{}
	count := func(backup *backupsv1alpha1.Backup) {
		secret := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataCredentialsSecretName]
		if secret == credentials.SecretName && backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) {
			exposed[client.ObjectKey{Namespace: backup.Namespace, Name: backup.Spec.ApplicationRef.Name}]++
		}
	}
	// The user may be able to list only the namespace that is checked.
	scope := client.InNamespace(etcds[0].Namespace)
	if slices.ContainsFunc(etcds, func(e *fleet.Etcd) bool { return e.Namespace != etcds[0].Namespace }) {
		scope = ""
	}
	if err := command.Each(ctx, c, &backupsv1alpha1.BackupList{}, count, scope); err != nil {
		return err
	}

	for _, e := range etcds {
		if backups := exposed[client.ObjectKey{Namespace: e.Namespace, Name: e.Name}]; backups > 0 {
			r.warnf("%s/%s: the platform's key opens %s, and other tenants can get that key from their Secret %s. "+
				"Use a dedicated bucket, and remove these Backups. See %s",
				e.Namespace, e.Name, text.Count(backups, "Backup"), credentials.SecretName, manual.PlatformBucket)
		}
	}
	return nil
}
