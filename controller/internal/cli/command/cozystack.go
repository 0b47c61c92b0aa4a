package command

import (
	"cmp"
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// This file has what the commands say about the Backups of Cozystack's own strategy for Kubernetes applications.

// RefuseCozystackBackup returns an error with the RestoreJob that restores such a Backup. It returns nil for any other
// Backup.
func RefuseCozystackBackup(b *backupsv1alpha1.Backup, hints hint.Scope) error {
	if !backupstrategy.IsOfKubernetesStrategy(b) {
		return nil
	}
	job := fmt.Sprintf(`{"apiVersion":%q,"kind":"RestoreJob","metadata":{"generateName":"restore-"},`+
		`"spec":{"backupRef":{"name":%q},"options":{"etcd":true,"volumes":true}}}`,
		backupsv1alpha1.GroupVersion.String(), b.Name)
	return Errorf(ExitUsage,
		"Backup %s of Kubernetes application %q is Cozystack's, and only Cozystack can read or restore it. "+
			"This RestoreJob does that at once: it stops the cluster, and replaces its objects and the data on its disks. "+
			"To keep the disks, set volumes to false.\n  echo %s | %s",
		b.Name, b.Spec.ApplicationRef.Name, text.ShellQuote(job), hints.In(b.Namespace).Kubectl("create", "-f", "-"))
}

// RefuseApplicationsBackupNamed is like RefuseCozystackBackup and RefuseReference, for an argument that may be the name
// of a Backup.
func RefuseApplicationsBackupNamed(ctx context.Context, r client.Reader, name string, hints hint.Scope) error {
	if backup := backupIfReadable(ctx, r, hints.Namespace, name); backup != nil {
		return cmp.Or(RefuseCozystackBackup(backup, hints), RefuseReference(backup, hints))
	}
	return nil
}

// NewestCozystackBackup returns the newest such Backup of the target that is Ready, or nil.
func (t Target) NewestCozystackBackup(
	ctx context.Context, r client.Reader, namespace string,
) (*backupsv1alpha1.Backup, error) {
	var newest *backupsv1alpha1.Backup
	err := Each(ctx, r, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		ofTarget := backupstrategy.IsOfKubernetesStrategy(b) && t.Matches(b.Spec.ApplicationRef)
		ready := b.Status.Phase == backupsv1alpha1.BackupReady && b.DeletionTimestamp.IsZero()
		if ofTarget && ready && (newest == nil || b.Spec.TakenAt.After(newest.Spec.TakenAt.Time)) {
			newest = b.DeepCopy()
		}
	}, client.InNamespace(namespace))
	return newest, err
}
