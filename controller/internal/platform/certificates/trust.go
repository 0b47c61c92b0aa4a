package certificates

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// firstIssuance tells a Secret's first CA certificate from a renewed one. A CA certificate counts as the first if it
// was issued within this time after the Secret's creation. Charts create the Secrets empty, and cert-manager fills them
// later.
const firstIssuance = time.Hour

// outlasts compares the expiry times of two CA certificates, and reports whether the newer certificate is a renewal.
// During an install, cert-manager sometimes issues a CA twice within seconds, and it does not matter which of the two a
// program trusts, unless their keys differ.
func (insp *inspection) outlasts(newer, older time.Time) bool {
	if insp.followsNewKey() {
		return newer.After(older)
	}
	return newer.Sub(older) > doubleIssuanceWindow
}

// doubleIssuanceWindow is how far apart two CA certificates may expire and still count as the same.
const doubleIssuanceWindow = 30 * time.Second

// kamajiCertificateKey holds the client certificate in the Secret with which an API server connects to its DataStore.
const kamajiCertificateKey = "server.crt"

const procedure = "See " + manual.RenewCAs + "."

// checkCA follows a renewed CA certificate on its way to the programs that must trust it. A leaf is a certificate that
// the CA has signed. cert-manager copies the CA certificate into a leaf's Secret only when it reissues that leaf.
// Members and API servers read that Secret only when they start.
func (insp *inspection) checkCA(ctx context.Context, leaf *secret) error {
	if leaf.ca == nil {
		return nil
	}
	trusted := insp.trackCA(leaf)
	issuer, err := insp.readIssuersSecret(ctx, leaf)
	if err != nil {
		return err
	}
	newestExpiry := leaf.ca.NotAfter
	if issuer != nil {
		if err := insp.checkRenewal(ctx, issuer); err != nil {
			return err
		}
		// A leaf gets the ca.crt of its issuer. That is the same as the issuer's tls.crt, unless the issuer is an
		// intermediate CA.
		if issuer.ca != nil {
			newestExpiry = issuer.ca.NotAfter
		}
	}

	problemsBefore := len(insp.result.Problems)
	secretIsOutdated := insp.outlasts(newestExpiry, leaf.ca.NotAfter)
	memberIsOutdated := !insp.OldestStart.IsZero() && insp.OldestStart.Before(trusted.Since.Time)
	switch {
	case hasUnknownKey(issuer, leaf):
		insp.reportNewKey(fmt.Sprintf(
			"The key of the CA in Secret %s has changed, but members load the previous CA from Secret %s. "+
				"They will reject each certificate that is issued or renewed from now on.", issuer.Name, leaf.Name))
	case memberIsOutdated && wasRecreatedAfter(issuer, insp.OldestStart):
		insp.reportNewKey(newKeyNotLoaded)
	case secretIsOutdated:
		insp.report(protectionv1alpha1.ProblemOldCATrusted, fmt.Sprintf(
			"The CA in Secret %s was renewed, but members load the previous one from Secret %s. It expires at %s. "+
				"Renew the leaf certificates, and then restart the members. %s",
			issuer.Name, leaf.Name, text.Time(leaf.ca.NotAfter), procedure))
	case memberIsOutdated:
		insp.report(protectionv1alpha1.ProblemOldCATrusted, fmt.Sprintf(
			"The CA was renewed, and a member started before Secret %s was reissued at %s, so it may still "+
				"trust the previous CA certificate. Restart the members before that expires. %s",
			leaf.Name, text.Time(trusted.Since.Time), procedure))
	}

	wasRenewed := secretIsOutdated || !trusted.Since.IsZero()
	// API servers are clients of etcd, so they must trust the CA of the server certificate, but not that of the peers.
	if wasRenewed && leaf.Name == insp.Cluster.ServerSecret() {
		if err := insp.checkControlPlanes(ctx, newestExpiry); err != nil {
			return err
		}
	}
	if len(insp.result.Problems) == problemsBefore {
		// Every program trusts the renewed CA, so later inspections need not follow the renewal.
		trusted.Since = metav1.Time{}
	}
	insp.result.CAs = append(insp.result.CAs, trusted)
	return nil
}

