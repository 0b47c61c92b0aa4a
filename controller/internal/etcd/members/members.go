// Package members queries and maintains the members of an EtcdCluster, with the credentials from its Secrets.
package members

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	clientPort = 2379
	// RequestTimeout limits each call to a member. A slower member is queried again in the next reconcile.
	RequestTimeout = 3 * time.Second
)

// Connector connects to the members of clusters.
type Connector struct {
	Reader client.Reader // uncached
	Dialer etcd.Dialer
	TLS    TLSConfig
}

// TLSConfig returns the TLS configuration for a cluster's clients; nil means plaintext.
type TLSConfig func(ctx context.Context, cluster *unstructured.Unstructured) (*tls.Config, error)

// FromSecrets returns a TLSConfig that reads the Secrets in a cluster's spec. reader should be uncached.
func FromSecrets(reader client.Reader) TLSConfig {
	return func(ctx context.Context, u *unstructured.Unstructured) (*tls.Config, error) {
		cluster, err := etcdv1alpha2.ClusterOf(u)
		if err != nil {
			return nil, err
		}
		access, err := etcd.LoadClientTLS(ctx, reader, cluster)
		return access.TLS, err
	}
}

// ClusterID returns status.clusterID as etcd formats it, without the zero padding that an operator may add.
func ClusterID(cluster *unstructured.Unstructured) string {
	id, _, _ := unstructured.NestedString(cluster.Object, "status", "clusterID")
	return strings.TrimLeft(id, "0")
}

// MemberTarget returns the client endpoint of a member.
func MemberTarget(host string, config *tls.Config) etcd.Target {
	return etcd.Target{Host: host, Port: clientPort, TLS: config}
}

// Status queries one member. Errors are reported in the result. The caller must close the reader, which is nil if dialing failed.
func (a *Connector) Status(ctx context.Context, target etcd.Target) (etcd.Reader, observed.MemberStatus) {
	reader, err := a.Dialer.Dial(target)
	if err != nil {
		return nil, failure(err)
	}
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	s, err := reader.Status(ctx)
	if err != nil {
		return reader, failure(err)
	}
	return reader, StatusOf(s)
}

// StatusOf converts a member's answer.
func StatusOf(s etcd.Status) observed.MemberStatus {
	return observed.MemberStatus{
		Queried: true, ClusterID: strconv.FormatUint(s.ClusterID, 16), Revision: s.Revision, Applied: s.Applied, Alarms: s.Errors,
		Learner: s.Learner, IsLeader: s.Leader != 0 && s.Leader == s.MemberID, HasLeader: s.Leader != 0, MemberID: s.MemberID,
		Version: s.Version, DBSize: s.DBSize, DBInUse: s.DBInUse,
	}
}

func failure(err error) observed.MemberStatus {
	return observed.MemberStatus{Queried: true, Error: status.Brief(err.Error()), Unauthorized: etcd.Unauthorized(err)}
}

// Of returns the EtcdMembers that a cluster owns. Those of an earlier cluster with the same name are left out.
func Of(ctx context.Context, reader client.Reader, cluster metav1.Object) ([]etcdv1alpha2.EtcdMember, error) {
	list := &etcdv1alpha2.EtcdMemberList{}
	labels := client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.GetName()}
	if err := reader.List(ctx, list, client.InNamespace(cluster.GetNamespace()), labels); err != nil {
		return nil, fmt.Errorf("list EtcdMembers: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(m etcdv1alpha2.EtcdMember) bool { return !metav1.IsControlledBy(&m, cluster) }), nil
}

// MemberHosts returns the DNS names of the members that the cluster owns.
func (a *Connector) MemberHosts(ctx context.Context, cluster *unstructured.Unstructured) (hosts []string, err error) {
	owned, err := Of(ctx, a.Reader, cluster)
	for i := range owned {
		hosts = append(hosts, owned[i].Host())
	}
	return hosts, err
}

// Statuses queries the given members in parallel.
func (a *Connector) Statuses(ctx context.Context, cluster *unstructured.Unstructured, hosts []string) []observed.MemberStatus {
	results := make([]observed.MemberStatus, len(hosts))
	config, err := a.TLS(ctx, cluster)
	InParallel(len(hosts), func(i int) {
		if err != nil {
			results[i].Error = status.Brief(err.Error())
			return
		}
		// Try the password last, because logging in with it is slow and needs quorum.
		target := MemberTarget(hosts[i], config)
		if results[i] = a.statusOnce(ctx, target); !results[i].Unauthorized || RootSecret(cluster.Object) == "" {
			return
		}
		if target, err := a.AsRoot(ctx, cluster, target); err != nil {
			results[i].Error = status.Brief(err.Error())
		} else {
			results[i] = a.statusOnce(ctx, target)
		}
	})
	return results
}

func (a *Connector) statusOnce(ctx context.Context, target etcd.Target) observed.MemberStatus {
	reader, result := a.Status(ctx, target)
	if reader != nil {
		_ = reader.Close()
	}
	return result
}

// FetchHashes sets each member's hash at the highest revision that all of them have. Compacted revisions are not hashed, so hashes are
// comparable only between members with the same compaction revision.
func FetchHashes(ctx context.Context, members []observed.Member, readers []etcd.Reader) {
	var revision int64
	for i := range members {
		e := members[i].Etcd
		if !e.Queried || e.Error != "" {
			return
		}
		if revision == 0 || e.Revision < revision {
			revision = e.Revision
		}
	}
	hashes := make([]etcd.Hash, len(members))
	InParallel(len(members), func(i int) {
		ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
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

// InParallel calls f for 0 to n-1 concurrently, and waits for all calls.
func InParallel(n int, f func(i int)) {
	var group sync.WaitGroup
	for i := range n {
		group.Go(func() { f(i) })
	}
	group.Wait()
}
