package rotateauth

import (
	"context"
	"crypto/rand"

	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// choose gives the next password: that of the Secret which the Etcd in Git names in place of the cluster's own, or else a random one. A terminal fault says why there is none.
func choose(ctx context.Context, w *handler.Context) ([]byte, error) {
	wish, err := w.InGit(ctx)
	if err != nil {
		return nil, err
	}
	other := ""
	if wish != nil {
		other = specdiff.OtherRootSecret(*wish, w.Cluster.Spec)
	}
	if other == "" {
		if w.Request.Labels[opsv1alpha1.LabelEdited] != "" {
			return nil, fault.Terminalf(opsv1alpha1.ReasonNothingToChange, "the commit that asked for another password was taken back")
		}
		return []byte(rand.Text()), nil
	}
	wanted, arrived, err := specdiff.Password(ctx, w.Reader, w.Cluster, other)
	switch {
	case err != nil:
		return nil, err
	case arrived:
		return nil, fault.Terminalf(opsv1alpha1.ReasonFollowsGit, "Etcd %q, which the EtcdCluster follows, takes the password from Secret %q: change it there", w.Cluster.Name, other)
	case len(wanted.Data[corev1.BasicAuthPasswordKey]) == 0:
		return nil, fault.Terminalf(backupsv1alpha1.ReasonMemberSecretInvalid, "spec.auth.rootCredentialsSecretRef of the Etcd: there is no Secret %q with a key %s: create it",
			other, corev1.BasicAuthPasswordKey)
	}
	return wanted.Data[corev1.BasicAuthPasswordKey], nil
}
