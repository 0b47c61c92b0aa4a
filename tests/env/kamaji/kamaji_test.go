package kamaji_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

func readiness(t *testing.T, ds *kamajiv1alpha1.DataStore, want bool) func() error {
	return func() error {
		if err := cl.Get(t.Context(), client.ObjectKeyFromObject(ds), ds); err != nil {
			return err
		}
		if ds.Status.ObservedGeneration != ds.Generation || ds.Status.Ready != want {
			return fmt.Errorf("ready is %v at generation %d of %d",
				ds.Status.Ready, ds.Status.ObservedGeneration, ds.Generation)
		}
		return nil
	}
}

func TestDataStoreIsReadyOnceItsSecretsExistEvenIfTheyAreEmpty(t *testing.T) {
	s := start(t, kamaji.Current)
	ds := s.dataStore(t)
	poll.Until(t, readiness(t, ds, false), waitTimeout, pollInterval)
	c := meta.FindStatusCondition(ds.Status.Conditions, kamajiv1alpha1.ConditionDataStoreValidation)
	require.NotNil(t, c)
	require.Contains(t, c.Message, "etcd-ca-tls")
	require.Contains(t, ds.Finalizers, kamajiv1alpha1.DataStoreFinalizer)

	tlsSecret(t, s.ns, "etcd-ca-tls", nil, nil)
	emptySecret := &corev1.Secret{Namespace: s.ns, Name: "etcd-client-tls"}
	require.NoError(t, cl.Create(t.Context(), emptySecret))
	poll.Until(t, readiness(t, ds, true), waitTimeout, pollInterval)
	_, err := kamaji.ClientFromDataStore(t.Context(), cl, ds.Name, s.resolve)
	require.ErrorContains(t, err, "CA certificate", "the DataStore is ready but unusable while the Secrets are empty")
}

func TestDataStoreBeforeItsSecretsWaitsForAChangeWhereSecretsAreNotWatched(t *testing.T) {
	s := start(t, kamaji.Unwatching)
	ds := s.dataStore(t)
	poll.Until(t, readiness(t, ds, false), waitTimeout, pollInterval)
	s.secrets(t)
	for range 10 {
		time.Sleep(100 * time.Millisecond)
		require.NoError(t, readiness(t, ds, false)())
	}
	require.NoError(t, cl.Patch(t.Context(), ds, touch))
	poll.Until(t, readiness(t, ds, true), waitTimeout, pollInterval)
}

