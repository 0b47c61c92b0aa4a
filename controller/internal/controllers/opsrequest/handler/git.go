package handler

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

// InGit is the spec of the Etcd that the cluster follows; nil where it follows none.
func (w *Context) InGit(ctx context.Context) (*etcdv1alpha2.EtcdClusterSpec, error) {
	if _, follows := w.Cluster.Annotations[gitopsv1alpha1.AnnotationWrapper]; !follows {
		return nil, nil
	}
	wish := &gitopsv1alpha1.Etcd{}
	switch err := w.Reader.Get(ctx, client.ObjectKeyFromObject(w.Cluster), wish); {
	case meta.IsNoMatchError(err):
		return nil, nil
	case err != nil:
		return nil, client.IgnoreNotFound(err)
	}
	return &wish.Spec, nil
}
