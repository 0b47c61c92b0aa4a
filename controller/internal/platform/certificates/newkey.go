package certificates

import (
	"bytes"
	"slices"
	"time"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

const newKeyNotLoaded = "The key of a CA has changed, and a member or an API server has not loaded the new CA yet."

func (insp *inspection) reportNewKey(finding string) {
	insp.report(protectionv1alpha1.ProblemCAKeyChanged, finding+" Follow all steps of "+manual.CAKeyChanged+".")
}

// hasUnknownKey reports whether no CA in a leaf's Secret has the key of the issuer's CA. issuer may be nil.
func hasUnknownKey(issuer, leaf *secret) bool {
	if issuer == nil || issuer.ca == nil {
		return false
	}
	for _, current := range issuer.bundle {
		for _, trusted := range leaf.bundle {
			if bytes.Equal(current.RawSubjectPublicKeyInfo, trusted.RawSubjectPublicKeyInfo) {
				return false
			}
		}
	}
	return true
}

// wasRecreatedAfter reports whether an issuer's Secret was created after a time, and still has its first certificate.
// That shows a new key even if the leaves were reissued before any inspection. issuer may be nil.
func wasRecreatedAfter(issuer *secret, t time.Time) bool {
	if issuer == nil {
		return false
	}
	created := issuer.CreationTimestamp.Time
	hasFirstCertificate := issuer.certificate.NotBefore.Sub(created).Abs() < firstIssuance
	return created.After(t) && hasFirstCertificate
}

// withdrawRenewalAdvice replaces the problems that advise the steps of a renewal, if a CA has a new key. Those steps
// would lock out clients. Reissued leaves no longer show the change of the key, so the previous result counts too.
func (insp *inspection) withdrawRenewalAdvice() {
	foundNow := slices.ContainsFunc(insp.result.Problems, isNewKey)
	if !foundNow && !insp.followsNewKey() {
		return
	}

	if !foundNow && slices.ContainsFunc(insp.result.Problems, isOldCA) {
		insp.reportNewKey(newKeyNotLoaded)
	}
	insp.result.Problems = slices.DeleteFunc(insp.result.Problems, isOldCA)
}

// followsNewKey reports whether the previous inspection has reported a new key.
func (insp *inspection) followsNewKey() bool {
	return slices.ContainsFunc(insp.Previous.Problems, isNewKey)
}

func isNewKey(p protectionv1alpha1.Problem) bool {
	return p.Reason == protectionv1alpha1.ProblemCAKeyChanged
}

func isOldCA(p protectionv1alpha1.Problem) bool {
	return p.Reason == protectionv1alpha1.ProblemOldCATrusted
}
