package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	cmapi "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	cmmeta "github.com/cert-manager/cert-manager/pkg/apis/meta/v1"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// leafLifetime is the chart's default for the server certificate.
const leafLifetime = 90 * 24 * time.Hour

// testExpiredCertificate lets the server certificate run out while nothing renews it. The member's Pod stays ready throughout.
func testExpiredCertificate(t *testing.T, c *cluster) {
	owner := c.installLight(t, map[string]any{"replicas": 1}).newPlugin()
	owner.protect()
	owner.awaitExit(0, "", "check", "-n", owner.namespace)
	overdue := hasProblem(protectionv1alpha1.AreaCertificates, protectionv1alpha1.ProblemCertificateOverdue)

	owner.removeAll(&cmapi.Certificate{}, &cmapi.CertificateList{})
	owner.replaceServerCertificate(time.Now().Add(24 * time.Hour))
	owner.awaitVerdict(overdue, hasHealth(protectionv1alpha1.Healthy))

	owner.replaceServerCertificate(time.Now().Add(-time.Hour))
	owner.awaitVerdict(overdue, hasHealth(protectionv1alpha1.Unavailable), hasReady(metav1.ConditionFalse))
	owner.requireExit(exitFailed, "status")
	code, output := owner.runForExit("check", "-n", owner.namespace)
	require.NotZero(t, code, "check has passed:\n%s", output)

	// An upgrade with the same values recreates the Certificates.
	owner.upgrade("replicas", 1)
	eventually(t, "a new server certificate", func(context.Context) error {
		expiry := owner.keyPair("etcd-server-tls").Leaf.NotAfter
		return unless(expiry.After(time.Now()), "it has expired at %s", expiry)
	})
	owner.refreshMemberSecrets()
	owner.awaitAllWell()
	owner.awaitExit(0, "", "check", "-n", owner.namespace)
}

func (tn *tenant) secret(name string) *corev1.Secret {
	tn.t.Helper()
	secret := &corev1.Secret{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(name), secret))
	return secret
}

func (tn *tenant) keyPair(secretName string) tls.Certificate {
	tn.t.Helper()
	data := tn.secret(secretName).Data
	pair, err := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	require.NoError(tn.t, err)
	return pair
}

// replaceServerCertificate signs the server certificate again with the etcd's CA. Only its period of validity changes.
func (tn *tenant) replaceServerCertificate(expiry time.Time) {
	tn.t.Helper()
	ca := tn.keyPair("etcd-ca-tls")
	template := tn.keyPair("etcd-server-tls").Leaf
	template.NotBefore = expiry.Add(-leafLifetime)
	template.NotAfter = expiry
	signed, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, template.PublicKey, ca.PrivateKey)
	require.NoError(tn.t, err)

	secret := tn.secret("etcd-server-tls")
	secret.Data[corev1.TLSCertKey] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})
	require.NoError(tn.t, tn.Update(tn.t.Context(), secret))
	tn.refreshMemberSecrets()
}

// refreshMemberSecrets saves up to a minute: a kubelet updates the mounted Secrets of a Pod as soon as that Pod changes.
func (tn *tenant) refreshMemberSecrets() {
	tn.t.Helper()
	patch := fmt.Sprintf(`{"metadata":{"annotations":{"example.com/refreshed":%q}}}`, time.Now().Format(time.RFC3339Nano))
	for _, pod := range tn.members() {
		tn.patch(&pod, patch)
	}
}

// testRenewedCA renews both CAs. A Restart alone loads the old CA certificates again, and the procedure in the chart's README ends that.
func testRenewedCA(t *testing.T, c *cluster) {
	c.needKamaji(t)
	owner := c.installLight(t, map[string]any{"replicas": 3}).newPlugin()
	plane := owner.startControlPlane()
	plane.put("note", "before")
	owner.protect()
	restart := opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.Restart}

	owner.renew("etcd-ca", "etcd-peer-ca")
	owner.mustSucceed(owner.request(restart))
	owner.awaitVerdict(hasProblem(protectionv1alpha1.AreaCertificates, protectionv1alpha1.ProblemOldCATrusted))

	owner.renew("etcd-server", "etcd-peer", "etcd-client")
	ca := owner.secret("etcd-ca-tls").Data[corev1.TLSCertKey]
	peerCA := owner.secret("etcd-peer-ca-tls").Data[corev1.TLSCertKey]
	require.Equal(t, string(ca), string(owner.secret("etcd-server-tls").Data["ca.crt"]))
	require.Equal(t, string(peerCA), string(owner.secret("etcd-peer-tls").Data["ca.crt"]))
	owner.mustSucceed(owner.request(restart))
	plane.restartWithCA(ca)
	owner.awaitAllWell()
	require.Equal(t, "before", plane.get("note"))
}

// renew has cert-manager issue Certificates again, as "cmctl renew" does, and waits for their next revisions.
func (tn *tenant) renew(names ...string) {
	tn.t.Helper()
	for _, name := range names {
		certificate := &cmapi.Certificate{}
		require.NoError(tn.t, retry.RetryOnConflict(retry.DefaultBackoff, func() error {
			if err := tn.Get(tn.t.Context(), tn.key(name), certificate); err != nil {
				return err
			}
			certificate.Status.Conditions = append(certificate.Status.Conditions, cmapi.CertificateCondition{
				Type:               cmapi.CertificateConditionIssuing,
				Status:             cmmeta.ConditionTrue,
				Reason:             "ManuallyTriggered",
				LastTransitionTime: new(metav1.Now()),
				ObservedGeneration: certificate.Generation,
			})
			return tn.Status().Update(tn.t.Context(), certificate)
		}))
		previous := ptr.Deref(certificate.Status.Revision, 0)
		eventually(tn.t, "Certificate "+name+" to be renewed", func(ctx context.Context) error {
			if err := tn.Get(ctx, tn.key(name), certificate); err != nil {
				return err
			}
			return unless(ptr.Deref(certificate.Status.Revision, 0) > previous, "%+v", certificate.Status.Conditions)
		})
	}
}

// restartWithCA replaces the API servers once their Secret has the CA certificate. Kamaji neither watches the DataStore's Secrets, nor
// restarts an API server when its copy of the CA changes.
func (p controlPlane) restartWithCA(ca []byte) {
	p.t.Helper()
	name := p.name + "-datastore-certificate"
	p.patch(&corev1.Secret{ObjectMeta: p.meta(name)}, `{"metadata":{"annotations":{"certs.kamaji.clastix.io/rotate":""}}}`)
	eventually(p.t, "Kamaji to copy the CA", func(context.Context) error {
		return unless(bytes.Equal(ca, p.secret(name).Data["ca.crt"]), "Secret %s has the old one", name)
	})
	apiServers := client.MatchingLabels{"kamaji.clastix.io/name": p.name}
	require.NoError(p.t, p.DeleteAllOf(p.t.Context(), &corev1.Pod{}, client.InNamespace(p.namespace), apiServers))
	p.put("probe", "restarted")
}
