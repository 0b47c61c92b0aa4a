// Package members asks the members of an etcd cluster for what they say of themselves.
package members

import (
	"context"
	"crypto/tls"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	clientPort = 2379
	// AskTimeout bounds one round of questions: a member that takes longer is asked again in the next pass.
	AskTimeout = 3 * time.Second
)

// Asker asks members of etcd.
type Asker struct {
	Reader client.Reader // uncached
	Dialer etcd.Dialer
	TLS    TLSConfig
}

// TLSConfig gives the TLS configuration of a cluster's clients; nil means plaintext.
type TLSConfig func(ctx context.Context, cluster *unstructured.Unstructured) (*tls.Config, error)

// FromSecrets reads the TLS configuration from the Secrets that a cluster's spec names. Reader is uncached.
func FromSecrets(reader client.Reader) TLSConfig {
	return func(ctx context.Context, u *unstructured.Unstructured) (*tls.Config, error) {
		cluster := &etcdv1alpha2.EtcdCluster{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, cluster); err != nil {
			return nil, fmt.Errorf("read EtcdCluster %q: %w", u.GetName(), err)
		}
		access, err := etcd.AccessTo(ctx, reader, cluster)
		return access.TLS, err
	}
}

// ClusterID is written as etcd's own answer; an operator may pad it.
func ClusterID(cluster *unstructured.Unstructured) string {
	id, _, _ := unstructured.NestedString(cluster.Object, "status", "clusterID")
	return strings.TrimLeft(id, "0")
}

// MemberTarget is a member under the name of its Host.
func MemberTarget(host string, config *tls.Config) etcd.Target {
	return etcd.Target{Host: host, Port: clientPort, TLS: config}
}

// AskState asks one member for its state. What goes wrong stands in the answer; the reader is nil where nobody could be reached.
func (a *Asker) AskState(ctx context.Context, target etcd.Target) (etcd.Reader, observed.Answer) {
	reader, err := a.Dialer.Dial(target)
	if err != nil {
		return nil, failure(err)
	}
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	s, err := reader.Status(ctx)
	if err != nil {
		return reader, failure(err)
	}
	return reader, observed.Answer{
		Asked: true, ClusterID: strconv.FormatUint(s.ClusterID, 16), Revision: s.Revision, Applied: s.Applied, Alarms: s.Errors, Learner: s.Learner, DBSize: s.DBSize,
		Leads: s.Leader != 0 && s.Leader == s.MemberID, HasLeader: s.Leader != 0, MemberID: s.MemberID, Version: s.Version, DBInUse: s.DBInUse,
	}
}

func failure(err error) observed.Answer {
	return observed.Answer{Asked: true, Error: status.Brief(err.Error()), Unauthorized: etcd.Unauthorized(err)}
}

// MemberHosts are the names under which a cluster's own members answer.
func (a *Asker) MemberHosts(ctx context.Context, cluster *unstructured.Unstructured) ([]string, error) {
	list := &etcdv1alpha2.EtcdMemberList{}
	if err := a.Reader.List(ctx, list, client.InNamespace(cluster.GetNamespace()), client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.GetName()}); err != nil {
		return nil, fmt.Errorf("list EtcdMembers: %w", err)
	}
	var hosts []string
	for i := range list.Items {
		if c := metav1.GetControllerOf(&list.Items[i]); c != nil && c.UID == cluster.GetUID() {
			hosts = append(hosts, list.Items[i].Host())
		}
	}
	return hosts, nil
}

// AskRevisions asks members of a cluster for their states, all at once.
func (a *Asker) AskRevisions(ctx context.Context, cluster *unstructured.Unstructured, hosts []string) []observed.Answer {
	answers := make([]observed.Answer, len(hosts))
	config, err := a.TLS(ctx, cluster)
	Each(len(hosts), func(i int) {
		if err != nil {
			answers[i].Error = status.Brief(err.Error())
			return
		}
		// A password is the second choice: logging in with one is slow and needs quorum.
		target := MemberTarget(hosts[i], config)
		if answers[i] = a.askOnce(ctx, target); !answers[i].Unauthorized || RootSecret(cluster.Object) == "" {
			return
		}
		if target, err := a.AsRoot(ctx, cluster, target); err != nil {
			answers[i].Error = status.Brief(err.Error())
		} else {
			answers[i] = a.askOnce(ctx, target)
		}
	})
	return answers
}

func (a *Asker) askOnce(ctx context.Context, target etcd.Target) observed.Answer {
	reader, answer := a.AskState(ctx, target)
	if reader != nil {
		_ = reader.Close()
	}
	return answer
}

// AskHashes compares the members at the highest revision that each of them has. Hashes count only where all have compacted equally far, as what is
// compacted is not hashed.
func AskHashes(ctx context.Context, members []observed.Member, readers []etcd.Reader) {
	var revision int64
	for i := range members {
		e := members[i].Etcd
		if !e.Asked || e.Error != "" {
			return
		}
		if revision == 0 || e.Revision < revision {
			revision = e.Revision
		}
	}
	hashes := make([]etcd.Hash, len(members))
	Each(len(members), func(i int) {
		ctx, cancel := context.WithTimeout(ctx, AskTimeout)
		defer cancel()
		h, err := readers[i].HashKV(ctx, revision)
		if err != nil {
			members[i].Etcd.Error = status.Brief(err.Error())
			return
		}
		hashes[i], members[i].Etcd.Hash = h, h.Hash
	})
	for i := range members {
		members[i].Etcd.HashKnown = members[i].Etcd.Error == "" && hashes[i].CompactRevision == hashes[0].CompactRevision
	}
}

// Each does something for all of n at once, and waits for the last.
func Each(n int, f func(i int)) {
	var group sync.WaitGroup
	for i := range n {
		group.Go(func() { f(i) })
	}
	group.Wait()
}
