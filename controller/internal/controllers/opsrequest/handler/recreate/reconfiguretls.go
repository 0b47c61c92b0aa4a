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

// ReconfigureTLS changes the TLS layout or the CA. It recreates the cluster, because spec.tls is immutable and members
// with certificates from different CAs would reject each other.
var ReconfigureTLS = specChange{
	outcome:  "have their new certificates",
	field:    "spec.tls",
	describe: func(*handler.Context) string { return "spec.reconfigureTLS.tls as its spec.tls" },
	apply: func(request *opsv1alpha1.EtcdOpsRequestSpec, cluster *etcdv1alpha2.EtcdClusterSpec) {
		cluster.TLS = request.ReconfigureTLS.TLS.DeepCopy()
	},
	restoreOptions: func(request *opsv1alpha1.EtcdOpsRequestSpec) map[string]any {
		return map[string]any{"tls": request.ReconfigureTLS.TLS}
	},
	check: admitTLS,
}.handler()

// admitTLS refuses a spec.tls that changes nothing, or with which the members or their clients would not work.
func admitTLS(ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	tls := changed.Spec.TLS
	if equality.Semantic.DeepEqual(tls, h.Cluster.Spec.TLS) {
		return refuseUnchangedTLS(ctx, h)
	}
	if tls.Client == nil && tls.Peer == nil {
		return handler.Refuse(opsv1alpha1.ReasonSpecUnclear,
			"spec.reconfigureTLS.tls is empty: name the Secrets of client and peer, or of one of them"), nil
	}

	clientUsesCertManager := tls.Client != nil && tls.Client.CertManager != nil
	peerUsesCertManager := tls.Peer != nil && tls.Peer.CertManager != nil
	if clientUsesCertManager || peerUsesCertManager {
		return handler.Refuse(opsv1alpha1.ReasonSpecUnclear,
			"spec.reconfigureTLS.tls: a restore cannot see certificates that the operator "+
				"requests from cert-manager. Issue them with a Certificate, "+
				"and name its Secret in client.serverSecretRef and peer.secretRef"), nil
	}

	if err := etcd.CheckMemberSecrets(ctx, h.Uncached, changed, h.Now); err != nil {
		return handler.RefuseIfTerminal(err, backupsv1alpha1.ReasonMemberSecretInvalid, handler.NoPrefix)
	}
	return checkClients(ctx, h, changed)
}

// refuseUnchangedTLS refuses a request for the spec.tls that the cluster already has. If the CA in the Secrets has
// changed, the refusal reports that problem instead.
func refuseUnchangedTLS(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	refusal, err := h.CheckCA(ctx)
	if err != nil {
		return nil, err
	}
	if refusal != nil {
		return refusal, nil
	}
	return handler.Refuse(opsv1alpha1.ReasonNothingToChange,
		"the EtcdCluster already has this spec.tls. Members reload renewed certificates automatically"), nil
}

// checkClients verifies that the operator's snapshots and the control planes could connect to the changed cluster.
func checkClients(
	ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster,
) (*handler.Refusal, error) {
	access, err := etcd.LoadClientTLS(ctx, h.Uncached, changed)
	if err != nil {
		return nil, err
	}
	finder := &kamaji.Finder{Reader: h.Uncached}
	dataStores, err := finder.DataStores(ctx, changed.Namespace, changed.Name)
	if err != nil {
		return nil, err
	}

	if access.TLS == nil {
		if len(dataStores) > 0 {
			return handler.Refuse(opsv1alpha1.ReasonSpecUnclear,
				"spec.reconfigureTLS.tls has no client part, and DataStore %q reaches this etcd by TLS only",
				dataStores[0].Name), nil
		}
		return nil, nil
	}

	// The server certificate must be valid for the client Service, and for any member.
	serviceHost := changed.Name + "-client." + changed.Namespace + ".svc"
	anyMemberHost := "member." + changed.Name + "." + changed.Namespace + ".svc"
	for _, host := range []string{serviceHost, anyMemberHost} {
		if err := access.VerifyServer(host); err != nil {
			return handler.Refuse(backupsv1alpha1.ReasonMemberSecretInvalid, "%v", err), nil
		}
	}

	// The new etcd and the control planes of each DataStore must trust each other.
	for i := range dataStores {
		dataStore := &dataStores[i]
		var noAddress etcd.Target // No connection is made. Only the DataStore's certificates are needed.
		login, err := etcd.WithDataStoreLogin(ctx, h.Uncached, dataStore, noAddress)
		if err != nil {
			return nil, err
		}

		for _, certificate := range login.TLS.Certificates {
			if err := access.VerifyClient(certificate); err != nil {
				return handler.Refuse(opsv1alpha1.ReasonAuthorityUnknown,
					"the new etcd would reject the control planes of DataStore %q: %v. "+
						"Add the CA of their certificate to that ca.crt", dataStore.Name, err), nil
			}
		}

		// The same server certificate is now verified with the DataStore's CA, as a control plane would verify it.
		controlPlaneAccess := access
		controlPlaneAccess.TLS = login.TLS
		if err := controlPlaneAccess.VerifyServer(serviceHost); err != nil {
			return handler.Refuse(opsv1alpha1.ReasonAuthorityUnknown,
				"the control planes of DataStore %q would not trust the new etcd: %v. "+
					"First add the new CA to the DataStore, and keep the previous one", dataStore.Name, err), nil
		}
	}
	return nil, nil
}
