package handler

import (
	"cmp"
	"context"
	"crypto/tls"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// CheckCA refuses a request if a restarted member would fail TLS verification with a running member. Members read their
// certificates at each handshake, but the CA only at startup. So after a CA change, the first member to restart could
// not rejoin.
func (h *Context) CheckCA(ctx context.Context) (*Refusal, error) {
	clientTLS, err := h.MemberClient.TLS(ctx, h.RawCluster)
	if err != nil {
		return nil, err
	}

	refusals := make([]*Refusal, len(h.Members))
	members.InParallel(len(h.Members), func(i int) {
		refusals[i] = h.checkMemberTrustsCA(ctx, h.Members[i], clientTLS)
	})
	firstRefusal := cmp.Or(refusals...)
	return firstRefusal, nil
}

// checkMemberTrustsCA connects to a member with the current certificates, once as a peer and once as a client.
func (h *Context) checkMemberTrustsCA(ctx context.Context, m *Member, clientTLS *tls.Config) *Refusal {
	peerTarget, err := etcd.PeerTarget(ctx, h.Uncached, h.Cluster, m.Host())
	if err != nil {
		return nil // etcd.CheckMemberSecrets reports invalid Secrets.
	}
	clientTarget := members.MemberTarget(m.Host(), clientTLS)

	ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
	defer cancel()
	rejectsPeers := peerTarget.TLS != nil && h.Dialer.RejectsCA(ctx, peerTarget)
	rejectsClients := clientTarget.TLS != nil && h.Dialer.RejectsCA(ctx, clientTarget)

	var rejected string
	switch {
	case rejectsClients:
		rejected = "clients"
	case rejectsPeers:
		rejected = "peers"
	default:
		return nil
	}
	return Refuse(opsv1alpha1.ReasonAuthorityUnknown,
		"member %s does not trust the CA that now signs the certificates of %s, "+
			"because it reads ca.crt only at startup. A restarted member could not connect to the others. "+
			"Reissue the certificates from the previous CA, "+
			"keep both CAs in ca.crt until every member has been restarted, and only then switch. "+
			"If the previous key is lost, see %s",
		m.Name, rejected, manual.CAKeyChanged)
}
