package backupstrategy

import (
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// StoreTLS is how a strategy wants the certificate of its store verified. It comes only from the administrator's
// strategy, and never from a Backup.
type StoreTLS struct {
	// CASecretName and CASecretKey select PEM certificates in the namespace of the S3 credentials.
	CASecretName string `json:"caSecretName,omitempty"`
	CASecretKey  string `json:"caSecretKey,omitempty"`
	// SkipVerify accepts any certificate, unless the namespace has those CAs.
	SkipVerify bool `json:"insecureSkipVerify,omitempty"`
}

func storeTLSOf(ca *corev1.SecretKeySelector, skipVerify bool) StoreTLS {
	if ca == nil {
		return StoreTLS{SkipVerify: skipVerify}
	}
	return StoreTLS{CASecretName: ca.Name, CASecretKey: ca.Key, SkipVerify: skipVerify}
}

// CASecretRef returns the reference to the CAs, or nil.
func (t StoreTLS) CASecretRef() *corev1.SecretKeySelector {
	if t.CASecretName == "" {
		return nil
	}
	return &corev1.SecretKeySelector{Name: t.CASecretName, Key: t.CASecretKey}
}

// AlwaysSkipsVerify reports whether any certificate is accepted, whichever Secrets a namespace has.
func (t StoreTLS) AlwaysSkipsVerify() bool { return t.SkipVerify && t.CASecretName == "" }

func (t StoreTLS) validate() error {
	if t.CASecretName == "" && t.CASecretKey == "" {
		return nil
	}
	if problems := validation.IsDNS1123Subdomain(t.CASecretName); len(problems) > 0 {
		return invalidField("caSecretRef.name",
			fmt.Errorf("%q is not a valid Secret name: %s", t.CASecretName, problems[0]))
	}
	if problems := validation.IsConfigMapKey(t.CASecretKey); len(problems) > 0 {
		return invalidField("caSecretRef.key", errors.New(problems[0]))
	}
	return nil
}
