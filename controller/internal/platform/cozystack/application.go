// Package cozystack tells whether an etcd is there, and whether it shall run.
package cozystack

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// State of an application.
type State string

// States. Nobody needs backups of an application that is Gone or Parked.
const (
	Gone   State = "Gone"   // neither a cluster nor a release of its name is there
	Parked State = "Parked" // its cluster shall have no members for now
	InUse  State = "InUse"
)

// StateOf reads what bears the application's name; flux tells that HelmReleases are served.
func StateOf(ctx context.Context, r client.Reader, key client.ObjectKey, flux bool) (State, error) {
	cluster := etcdv1alpha2.WholeCluster()
	err := r.Get(ctx, key, cluster)
	if apierrors.IsNotFound(err) && flux {
		err = r.Get(ctx, key, fluxv2.WholeRelease())
	}
	switch {
	case apierrors.IsNotFound(err):
		return Gone, nil
	case err != nil:
		return "", fmt.Errorf("look for application %s: %w", key, err)
	case etcdv1alpha2.Parked(cluster):
		return Parked, nil
	}
	return InUse, nil
}
