// Package reconfiguretls is the operation that gives the members another layout of TLS, or certificates of another authority.
package reconfiguretls

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/recreate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// Operation makes the cluster anew: the API server lets nobody change spec.tls of an EtcdCluster, and members with certificates of two authorities would be strangers.
var Operation = recreate.Change{
	Did:   "have their new certificates",
	Field: "spec.tls",
	Wish:  func(*handler.Context) string { return "spec.reconfigureTLS.tls as its spec.tls" },
	Apply: func(from *opsv1alpha1.EtcdOpsRequestSpec, to *etcdv1alpha2.EtcdClusterSpec) {
		to.TLS = from.ReconfigureTLS.TLS.DeepCopy()
	},
	Options: func(from *opsv1alpha1.EtcdOpsRequestSpec) map[string]any {
		return map[string]any{"tls": from.ReconfigureTLS.TLS}
	},
	Admit: admit,
}.Operation()

func refuse(reason, format string, args ...any) (*handler.Refusal, error) {
	return &handler.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}, nil
}

func admit(ctx context.Context, w *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	tls := changed.Spec.TLS
	switch {
	case equality.Semantic.DeepEqual(tls, w.Cluster.Spec.TLS):
		if refusal, err := w.AuthorityRefused(ctx); refusal != nil || err != nil {
			return refusal, err
		}
		return refuse(opsv1alpha1.ReasonNothingToChange, "spec.tls of the EtcdCluster is that already. Members read renewed certificates by themselves")
	case tls.Client == nil && tls.Peer == nil:
		return refuse(opsv1alpha1.ReasonSpecUnclear, "spec.reconfigureTLS.tls is empty: name the Secrets of client and peer, or of one of them")
	case tls.Client != nil && tls.Client.CertManager != nil || tls.Peer != nil && tls.Peer.CertManager != nil:
		return refuse(opsv1alpha1.ReasonSpecUnclear, "spec.reconfigureTLS.tls: a restore cannot see certificates that the operator asks cert-manager for. Have a Certificate issue them, and name its Secret in "+
			"client.serverSecretRef and peer.secretRef")
	}
	if err := etcd.CheckMemberSecrets(ctx, w.Reader, changed, w.Now); err != nil {
		if fault.ClassOf(err) == fault.Terminal {
			return refuse(fault.ReasonOf(err, backupsv1alpha1.ReasonMemberSecretInvalid), "%v", err)
		}
		return nil, err
	}
	return clients(ctx, w, changed)
}

// clients looks whether those who know the etcd now would still find it: the operator's snapshots, and the control planes on it.
func clients(ctx context.Context, w *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	access, err := etcd.AccessTo(ctx, w.Reader, changed)
	if err != nil {
		return nil, err
	}
	finder := &kamaji.Finder{Reader: w.Reader}
	stores, err := finder.DataStores(ctx, changed.Namespace, changed.Name)
	if err != nil {
		return nil, err
	}
	if access.TLS == nil {
		if len(stores) > 0 {
			return refuse(opsv1alpha1.ReasonSpecUnclear, "spec.reconfigureTLS.tls has no client part, and DataStore %q reaches this etcd by TLS only", stores[0].Name)
		}
		return nil, nil
	}
	hosts := []string{changed.Name + "-client." + changed.Namespace + ".svc", "member." + changed.Name + "." + changed.Namespace + ".svc"}
	for _, host := range hosts {
		if err := access.Refused(host); err != nil {
			return refuse(backupsv1alpha1.ReasonMemberSecretInvalid, "%v", err)
		}
	}
	for i := range stores {
		target, err := etcd.AsDataStore(ctx, w.Reader, &stores[i], etcd.Target{})
		if err != nil {
			return nil, err
		}
		for _, certificate := range target.TLS.Certificates {
			if err := access.TurnsAway(certificate); err != nil {
				return refuse(opsv1alpha1.ReasonAuthorityUnknown, "the new etcd would turn the control planes of DataStore %q away: %v. Put the authority of their certificate into that ca.crt, too", stores[i].Name, err)
			}
		}
		theirs := access
		theirs.TLS = target.TLS
		if err := theirs.Refused(hosts[0]); err != nil {
			return refuse(opsv1alpha1.ReasonAuthorityUnknown, "the control planes of DataStore %q would not trust the new etcd: %v. Give the DataStore the new authority beside the former one first", stores[i].Name, err)
		}
	}
	return nil, nil
}
