package handler

import (
	"cmp"
	"context"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// CheckCA refuses a request if a restarted member would fail TLS verification with a running one. Members read their certificates at each
// handshake but the CA only at startup, so after a CA change the first member to restart could not rejoin.
func (h *Context) CheckCA(ctx context.Context) (*Refusal, error) {
	clients, err := h.MemberClient.TLS(ctx, h.RawCluster)
	if err != nil {
		return nil, err
	}
	refusals := make([]*Refusal, len(h.Members))
	members.InParallel(len(h.Members), func(i int) {
		host := h.Members[i].Host()
		peer, err := etcd.PeerTarget(ctx, h.Reader, h.Cluster, host)
		if err != nil {
			return // etcd.CheckMemberSecrets reports invalid Secrets
		}
		ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
		defer cancel()
		for j, target := range []etcd.Target{peer, members.MemberTarget(host, clients)} {
			if target.TLS != nil && h.Dialer.RejectsCA(ctx, target) {
				refusals[i] = Refuse(opsv1alpha1.ReasonAuthorityUnknown, "member %s does not trust the CA that now signs the certificates of %s, "+
					"because it reads ca.crt only at startup. A restarted member could not connect to the others. Reissue the certificates from "+
					"the previous CA, keep both CAs in ca.crt until every member has been restarted, and only then switch",
					h.Members[i].Name, []string{"peers", "clients"}[j])
			}
		}
	})
	return cmp.Or(refusals...), nil
}
