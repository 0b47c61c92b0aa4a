package backupjob

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// calls records requests to the API server, except watches.
type calls struct {
	mu   sync.Mutex
	made []string // such as "PATCH backupjobs/status"
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (c *calls) count(inner http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Get("watch") == "" {
			c.mu.Lock()
			c.made = append(c.made, r.Method+" "+resourceOf(r.URL.Path))
			c.mu.Unlock()
		}
		return inner.RoundTrip(r)
	})
}

// resourceOf returns the resource and subresource of a path such as …/namespaces/tenant/backupjobs/nightly/status.
func resourceOf(path string) string {
	_, namespaced, _ := strings.Cut(path, "/namespaces/")
	parts := strings.Split(namespaced, "/")
	if len(parts) < 2 {
		return path
	}
	return strings.Join(append(parts[1:2], parts[min(len(parts), 3):]...), "/")
}

// since counts the calls after the first n.
func (c *calls) since(n int) map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counted := map[string]int{}
	for _, call := range c.made[n:] {
		counted[call]++
	}
	return counted
}

func (c *calls) total() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.made)
}

// cached reads from one client and writes with another, like a manager's client.
type cached struct {
	client.Client
	cache client.Reader
}

func (c cached) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	return c.cache.Get(ctx, key, o, opts...)
}

func (c cached) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	return c.cache.List(ctx, list, opts...)
}

// tlsCluster creates a cluster with client TLS.
func (s *fixture) tlsCluster(name string) {
	s.Helper()
	chain, key, err := cert.GenerateSelfSignedCertKey(name+"-client."+s.namespace+".svc", nil, nil)
	require.NoError(s, err)
	_, ca := pem.Decode(chain)
	for _, secret := range []string{"server", "operator"} {
		s.create(&corev1.Secret{
			Namespace: s.namespace, Name: secret, Type: corev1.SecretTypeTLS,
			Data: map[string][]byte{"ca.crt": ca, corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key},
		})
	}
	s.cluster(name, 1, func(spec *etcdv1alpha2.EtcdClusterSpec) {
		spec.TLS = &etcdv1alpha2.TLSSpec{Client: &etcdv1alpha2.ClientTLS{
			ServerSecretRef: &corev1.LocalObjectReference{Name: "server"}, OperatorClientSecretRef: &corev1.LocalObjectReference{Name: "operator"},
		}}
	})
}

const listDataStores = "GET /apis/kamaji.clastix.io/v1alpha1/datastores"

// Counts all calls except events, in the most expensive setup: client TLS and the platform's S3 credentials.
func TestTheCallsOfABackupJob(t *testing.T) {
	s := newFixture(t)
	s.tlsCluster("secured")
	source := s.usePlatformCredentials()
	s.create(platformSecret(source))
	access := rest.CopyConfig(platform(t).Config)
	access.Wrap(s.calls.count)
	counted, err := client.New(access, client.Options{Scheme: s.Scheme(), Mapper: s.RESTMapper()})
	require.NoError(t, err)
	through := cached{counted, s.Client}
	s.r = s.reconciler(through)
	s.r.Uncached = deps.Uncached{Reader: counted}
	s.r.Locks.Uncached = s.r.Uncached
	s.r.Locks.Cached = s.Client
	s.r.Credentials = &credentials.Copier{Client: through, Reader: deps.Uncached{Reader: counted}, Source: source}
	finish := func(j *backupsv1alpha1.BackupJob) {
		s.converge(j)
		snapshot := s.snapshot(j)
		now := s.now
		s.now = snapshot.CreationTimestamp.Time // it completes at once: after 10 seconds, its Pod would be read too
		s.complete(snapshot)
		s.now = now
		s.converge(j)
		s.requireSucceeded(j)
		require.Contains(t, <-s.recorder.Events, backupsv1alpha1.ReasonSucceeded)
		require.Empty(t, s.recorder.Events)
		over := jobcache.Reconciler{Common: depstest.New(through, nil, func() time.Time { return s.now.Add(time.Hour) })}
		_, err := over.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(j)})
		require.NoError(t, err)
	}
	finish(s.jobOf("secured", "before")) // creates the Lease and the copy of the credentials

	first := s.jobOf("secured", "first")
	next := s.jobOf("secured", "next")
	before := s.calls.total()
	s.now = s.now.Add(10 * time.Second)
	s.converge(first)
	s.converge(next)
	require.Equal(t, backupsv1alpha1.ReasonWaitingForLock, status.ReadyReason(next.Status.Conditions))
	finish(first)
	require.Equal(t, map[string]int{
		"PATCH backupjobs/status": 3 + 1, // start, snapshot and end; and the next job's wait
		"GET secrets":             4,     // the S3 credentials and their source, the certificates of etcd and of its clients
		listDataStores:            1,     // and one list of control planes, if a DataStore points to the etcd
		"PUT leases":              1, "POST etcdsnapshots": 1, "POST backups": 1, "PATCH backupjobs": 1,
		"PATCH etcdsnapshots": 2, // the release and the label
	}, s.calls.since(before))
	before = s.calls.total()
	finish(next)
	require.Equal(t, map[string]int{
		listDataStores:            1,
		"PATCH backupjobs/status": 3, "PUT leases": 1, "POST etcdsnapshots": 1, "POST backups": 1, "PATCH etcdsnapshots": 2,
		"PATCH backupjobs": 1,
	}, s.calls.since(before))
}

// Each finished job unblocks one job of the same application. The others neither read nor write.
func TestQueuedJobsMakeNoCalls(t *testing.T) {
	s := newFixture(t)
	mgr, _ := s.manager(func(r *Reconciler) { r.MaxRunning = 100 })
	s.run(mgr)
	first := s.job("first")
	s.await(first, backupsv1alpha1.ReasonSnapshotRunning) // all caches are filled
	var jobs []*backupsv1alpha1.BackupJob
	before := s.calls.total()
	for i := range 20 {
		jobs = append(jobs, s.job(fmt.Sprintf("job-%02d", i)))
	}
	for _, j := range jobs {
		s.await(j, backupsv1alpha1.ReasonWaitingForLock)
	}
	s.complete(s.snapshot(first))
	require.Eventually(t, func() bool {
		snapshots := s.snapshots()
		for i := range snapshots {
			if snapshots[i].Status.Phase == "" {
				s.complete(&snapshots[i])
			}
		}
		var list backupsv1alpha1.BackupJobList
		require.NoError(t, s.List(t.Context(), &list, client.InNamespace(s.namespace)))
		for i := range list.Items {
			if list.Items[i].Status.Phase != backupsv1alpha1.BackupJobSucceeded {
				return false
			}
		}
		return true
	}, 2*time.Minute, 20*time.Millisecond)
	require.Len(t, s.snapshots(), len(jobs)+1)
	perJob := float64(s.calls.total()-before) / float64(len(jobs))
	t.Logf("%.1f calls for each job: %v", perJob, s.calls.since(before))
	require.LessOrEqual(t, perJob, 13.0,
		"wait, start, credentials, DataStores, lock, snapshot, its status, Backup, end, event, and an occasional conflict")
	require.Equal(t, etcdv1alpha2.SnapshotComplete, s.snapshot(jobs[0]).Status.Phase)
}
