package certificates

import (
	"context"
	"fmt"
	"time"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// renewalGrace is how long cert-manager may take for a renewal. A short-lived certificate gets a quarter of its
// remaining time instead.
const renewalGrace = time.Hour

// checkRenewal reports a certificate that should have been renewed by now.
func (insp *inspection) checkRenewal(ctx context.Context, s *secret) error {
	name := s.Annotations[annotationCertificate]
	object, err := insp.readCertManagerObject(ctx, "Certificate", name)
	if err != nil {
		return err
	}

	expiry := s.certificate.NotAfter
	due := renewalTime(s, object)
	grace := min(renewalGrace, expiry.Sub(due)/4)
	if !insp.now.After(due.Add(grace)) {
		return nil
	}

	state := "expires"
	if insp.now.After(expiry) {
		state = "expired"
	}
	remedy := "No Certificate renews it. Upgrade the release to recreate its Certificate, or replace the " +
		"certificate in the Secret."
	if object != nil {
		remedy = "Find out why cert-manager has not renewed it: kubectl -n " + s.Namespace +
			" describe certificate " + name
	}
	insp.report(protectionv1alpha1.ProblemCertificateOverdue,
		fmt.Sprintf("The certificate in Secret %s was due for renewal at %s, and %s at %s. %s",
			s.Name, text.Time(due), state, text.Time(expiry), remedy))
	return nil
}

// renewalTime returns the renewal time from the status of the Secret's Certificate. The Certificate may be nil. If it
// is nil, or its status describes another certificate, the result is cert-manager's default: after two thirds of the
// lifetime.
func renewalTime(s *secret, certificate map[string]any) time.Time {
	from := s.certificate.NotBefore
	until := s.certificate.NotAfter
	if stringField(certificate, "status", "notAfter") == text.Time(until) {
		if due, err := time.Parse(time.RFC3339, stringField(certificate, "status", "renewalTime")); err == nil {
			return due
		}
	}
	return until.Add(-until.Sub(from) / 3)
}
