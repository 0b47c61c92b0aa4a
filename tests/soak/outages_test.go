package soak

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"time"

	certmanagerv1 "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// beginOutage ends the faults, and waits for a good verdict that the outage must then change.
func (r *run) beginOutage(t *tenant) {
	r.awaitFaults()
	r.awaitSettled(t, time.Time{})
	r.checkVerdictGood(t)
}

// awaitUnavailable waits until the EtcdProtection shows an outage and the given problems. watchHealth limits how long it may stay good.
func (r *run) awaitUnavailable(t *tenant, problems ...string) {
	r.Helper()
	r.await(statusIsTrue, func() error {
		v := r.verdict(t)
		if v.Health != protectionv1alpha1.Unavailable || v.ready() {
			return fmt.Errorf("%s is down, but its EtcdProtection has %s", t.Namespace, v)
		}
		for _, reason := range problems {
			if !v.hasProblem(reason) {
				return fmt.Errorf("the EtcdProtection of %s lacks the problem %s: it has %s", t.Namespace, reason, v)
			}
		}
		r.logf("the EtcdProtection has %s", v)
		return nil
	})
	if s := r.status(t); s.Health == string(protectionv1alpha1.Healthy) {
		r.broke(statusIsTrue, "the EtcdProtection of %s shows an outage, but the plugin has the status %+v", t.Namespace, s)
	}
}

// stopOperator deletes all member Pods while the operator is down. Nothing recreates them, and the EtcdCluster still reports them ready.
func stopOperator(r *run, t *tenant) {
	r.beginOutage(t)
	t.disrupt(fault) // unlike other shared faults, this one restarts members
	start, err := r.env.StopOperator(r.ctx)
	r.must(err)
	defer func() { r.must(start()) }()
	for _, pod := range r.memberPods(t) {
		r.must(client.IgnoreNotFound(t.Client.Delete(r.ctx, &pod)))
	}
	r.awaitUnavailable(t)
}

// expireCertificate gives the members an expired server certificate that cert-manager does not renew. The Pods stay ready and existing
// connections stay open, so only a new client notices. At the end, cert-manager gets its Certificate back.
func expireCertificate(r *run, t *tenant) {
	r.beginOutage(t)
	certificate := &certmanagerv1.Certificate{}
	r.must(t.Client.Get(r.ctx, client.ObjectKey{Namespace: t.Namespace, Name: "etcd-server"}, certificate))
	r.deleteAndWait(t, certificate.DeepCopy())

	server := r.secret(t, certificate.Spec.SecretName)
	expired, err := expiredCopy(server, r.secret(t, "etcd-ca-tls"))
	r.must(err)
	r.must(t.Client.Patch(r.ctx, server, mergePatch(`{"stringData":{%q:%q}}`, corev1.TLSCertKey, expired)))
	r.awaitUnavailable(t, protectionv1alpha1.ProblemCertificateOverdue)

	recreated := &certmanagerv1.Certificate{
		Namespace:   certificate.Namespace,
		Name:        certificate.Name,
		Labels:      certificate.Labels,
		Annotations: certificate.Annotations,
		Spec:        certificate.Spec,
	}
	r.must(t.Client.Create(r.ctx, recreated, client.FieldOwner("helm-controller")))
}

func (r *run) secret(t *tenant, name string) *corev1.Secret {
	secret := &corev1.Secret{}
	r.must(t.Client.Get(r.ctx, client.ObjectKey{Namespace: t.Namespace, Name: name}, secret))
	return secret
}

// expiredCopy returns the certificate of a TLS Secret as PEM, with the same key and names, and a validity that ended an hour ago.
func expiredCopy(leaf, ca *corev1.Secret) ([]byte, error) {
	leafPair, err := keyPairOf(leaf)
	if err != nil {
		return nil, err
	}
	caPair, err := keyPairOf(ca)
	if err != nil {
		return nil, err
	}
	template := leafPair.Leaf
	lifetime := template.NotAfter.Sub(template.NotBefore)
	template.NotAfter = time.Now().Add(-time.Hour)
	template.NotBefore = template.NotAfter.Add(-lifetime)
	der, err := x509.CreateCertificate(rand.Reader, template, caPair.Leaf, template.PublicKey, caPair.PrivateKey)
	if err != nil {
		return nil, fmt.Errorf("sign an expired certificate: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

func keyPairOf(secret *corev1.Secret) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return pair, fmt.Errorf("read Secret %s: %w", secret.Name, err)
	}
	return pair, nil
}
