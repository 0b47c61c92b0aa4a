package handler

import (
	"context"
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// AuthorityRefused tells that a member which starts now would be a stranger to one that runs. Members read certificates at each handshake, but the authority only when they
// start: once it has another key, the first that restarts could not come back.
func (w *Context) AuthorityRefused(ctx context.Context) (*Refusal, error) {
	clients, err := w.Ask.TLS(ctx, w.Whole)
	if err != nil {
		return nil, err
	}
	refusals := make([]*Refusal, len(w.Members))
	members.Each(len(w.Members), func(i int) {
		host := w.Members[i].Host()
		peer, err := etcd.PeerOf(ctx, w.Reader, w.Cluster, host)
		if err != nil {
			return // what is wrong with the Secret itself is told elsewhere
		}
		ctx, cancel := context.WithTimeout(ctx, members.AskTimeout)
		defer cancel()
		for _, one := range []struct {
			whose  string
			target etcd.Target
		}{{"peers", peer}, {"clients", members.MemberTarget(host, clients)}} {
			if one.target.TLS != nil && w.Dialer.Distrusts(ctx, one.target) {
				refusals[i] = &Refusal{Reason: opsv1alpha1.ReasonAuthorityUnknown, Message: fmt.Sprintf(
					"member %s does not know the authority that signs the certificates of %s by now, as it reads ca.crt only when it starts. A member that restarts could not work with the others: "+
						"issue the certificates from the former authority again, keep both in ca.crt until every member was restarted, and only then change over", w.Members[i].Name, one.whose)}
			}
		}
	})
	for _, r := range refusals {
		if r != nil {
			return r, nil
		}
	}
	return nil, nil
}