// touch changes an object without changing its spec.
var touch = client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"example.test/touched":"yes"}}}`))

func TestOlderVersionRefusesDataStoreWithoutItsSecrets(t *testing.T) {
	s := start(t, kamaji.Older)
	poll.Until(t, func() error { // the API server takes a moment to learn of the webhook
		err := cl.Create(t.Context(), s.newDataStore(), client.DryRunAll)
		if err == nil || !strings.Contains(err.Error(), "etcd-ca-tls") {
			return fmt.Errorf("it is not refused for its Secrets: %v", err) //nolint:errorlint // nil is possible
		}
		return nil
	}, waitTimeout, pollInterval)
	s.secrets(t)
	s.dataStore(t)
}

func TestClientsFromTheDataStore(t *testing.T) {
	s := start(t, kamaji.Current)
	s.secrets(t)
	s.dataStore(t)
	peer := newCA(t, "peer CA")
	tlsSecret(t, s.ns, "etcd-peer-ca-tls", peer.pem, peer.keyPEM)

	c, err := kamaji.ClientFromDataStore(t.Context(), cl, s.ns, s.resolve)
	require.NoError(t, err)
	require.NoError(t, probe(t, c))

	bare, endpoints, err := kamaji.TLSWithoutCertificate(t.Context(), cl, s.ns)
	require.NoError(t, err)
	foreign, _, err := kamaji.TLSOfOtherCA(t.Context(), cl, s.ns, key(s.ns, "etcd-peer-ca-tls"))
	require.NoError(t, err)
	good, _, err := kamaji.TLSFromDataStore(t.Context(), cl, s.ns, kamaji.RootUser)
	require.NoError(t, err)
	for _, c := range []struct {
		config *tls.Config
		alert  string
	}{{bare, "certificate required"}, {foreign, "unknown certificate authority"}, {good, ""}} {
		alert, err := kamaji.Refusal(t.Context(), c.config, endpoints, s.resolve)
		require.NoError(t, err)
		require.Equal(t, c.alert, strings.TrimPrefix(alert, "tls: "))
	}
}

// probe writes and reads a key.
func probe(t *testing.T, c *clientv3.Client) error {
	t.Helper()
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := c.Put(ctx, "/probe", "x"); err != nil {
		return err
	}
	_, err := c.Get(ctx, "/probe")
	return err
}

func TestTenantMayTouchItsPrefixOnly(t *testing.T) {
	s := start(t, kamaji.Current)
	s.secrets(t)
	s.dataStore(t)
	tcp := s.tenant(t, "kube-a")
	require.NotEmpty(t, tcp.Status.Storage.Certificate.Checksum)
	require.Equal(t, string(tcp.UID), tcp.Status.Storage.Setup.Schema)
	require.Equal(t, string(tcp.UID), tcp.Status.Storage.Setup.User)

	root, err := kamaji.ClientFromDataStore(t.Context(), cl, s.ns, s.resolve)
	require.NoError(t, err)
	defer func() { _ = root.Close() }()
	enableAuth(t, root)
	tenant, err := kamaji.ClientForUser(t.Context(), cl, s.ns, tcp.Status.Storage.Setup.User, s.resolve)
	require.NoError(t, err)
	defer func() { _ = tenant.Close() }()
	_, err = tenant.Put(t.Context(), "/"+tcp.Status.Storage.Setup.Schema+"/a", "1")
	require.NoError(t, err)
	_, err = tenant.Put(t.Context(), "/other/a", "1")
	require.ErrorContains(t, err, "permission denied")
}

func enableAuth(t *testing.T, root *clientv3.Client) {
	t.Helper()
	_, err := root.UserAddWithOptions(t.Context(), "root", "", &clientv3.UserAddOptions{NoPassword: true})
	require.NoError(t, err)
	_, err = root.RoleAdd(t.Context(), "root")
	require.NoError(t, err)
	_, err = root.UserGrantRole(t.Context(), "root", "root")
	require.NoError(t, err)
	_, err = root.AuthEnable(t.Context())
	require.NoError(t, err)
}

func TestUsedDataStoreIsHeldUntilItsTenantIsGone(t *testing.T) {
	s := start(t, kamaji.Current)
	s.secrets(t)
	ds := s.dataStore(t)
	tcp := s.tenant(t, "kube-a")
	poll.Until(t, func() error {
		if err := cl.Get(t.Context(), client.ObjectKeyFromObject(ds), ds); err != nil || len(ds.Status.UsedBy) != 1 {
			return fmt.Errorf("usedBy %v: %w", ds.Status.UsedBy, err)
		}
		return nil
	}, waitTimeout, pollInterval)
	require.Equal(t, []string{s.ns + "/kube-a"}, ds.Status.UsedBy)
	c, err := kamaji.ClientFromDataStore(t.Context(), cl, s.ns, s.resolve)
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	_, err = c.Put(t.Context(), "/"+tcp.Status.Storage.Setup.Schema+"/a", "1")
	require.NoError(t, err)

	require.NoError(t, cl.Delete(t.Context(), ds))
	poll.Until(t, func() error {
		if err := cl.Get(t.Context(), client.ObjectKeyFromObject(ds), ds); err != nil {
			return err
		}
		if !meta.IsStatusConditionFalse(ds.Status.Conditions, kamajiv1alpha1.ConditionDataStoreAllowedDeletion) {
			return errors.New("no condition reports that the deletion is blocked")
		}
		return nil
	}, waitTimeout, pollInterval)
	require.NoError(t, cl.Delete(t.Context(), tcp))
	poll.Until(t, gone(t, tcp), waitTimeout, pollInterval)
	poll.Until(t, gone(t, ds), waitTimeout, pollInterval)
	got, err := c.Get(t.Context(), "/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	require.NoError(t, err)
	require.Zero(t, got.Count)
	users, err := c.UserList(t.Context())
	require.NoError(t, err)
	require.Empty(t, users.Users)
}

func gone(t *testing.T, obj client.Object) func() error {
	return func() error {
		err := cl.Get(t.Context(), client.ObjectKeyFromObject(obj), obj)
		if apierrors.IsNotFound(err) {
			return nil
		}
		return fmt.Errorf("%s is still there: %w", obj.GetName(), err)
	}
}

func TestEvictedAPIServerComesBackAndARestartAnnotationDoesNotLast(t *testing.T) {
	s := start(t, kamaji.Current)
	s.secrets(t)
	s.dataStore(t)
	s.tenant(t, "kube-a")
	poll.Until(t, s.runningPods(t, "kube-a"), waitTimeout, pollInterval)
	before := s.pods(t, "kube-a")
	eviction := &policyv1.Eviction{Namespace: s.ns, Name: before[0].Name}
	require.NoError(t, cl.SubResource("eviction").Create(t.Context(), &before[0], eviction))
	poll.Until(t, func() error {
		for _, p := range s.pods(t, "kube-a") {
			if p.UID == before[0].UID {
				return errors.New("the evicted Pod is still there")
			}
		}
		return s.runningPods(t, "kube-a")()
	}, waitTimeout, pollInterval)

	d := &appsv1.Deployment{}
	require.NoError(t, cl.Get(t.Context(), key(s.ns, "kube-a"), d))
	patched := d.DeepCopy()
	patched.Spec.Template.Annotations["kubectl.kubernetes.io/restartedAt"] = "now"
	require.NoError(t, cl.Patch(t.Context(), patched, client.MergeFrom(d)))
	poll.Until(t, func() error {
		if err := cl.Get(t.Context(), key(s.ns, "kube-a"), d); err != nil {
			return err
		}
		if _, there := d.Spec.Template.Annotations["kubectl.kubernetes.io/restartedAt"]; there {
			return errors.New("the annotation is still there")
		}
		return nil
	}, waitTimeout, pollInterval)
}

func TestRenewedCAReissuesCertificatesAndOnlyCurrentVersionsRestartPods(t *testing.T) {
	for name, mode := range map[string]kamaji.Mode{"current": kamaji.Current, "older": kamaji.Older} {
		t.Run(name, func(t *testing.T) {
			s := start(t, mode)
			s.secrets(t)
			s.dataStore(t)
			tcp := s.tenant(t, "kube-a")
			poll.Until(t, s.runningPods(t, "kube-a"), waitTimeout, pollInterval)
			was := tcp.Status.Storage.Certificate.Checksum

			s.renew(t)
			if mode == kamaji.Older {
				require.NoError(t, cl.Patch(t.Context(), tcp, touch), "it does not watch Secrets")
			}
			poll.Until(t, func() error {
				if err := cl.Get(t.Context(), client.ObjectKeyFromObject(tcp), tcp); err != nil {
					return err
				}
				if tcp.Status.Storage.Certificate.Checksum == was {
					return fmt.Errorf("not reissued: %s", s.fake.TenantError(s.ns, "kube-a"))
				}
				return nil
			}, waitTimeout, pollInterval)
			if mode == kamaji.Current {
				poll.Until(t, s.allOn(t, tcp.Status.Storage.Certificate.Checksum), waitTimeout, pollInterval)
			} else {
				tick := time.NewTicker(100 * time.Millisecond)
				defer tick.Stop()
				for end := time.Now().Add(time.Second); time.Now().Before(end); <-tick.C {
					require.NoError(t, s.allOn(t, was)())
				}
			}
		})
	}
}

// renew gives the CA a new certificate for the same key, so the test's etcd keeps trusting it.
func (s *fixture) renew(t *testing.T) {
	t.Helper()
	s.etcd.renew(t)
	tlsSecret(t, s.ns, "etcd-ca-tls", s.etcd.pem, s.etcd.keyPEM)
}

func (s *fixture) allOn(t *testing.T, checksum string) func() error {
	return func() error {
		if err := s.runningPods(t, "kube-a")(); err != nil {
			return err
		}
		for _, p := range s.pods(t, "kube-a") {
			got := p.Annotations[kamaji.AnnotationCertificate]
			if got != checksum && p.Status.Phase == corev1.PodRunning {
				return fmt.Errorf("pod %s is on %s", p.Name, got)
			}
		}
		return nil
	}
}
