package contract

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

const (
	clusterName  = "etcd"
	serverSecret = "etcd-server-tls"
	clientSecret = "etcd-client-tls"
	peerSecret   = "etcd-peer-tls"
	credsSecret  = "backup-creds"
)

// fixture is a dedicated namespace with certificates and S3 credentials.
type fixture struct {
	*Target
	ns           string
	clientCA     *certAuthority // signs the server and client certificates
	peerCA       *certAuthority
	serverNames  []string
	peerNames    []string
	serverUsages []x509.ExtKeyUsage
	peerUsages   []x509.ExtKeyUsage
	clientConfig map[string][]byte
	password     string // etcd's root password, if authentication is enabled
	history      *bootstrapHistory
	save         *savedSnapshot
}

// newFixture creates a namespace with the prerequisites of a cluster.
func newFixture(ctx context.Context, t *Target) (*fixture, error) {
	l := &fixture{Target: t}
	ns := &corev1.Namespace{GenerateName: "contract-"}
	if err := t.Client.Create(ctx, ns); err != nil {
		return nil, err
	}
	l.ns = ns.Name
	if err := l.setUp(ctx); err != nil {
		l.close(ctx)
		return nil, err
	}
	return l, nil
}

// close deletes the cluster before the namespace, because the operator needs the Secrets to finalize the members.
func (l *fixture) close(ctx context.Context) {
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*l.Patience)
	defer cancel()
	_ = l.deleteCluster(end)
	_ = l.Client.Delete(end, &corev1.Namespace{Name: l.ns})
}

// withFixture calls f with a new fixture.
func withFixture(ctx context.Context, t *Target, f func(ctx context.Context, l *fixture) error) error {
	l, err := newFixture(ctx, t)
	if err != nil {
		return err
	}
	defer l.close(ctx)
	return f(ctx, l)
}

// deleteCluster deletes the cluster, if any, and waits until all its objects are gone.
func (l *fixture) deleteCluster(ctx context.Context) error {
	if err := l.Client.DeleteAllOf(ctx, &etcdv1alpha2.EtcdCluster{}, client.InNamespace(l.ns)); err != nil {
		return err
	}
	for _, list := range []client.ObjectList{
		&etcdv1alpha2.EtcdClusterList{}, &etcdv1alpha2.EtcdMemberList{}, &corev1.PersistentVolumeClaimList{}, &corev1.ServiceList{},
	} {
		if err := l.until(ctx, "the old cluster to be deleted", func() error { return l.checkEmpty(ctx, list) }); err != nil {
			return err
		}
	}
	return nil
}

func (l *fixture) setUp(ctx context.Context) (err error) {
	if l.clientCA, err = newCertAuthority("clients"); err != nil {
		return err
	}
	if l.peerCA, err = newCertAuthority("peers"); err != nil {
		return err
	}
	l.serverNames = serverNames(l.ns, l.ClusterDomain)
	l.peerNames = peerNames(l.ns, l.ClusterDomain)
	l.serverUsages = bothUsages
	l.peerUsages = bothUsages
	return l.writeSecret(ctx, credsSecret, map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey: []byte(l.Store.AccessKey), etcdv1alpha2.SecretAccessKeyKey: []byte(l.Store.SecretKey),
	})
}

// writeCertificates writes the three TLS Secrets.
func (l *fixture) writeCertificates(ctx context.Context) error {
	server, err := l.clientCA.issue("etcd-server", l.serverUsages, l.serverNames...)
	if err != nil {
		return err
	}
	peer, err := l.peerCA.issue("etcd-peer", l.peerUsages, l.peerNames...)
	if err != nil {
		return err
	}
	if l.clientConfig, err = l.clientCA.issue("root", []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}); err != nil {
		return err
	}
	return errors.Join(l.writeSecret(ctx, serverSecret, server), l.writeSecret(ctx, peerSecret, peer),
		l.writeSecret(ctx, clientSecret, l.clientConfig))
}

// writeSecret creates or replaces a Secret.
func (l *fixture) writeSecret(ctx context.Context, name string, data map[string][]byte) error {
	s := &corev1.Secret{Namespace: l.ns, Name: name, Data: data}
	err := l.Client.Create(ctx, s)
	if !apierrors.IsAlreadyExists(err) {
		return err
	}
	if err := l.Client.Get(ctx, client.ObjectKeyFromObject(s), s); err != nil {
		return err
	}
	s.Data = data
	return l.Client.Update(ctx, s)
}

