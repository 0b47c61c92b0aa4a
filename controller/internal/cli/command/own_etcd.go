package command

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Cozystack gives each new Kubernetes application an etcd of its own. This file relates the two, from objects that a
// tenant may read.

// OwnEtcdOf returns the name of a Kubernetes application's own etcd, or "" if it has none.
func OwnEtcdOf(ctx context.Context, r client.Reader, namespace, application string) (string, error) {
	etcd := cozystack.OwnEtcdName(application)
	if application == "" || !backupsv1alpha1.PossibleName(etcd) {
		return "", nil
	}
	cluster := &etcdv1alpha2.EtcdCluster{}
	err := r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: etcd}, cluster)
	switch {
	case err == nil && cozystack.SpecOwnerOf(cluster).Application == application:
		return etcd, nil
	case !isUnreadable(err):
		return "", err
	}

	// The EtcdCluster may be lost, or a restore may be replacing it. The controller then still assesses both.
	err = r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: etcd}, &protectionv1alpha1.EtcdProtection{})
	if err == nil {
		key := client.ObjectKey{Namespace: namespace, Name: application}
		err = r.Get(ctx, key, &protectionv1alpha1.KubernetesProtection{})
	}
	switch {
	case err == nil:
		return etcd, nil
	case isUnreadable(err):
		return ownEtcdOfBackups(ctx, r, namespace, application)
	}
	return "", err
}

// ownEtcdOfBackups is like OwnEtcdOf, from the application's Backups. They outlive it, and need no running controller.
func ownEtcdOfBackups(ctx context.Context, r client.Reader, namespace, application string) (string, error) {
	if len(validation.IsValidLabelValue(application)) > 0 {
		return "", nil
	}
	references := &backupsv1alpha1.BackupList{}
	ofApplication := client.MatchingLabels{backupsv1alpha1.LabelKubernetes: application}
	err := r.List(ctx, references, client.InNamespace(namespace), ofApplication, client.Limit(1))
	switch {
	case len(references.Items) > 0:
		return cozystack.OwnEtcdName(application), nil
	case isUnreadable(err):
		return "", nil
	}
	return "", err
}

// applicationOwning returns the Kubernetes application whose own etcd this is, or "".
func applicationOwning(ctx context.Context, r client.Reader, namespace, etcd string) (string, error) {
	application := cozystack.ApplicationOfEtcdName(etcd)
	own, err := OwnEtcdOf(ctx, r, namespace, application)
	if own == "" {
		return "", err
	}
	return application, nil
}

// isUnreadable reports whether an object or its kind does not exist, or the user may not read it.
func isUnreadable(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || meta.IsNoMatchError(err)
}
