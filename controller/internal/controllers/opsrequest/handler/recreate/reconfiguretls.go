package recreate

import (
	"context"

	"k8s.io/apimachinery/pkg/api/equality"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// ReconfigureTLS changes the TLS layout or the CA. It recreates the cluster because spec.tls is immutable, and members with certificates
// from different CAs would reject each other.
var ReconfigureTLS = specChange{
	outcome:  "have their new certificates",
	field:    "spec.tls",
	describe: func(*handler.Context) string { return "spec.reconfigureTLS.tls as its spec.tls" },
	apply: func(from *opsv1alpha1.EtcdOpsRequestSpec, to *etcdv1alpha2.EtcdClusterSpec) {
		to.TLS = from.ReconfigureTLS.TLS.DeepCopy()
	},
	restoreOptions: func(from *opsv1alpha1.EtcdOpsRequestSpec) map[string]any {
		return map[string]any{"tls": from.ReconfigureTLS.TLS}
	},
	check: admitTLS,
}.handler()

func admitTLS(ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	tls := changed.Spec.TLS
	switch {
	case equality.Semantic.DeepEqual(tls, h.Cluster.Spec.TLS):
		if refusal, err := h.CheckCA(ctx); refusal != nil || err != nil {
			return refusal, err
		}
		return handler.Refuse(opsv1alpha1.ReasonNothingToChange,
			"the EtcdCluster already has this spec.tls. Members reload renewed certificates automatically"), nil
	case tls.Client == nil && tls.Peer == nil:
		return handler.Refuse(opsv1alpha1.ReasonSpecUnclear,
			"spec.reconfigureTLS.tls is empty: name the Secrets of client and peer, or of one of them"), nil
	case tls.Client != nil && tls.Client.CertManager != nil || tls.Peer != nil && tls.Peer.CertManager != nil:
		return handler.Refuse(opsv1alpha1.ReasonSpecUnclear, "spec.reconfigureTLS.tls: a restore cannot see certificates that the operator "+
			"requests from cert-manager. Issue them with a Certificate, and name its Secret in client.serverSecretRef and peer.secretRef"), nil
	}
	if err := etcd.CheckMemberSecrets(ctx, h.Reader, changed, h.Now); err != nil {
		return handler.RefuseIfTerminal(err, backupsv1alpha1.ReasonMemberSecretInvalid, "")
	}
	return checkClients(ctx, h, changed)
}

// checkClients verifies that the operator's snapshots and the control planes could still connect.
func checkClients(ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	access, err := etcd.LoadClientTLS(ctx, h.Reader, changed)
	if err != nil {
		return nil, err
	}
	finder := &kamaji.Finder{Reader: h.Reader}
	stores, err := finder.DataStores(ctx, changed.Namespace, changed.Name)
	if err != nil {
		return nil, err
	}
	if access.TLS == nil {
		if len(stores) > 0 {
			return handler.Refuse(opsv1alpha1.ReasonSpecUnclear,
				"spec.reconfigureTLS.tls has no client part, and DataStore %q reaches this etcd by TLS only", stores[0].Name), nil
		}
		return nil, nil
	}
	hosts := []string{changed.Name + "-client." + changed.Namespace + ".svc", "member." + changed.Name + "." + changed.Namespace + ".svc"}
	for _, host := range hosts {
		if err := access.VerifyServer(host); err != nil {
			return handler.Refuse(backupsv1alpha1.ReasonMemberSecretInvalid, "%v", err), nil
		}
	}
	for i := range stores {
		target, err := etcd.WithDataStoreLogin(ctx, h.Reader, &stores[i], etcd.Target{})
		if err != nil {
			return nil, err
		}
		for _, certificate := range target.TLS.Certificates {
			if err := access.VerifyClient(certificate); err != nil {
				return handler.Refuse(opsv1alpha1.ReasonAuthorityUnknown, "the new etcd would reject the control planes of DataStore %q: %v. "+
					"Add the CA of their certificate to that ca.crt", stores[i].Name, err), nil
			}
		}
		theirs := access
		theirs.TLS = target.TLS
		if err := theirs.VerifyServer(hosts[0]); err != nil {
			return handler.Refuse(opsv1alpha1.ReasonAuthorityUnknown, "the control planes of DataStore %q would not trust the new etcd: %v. "+
				"First add the new CA to the DataStore, and keep the previous one", stores[i].Name, err), nil
		}
	}
	return nil, nil
}
