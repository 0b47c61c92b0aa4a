package cozystack

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// OwnEtcdName returns the name that Cozystack gives to the own etcd of a Kubernetes application.
func OwnEtcdName(application string) string {
	return ReleaseName(application) + ownEtcdSuffix
}

// IsOwnEtcd reports whether an etcd is where Cozystack puts the own etcd of a Kubernetes application.
func IsOwnEtcd(application, etcd client.ObjectKey) bool {
	return etcd == client.ObjectKey{Namespace: application.Namespace, Name: OwnEtcdName(application.Name)}
}

// ApplicationOfEtcdName is the inverse of OwnEtcdName, and returns "" for any other name. A user can give another etcd
// such a name, so ask SpecOwnerOf wherever there is an EtcdCluster.
func ApplicationOfEtcdName(etcd string) string {
	rest, hasPrefix := ApplicationOfRelease(etcd)
	application, hasSuffix := strings.CutSuffix(rest, ownEtcdSuffix)
	if !hasPrefix || !hasSuffix {
		return ""
	}
	return application
}

// ApplicationIsBeingDeleted reports whether an etcd is the own etcd of a Kubernetes application whose deletion has begun.
// That deletion can hang for days, while the etcd is backed up with whatever Cozystack has left of the cluster.
func ApplicationIsBeingDeleted(ctx context.Context, r client.Reader, etcd client.ObjectKey) (bool, error) {
	application := ApplicationOfEtcdName(etcd.Name)
	key := client.ObjectKey{Namespace: etcd.Namespace, Name: ReleaseName(application)}
	if application == "" || !backupsv1alpha1.PossibleName(key.Name) {
		return false, nil
	}
	release := fluxv2.WholeRelease()
	err := r.Get(ctx, key, release)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read HelmRelease %s: %w", key, err)
	}
	return release.GetDeletionTimestamp() != nil, nil
}
