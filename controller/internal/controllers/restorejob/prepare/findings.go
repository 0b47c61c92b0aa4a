package prepare

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Listing is the key list of one live member. That it ends early is a fact for the report, not a failure of the proof.
type Listing struct {
	Live report.Live
	Keys etcd.Keys
}

// openListing asks the members of a live cluster, and takes the one that knows most. It never fails: the report says what is missing.
func (w Preparing) openListing(ctx context.Context, cluster *unstructured.Unstructured) *Listing {
	l := &Listing{}
	if cluster == nil {
		l.Live.Error = "there is no live cluster"
		return l
	}
	hosts, err := w.Members().MemberHosts(ctx, cluster)
	if err != nil {
		l.Live.Error = status.Brief(err.Error())
		return l
	}
	answers := w.Members().AskRevisions(ctx, cluster, hosts)
	id := members.ClusterID(cluster)
	best := -1
	l.Live.Error = "no member is there"
	for i, a := range answers {
		switch {
		case a.Error != "":
			l.Live.Error = "no member answers; one says: " + a.Error
		case a.ClusterID == id && (best < 0 || a.Revision > answers[best].Revision):
			best = i
		}
	}
	if best < 0 {
		return l
	}
	config, err := w.TLS(ctx, cluster)
	if err == nil {
		l.Keys, err = w.Dialer.DialKeys(members.MemberTarget(hosts[best], config))
	}
	if err != nil {
		l.Live.Error = status.Brief(err.Error())
		return l
	}
	name, _, _ := strings.Cut(hosts[best], ".")
	l.Live = report.Live{Member: name}
	return l
}

// listTimeout bounds the list: a member that answers slowly, or not at all, would keep all other restores from unpacking.
const listTimeout = 3 * time.Minute

// All gives the keys for the comparison. An error ends the list and makes the comparison worthless, which the live part of the report then says.
func (l *Listing) All(ctx context.Context) iter.Seq2[[]byte, error] {
	if l.Keys == nil {
		return nil
	}
	return func(yield func([]byte, error) bool) {
		ctx, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		for key, err := range l.Keys.List(ctx) {
			if err != nil {
				l.Live.Error = status.Brief(fmt.Sprintf("the list of live keys ended early: %v", err))
				return
			}
			l.Live.Keys++
			if !yield(key, nil) {
				return
			}
		}
		l.Live.Revision = l.Keys.Revision()
	}
}

func (l *Listing) close() {
	if l.Keys != nil {
		_ = l.Keys.Close()
	}
}
