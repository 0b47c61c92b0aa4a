package backupstrategy

import (
	"bytes"
	"encoding/base64"
	"regexp"
	"unicode"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// awsKeyID matches an AWS access key ID. Its secret access key has awsSecretLength characters.
var awsKeyID = regexp.MustCompile(`^A[KS]IA[A-Z0-9]{16}$`)

const awsSecretLength = 40

// temporaryKeyID matches the access key ID of temporary AWS credentials.
var temporaryKeyID = regexp.MustCompile(`^ASIA[A-Z0-9]{16}$`)

// byteOrderMark is what some editors write at the start of a file.
const byteOrderMark = '\ufeff'

// IsTemporaryKeyID reports whether an access key ID belongs to temporary AWS credentials, which need a session token.
func IsTemporaryKeyID(id []byte) bool { return temporaryKeyID.Match(id) }

// CredentialProblem describes what is wrong with one credential, without revealing its value. It returns "" if nothing
// is wrong. The operator uses the value verbatim, so a trailing newline, as echo writes it, makes every request fail
// with a signature mismatch.
func CredentialProblem(value []byte) string {
	switch {
	case len(value) == 0:
		return "is missing or empty: set it"
	case len(bytes.TrimSpace(value)) != len(value):
		return "has a line break or space before or after its value: " +
			"remove it, for example by using printf or kubectl create secret --from-literal"
	case bytes.ContainsFunc(value, isControlOrByteOrderMark):
		return "has a line break, a byte order mark or another control character inside its value: " +
			"remove it, for example by using kubectl create secret --from-literal"
	case IsTemporaryKeyID(value):
		return "belongs to temporary credentials, which are not supported: " +
			"the etcd-operator sends no session token, and members read the Secret again later. " +
			"Use long-lived credentials"
	default:
		return ""
	}
}

func isControlOrByteOrderMark(r rune) bool {
	return unicode.IsControl(r) || r == byteOrderMark
}

// CredentialsProblem checks both keys of a Secret, and returns the first invalid one and its problem. It accepts
// unusual values that a store may have been configured with, such as quoted ones.
func CredentialsProblem(data map[string][]byte) (key, problem string) {
	for _, key := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		if problem := CredentialProblem(data[key]); problem != "" {
			return key, problem
		}
	}

	id := data[etcdv1alpha2.AccessKeyIDKey]
	secret := data[etcdv1alpha2.SecretAccessKeyKey]
	if awsKeyID.Match(decodeBase64(id)) {
		return etcdv1alpha2.AccessKeyIDKey, "is base64-encoded twice, and the other key may be too: " +
			"write both as plain text under stringData, or encode them once under data"
	}
	if looksSwapped(id, secret) || looksSwapped(decodeBase64(id), decodeBase64(secret)) {
		return etcdv1alpha2.SecretAccessKeyKey,
			"contains the ID, and " + etcdv1alpha2.AccessKeyIDKey + " contains the secret: swap the two"
	}
	return "", ""
}

// looksSwapped reports whether the secret has the form of an AWS access key ID, and the ID has the length of a secret.
func looksSwapped(id, secret []byte) bool {
	return awsKeyID.Match(secret) && len(id) == awsSecretLength
}

// decodeBase64 decodes a value and trims the newline that echo adds. It returns nil if the value is not base64.
func decodeBase64(value []byte) []byte {
	plain, err := base64.StdEncoding.DecodeString(string(value))
	if err != nil {
		return nil
	}
	return bytes.TrimSpace(plain)
}