func (insp *inspection) checkControlPlanes(ctx context.Context, newestExpiry time.Time) error {
	controlPlanes, err := insp.ControlPlanes(ctx)
	if err != nil {
		return fmt.Errorf("list the control planes: %w", err)
	}
	for _, controlPlane := range controlPlanes {
		if err := insp.checkAPIServers(ctx, controlPlane, newestExpiry); err != nil {
			return err
		}
	}
	return nil
}

// trackCA returns the record of the CA certificate in a leaf's Secret. Its field Since says when a renewed CA
// certificate arrived there, and is zero if there is no renewal to follow. The Secret does not record that time. So the
// first inspection that sees a renewed CA uses the time at which the leaf was issued. Later renewals of the leaf keep
// that time, because they need no restart.
func (insp *inspection) trackCA(leaf *secret) protectionv1alpha1.TrustedCA {
	renewed := leaf.ca.NotBefore.After(leaf.CreationTimestamp.Add(firstIssuance))
	for _, previous := range insp.Previous.CAs {
		if previous.Secret != leaf.Name {
			continue
		}
		if !insp.outlasts(leaf.ca.NotAfter, previous.NotAfter.Time) {
			previous.NotAfter = metav1.NewTime(leaf.ca.NotAfter)
			return previous
		}
		renewed = true
	}
	trusted := protectionv1alpha1.TrustedCA{Secret: leaf.Name, NotAfter: metav1.NewTime(leaf.ca.NotAfter)}
	if renewed {
		trusted.Since = metav1.NewTime(leaf.certificate.NotBefore)
	}
	return trusted
}

// readIssuersSecret returns the Secret of the CA Issuer that has signed a leaf. It returns nil for any other kind of
// issuer.
func (insp *inspection) readIssuersSecret(ctx context.Context, leaf *secret) (*secret, error) {
	if kind := leaf.Annotations[annotationIssuerKind]; kind != "" && kind != "Issuer" {
		return nil, nil
	}
	issuer, err := insp.readCertManagerObject(ctx, "Issuer", leaf.Annotations[annotationIssuer])
	if err != nil {
		return nil, err
	}
	return insp.readSecret(ctx, leaf.Namespace, stringField(issuer, "spec", "ca", "secretName"), corev1.TLSCertKey)
}

// checkAPIServers reports a control plane that still trusts an old CA certificate. The newest CA certificate expires at
// newestExpiry. At its next reconcile, Kamaji copies a renewed CA into the control plane's Secret, with a new client
// certificate. Older versions of Kamaji do not restart the API servers then.
func (insp *inspection) checkAPIServers(
	ctx context.Context,
	controlPlane *kamajiv1alpha1.TenantControlPlane,
	newestExpiry time.Time,
) error {
	s, err := insp.readSecret(ctx, controlPlane.Namespace, controlPlane.Status.Storage.Certificate.SecretName,
		kamajiCertificateKey)
	if err != nil {
		return err
	}
	if s == nil || s.ca == nil {
		return nil
	}

	// The result is stored in the etcd's namespace, whose users must not learn of other namespaces.
	name := "a control plane in another namespace"
	if controlPlane.Namespace == insp.Cluster.Namespace {
		name = "control plane " + kamaji.QualifiedName(controlPlane)
	}
	if insp.outlasts(newestExpiry, s.ca.NotAfter) {
		insp.report(protectionv1alpha1.ProblemOldCATrusted, fmt.Sprintf(
			"Kamaji has not given the renewed CA certificate to %s. The previous one expires at %s. %s",
			name, text.Time(s.ca.NotAfter), procedure))
		return nil
	}

	finder := kamaji.Finder{Reader: insp.reader}
	apiServers, err := finder.APIServers(ctx, controlPlane.Namespace, controlPlane.Name, controlPlane.UID)
	if err != nil {
		return fmt.Errorf("find the API servers of %s: %w", kamaji.QualifiedName(controlPlane), err)
	}
	for i := range apiServers {
		// The Pod's creation counts, not its start. A Pod may mount the Secret just before the update, and start after
		// it.
		_, running := pods.RunningSince(&apiServers[i], "kube-apiserver")
		predatesRenewal := apiServers[i].CreationTimestamp.Time.Before(s.certificate.NotBefore)
		if running && predatesRenewal {
			insp.report(protectionv1alpha1.ProblemOldCATrusted, fmt.Sprintf(
				"An API server of %s still trusts the CA certificate from before the renewal. Restart it before "+
					"that expires. %s", name, procedure))
		}
	}
	return nil
}