// cluster returns a minimal version of the EtcdCluster that the chart renders.
func (l *fixture) cluster(replicas int32) *etcdv1alpha2.EtcdCluster {
	ref := func(name string) *corev1.LocalObjectReference { return &corev1.LocalObjectReference{Name: name} }
	return &etcdv1alpha2.EtcdCluster{
		Namespace: l.ns, Name: clusterName,
		Spec: etcdv1alpha2.EtcdClusterSpec{
			Version: l.Version, Replicas: new(replicas), Storage: etcdv1alpha2.StorageSpec{Size: resource.MustParse("1Gi")},
			TLS: &etcdv1alpha2.TLSSpec{
				Client: &etcdv1alpha2.ClientTLS{ServerSecretRef: ref(serverSecret), OperatorClientSecretRef: ref(clientSecret)},
				Peer:   &etcdv1alpha2.PeerTLS{SecretRef: ref(peerSecret)},
			},
			Options:            &etcdv1alpha2.EtcdOptions{SnapshotCount: ptr.To[int64](10000)},
			AdditionalMetadata: &etcdv1alpha2.AdditionalMetadata{Labels: map[string]string{"contract": "yes"}},
		},
	}
}

// startCluster creates a cluster and waits until it is healthy.
func (l *fixture) startCluster(ctx context.Context, replicas int32) (*etcdv1alpha2.EtcdCluster, error) {
	if err := l.writeCertificates(ctx); err != nil {
		return nil, err
	}
	c := l.cluster(replicas)
	if err := l.Client.Create(ctx, c); err != nil {
		return nil, err
	}
	return c, l.waitHealthy(ctx, c)
}

// ensureCluster creates or scales the cluster to the given size, and waits until it is healthy.
func (l *fixture) ensureCluster(ctx context.Context, replicas int32) (*etcdv1alpha2.EtcdCluster, error) {
	c := l.cluster(replicas)
	switch err := l.Client.Get(ctx, client.ObjectKeyFromObject(c), c); {
	case apierrors.IsNotFound(err):
		return l.startCluster(ctx, replicas)
	case err != nil:
		return nil, err
	case *c.Spec.Replicas != replicas:
		if err := l.scale(ctx, c, replicas); err != nil {
			return nil, err
		}
	}
	if err := l.waitHealthy(ctx, c); err != nil {
		return nil, err
	}
	return c, l.until(ctx, "the Pods of removed members to be deleted", func() error {
		pods, err := l.memberPods(ctx)
		if err == nil && len(pods) != int(replicas) {
			err = fmt.Errorf("%d member Pods", len(pods))
		}
		return err
	})
}

// waitHealthy waits for Progressing=False/Reconciled at the current generation with every member ready.
func (l *fixture) waitHealthy(ctx context.Context, c *etcdv1alpha2.EtcdCluster) error {
	return l.until(ctx, "a healthy cluster", func() error {
		if err := l.Client.Get(ctx, client.ObjectKeyFromObject(c), c); err != nil {
			return err
		}
		return errors.Join(checkReconciled(c), l.checkMemberIDs(ctx))
	})
}

// checkMemberIDs returns an error if a member has no ID yet. The ID may be set shortly after the member is ready.
func (l *fixture) checkMemberIDs(ctx context.Context) error {
	ms, err := l.members(ctx)
	for i := range ms {
		if ms[i].Status.MemberID == "" {
			return fmt.Errorf("member %s has no ID", ms[i].Name)
		}
	}
	return err
}

// checkReconciled returns an error unless the current generation is reconciled and all members are ready.
func checkReconciled(c *etcdv1alpha2.EtcdCluster) error {
	cond := meta.FindStatusCondition(c.Status.Conditions, etcdv1alpha2.ConditionProgressing)
	reconciled := cond != nil && cond.Reason == etcdv1alpha2.ReasonReconciled && cond.ObservedGeneration == c.Generation
	if !reconciled || c.Status.ReadyMembers != *c.Spec.Replicas {
		return fmt.Errorf("%d ready, %s", c.Status.ReadyMembers, describe(c.Status.Conditions))
	}
	return nil
}

// scale sets spec.replicas.
func (l *fixture) scale(ctx context.Context, c *etcdv1alpha2.EtcdCluster, replicas int32) error {
	before := c.DeepCopy()
	c.Spec.Replicas = new(replicas)
	return l.Client.Patch(ctx, c, client.MergeFrom(before))
}

// until polls check until it succeeds.
func (l *fixture) until(ctx context.Context, what string, check func() error) error {
	return l.within(ctx, l.Patience, what, check)
}

// within polls check until it succeeds, returns a poll.PermanentError, or the limit is reached.
func (l *fixture) within(ctx context.Context, limit time.Duration, what string, check func() error) error {
	if err := poll.Within(ctx, check, limit, 200*time.Millisecond); err != nil {
		return fmt.Errorf("waiting for %s: %w", what, err)
	}
	return nil
}

// consistently verifies that check keeps succeeding for the Quiet period.
func (l *fixture) consistently(ctx context.Context, what string, check func() error) error {
	end := time.NewTimer(l.Quiet)
	defer end.Stop()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		if err := check(); err != nil {
			return fmt.Errorf("%s did not persist: %w", what, err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-end.C:
			return nil
		case <-tick.C:
		}
	}
}

func (l *fixture) checkEmpty(ctx context.Context, list client.ObjectList) error {
	if err := l.Client.List(ctx, list, client.InNamespace(l.ns)); err != nil {
		return err
	}
	if n := meta.LenList(list); n > 0 {
		return fmt.Errorf("%d are left in %T", n, list)
	}
	return nil
}
