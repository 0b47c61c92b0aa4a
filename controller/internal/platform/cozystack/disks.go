package cozystack

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// The disk of a PersistentVolume in a Kubernetes application is a claim of the same name in the application's namespace.
// Cozystack deletes these disks with the application, and only its own strategy of kind Kubernetes saves them.

// +kubebuilder:rbac:groups="",resources=persistentvolumeclaims,verbs=list

// These keys are in the driverMetadata of that strategy's Backups.
const (
	metadataDisks           = "kubernetes.strategy.backups.cozystack.io/datavolumes"
	metadataControlPlaneUID = "kubernetes.strategy.backups.cozystack.io/tenantcontrolplane-uid"
	metadataSchema          = "kubernetes.strategy.backups.cozystack.io/datastore-prefix"
)

// DiskBackup is a Backup of Cozystack's Kubernetes strategy that has disks.
type DiskBackup struct {
	Name            string
	ControlPlaneUID types.UID
	Disks           []string
}

// DiskBackups returns those of a namespace's Backups that have disks of an application, newest first.
func DiskBackups(backups []backupsv1alpha1.Backup, application string) []DiskBackup {
	newestFirst := func(a, b backupsv1alpha1.Backup) int { return b.Spec.TakenAt.Compare(a.Spec.TakenAt.Time) }
	var found []DiskBackup
	for _, backup := range slices.SortedStableFunc(slices.Values(backups), newestFirst) {
		spec := backup.Spec
		ofStrategy := backupstrategy.InStrategyGroup(spec.StrategyRef) && spec.StrategyRef.Kind == kubernetesStrategyKind
		ready := backup.Status.Phase == backupsv1alpha1.BackupReady && backup.DeletionTimestamp.IsZero()
		disks := spec.DriverMetadata[metadataDisks]
		hasItsDisks := spec.ApplicationRef.Name == application && disks != ""
		if ofStrategy && ready && hasItsDisks {
			// Older Backups have only the schema, which Kamaji names after the UID.
			uid := types.UID(cmp.Or(spec.DriverMetadata[metadataControlPlaneUID], spec.DriverMetadata[metadataSchema]))
			found = append(found, DiskBackup{Name: backup.Name, ControlPlaneUID: uid, Disks: strings.Split(disks, ",")})
		}
	}
	return found
}

// MissingDisks returns those of the named disks that a namespace lacks.
func MissingDisks(ctx context.Context, r deps.Uncached, namespace string, disks []string) ([]string, error) {
	if len(disks) == 0 {
		return nil, nil
	}
	claims, err := Claims(ctx, r, namespace)
	if err != nil {
		return nil, err
	}
	return sets.List(sets.New(disks...).Delete(claims...)), nil
}

// Claims returns the names of a namespace's claims, except those that are being deleted. It is nil only with an error.
func Claims(ctx context.Context, r deps.Uncached, namespace string) ([]string, error) {
	claims := apis.MetadataList(corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"))
	if err := r.List(ctx, claims, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list the disks in namespace %s: %w", namespace, err)
	}
	names := []string{}
	for i := range claims.Items {
		if claim := &claims.Items[i]; claim.DeletionTimestamp.IsZero() {
			names = append(names, claim.Name)
		}
	}
	return names, nil
}
