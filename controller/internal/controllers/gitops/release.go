package gitops

import (
	"cmp"
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get

// The number of missing revisions after which the search for a Helm release ends. While control planes block the
// deletion, the search is repeated at each poll, and a release that it misses only prolongs the wait.
const (
	reachBeforeDeletion = 2000
	reachWhileInUse     = 200
)

// observeRelease finds out whether the Helm release of a deleted Etcd still contains the EtcdCluster. The release has
// then only left GitOps mode, as in a rollback, and its data must stay.
func (rc *reconcileContext) observeRelease(ctx context.Context) {
	s := &rc.state
	wouldDeleteCluster := s.Deleting && s.DeleteCluster && s.mustDeleteCluster()
	if !wouldDeleteCluster {
		return
	}

	var err error
	s.ClusterInRelease, err = rc.releaseContainsCluster(ctx)
	if err != nil && !deletionAllowed(rc.etcd) && !deletionAllowed(rc.cluster) {
		s.ReleaseError = err.Error()
	}
}

func (rc *reconcileContext) releaseContainsCluster(ctx context.Context) (bool, error) {
	if installedByHelm := rc.etcd.Annotations[helm.AnnotationReleaseName] != ""; !installedByHelm {
		return false, nil
	}
	release, start, err := rc.locateRelease(ctx)
	if err != nil {
		return false, err
	}
	reach := reachBeforeDeletion
	if rc.state.InUse != "" {
		reach = reachWhileInUse
	}
	revisions, err := helm.CurrentRevisions(ctx, rc.Uncached, release, start, reach)
	if err != nil {
		return false, err
	}

	for _, revision := range revisions {
		manifest, err := helm.Manifest(ctx, rc.Uncached, release, revision)
		if err != nil {
			return false, err
		}
		cluster, err := clusterspec.FromManifest(manifest, rc.etcd.Name)
		if err != nil || cluster != nil {
			return cluster != nil, err
		}
	}
	return false, nil
}

// locateRelease returns the name of the Etcd's release with the namespace of its Secrets, and the revision at which to
// begin a search. With Flux, that is the newest one that the HelmRelease lists.
func (rc *reconcileContext) locateRelease(ctx context.Context) (release client.ObjectKey, start int, err error) {
	release.Name = rc.etcd.Annotations[helm.AnnotationReleaseName]
	release.Namespace = cmp.Or(rc.etcd.Annotations[helm.AnnotationReleaseNamespace], rc.etcd.Namespace)

	object := fluxv2.WholeRelease()
	err = rc.Uncached.Get(ctx, flux.ReleaseOf(rc.etcd), object)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return release, 1, nil
	}
	if err != nil {
		return release, 0, fmt.Errorf("read the HelmRelease: %w", err)
	}
	helmRelease, err := flux.TypedRelease(object)
	if err != nil {
		return release, 0, err
	}

	history := helmRelease.Status.History // Flux lists the newest revision first.
	if len(history) == 0 || history[0].Name != release.Name {
		return release, 1, nil
	}
	release.Namespace = cmp.Or(helmRelease.Status.StorageNamespace, helmRelease.Namespace)
	return release, history[0].Version, nil
}
