package backupstrategy

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestCredentialProblem(t *testing.T) {
	for value, want := range map[string]string{
		"AKIAEXAMPLE": "", "a/b+c=": "", "a pass phrase": "", "pässword": "",
		"": "missing or empty", "key\n": "line break or space", " key": "line break or space",
		"key\r\n": "line break or space", "\n": "line break or space",
		"\ufeffkey": "byte order mark", "AKIA\nsecret": "inside", "ke\x00y": "control character", "ke\ty": "control character",
		`"AKIAEXAMPLE"`:        "", // a store configured from the same Secret accepts it
		"ASIAIOSFODNN7EXAMPLE": "session token", "ASIA": "", "ASIA-tenant-backup-01": "",
	} {
		problem := CredentialProblem([]byte(value))
		if want == "" {
			require.Empty(t, problem, "%q", value)
			continue
		}
		require.Contains(t, problem, want, "%q", value)
		require.NotContains(t, problem, "AKIA")
		require.NotContains(t, problem, "EXAMPLE")
	}
}

func TestCredentialsProblem(t *testing.T) {
	const (
		id     = "AKIAIOSFODNN7EXAMPLE"
		secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	)
	again := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, c := range []struct{ name, id, secret, key, want string }{
		{"valid", id, secret, "", ""},
		{"store with free-form credentials", "minio", "minio123", "", ""},
		{"secret that looks like an ID", "minio", id, "", ""},
		{"both encoded twice", again(id), again(secret), etcdv1alpha2.AccessKeyIDKey, "base64-encoded twice"},
		{"with echo's line break inside", again(id + "\n"), again(secret + "\n"), etcdv1alpha2.AccessKeyIDKey, "base64-encoded twice"},
		{"swapped", secret, id, etcdv1alpha2.SecretAccessKeyKey, "swap the two"},
		{"swapped and encoded twice", again(secret), again(id), etcdv1alpha2.SecretAccessKeyKey, "swap the two"},
		{"a line break at the end", id, secret + "\n", etcdv1alpha2.SecretAccessKeyKey, "line break"},
		{"no secret", id, "", etcdv1alpha2.SecretAccessKeyKey, "missing or empty"},
	} {
		t.Run(c.name, func(t *testing.T) {
			key, problem := CredentialsProblem(map[string][]byte{
				etcdv1alpha2.AccessKeyIDKey: []byte(c.id), etcdv1alpha2.SecretAccessKeyKey: []byte(c.secret),
			})
			require.Equal(t, c.key, key)
			require.Contains(t, problem, c.want)
			for _, value := range []string{id, secret, again(id), again(secret)} {
				require.NotContains(t, problem, value)
			}
		})
	}
}
