package restorejob

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAPartialRestoreNeedsOnlyTheEncryptionKeysOfWhatItWrites(t *testing.T) {
	t.Parallel()
	const (
		configMap   = "/a_kube/configmaps/shop/settings"
		secret      = "/a_kube/secrets/shop/password"
		plainSecret = "/a_kube/secrets/blog/password"
		accepted    = "True/DryRun"
		refused     = "False/EncryptionKeyUnknown"
	)
	r := newReviewFixture(t)
	ns, _ := r.createKube("a", 0)
	r.put(`{"metadata":{"uid":"1"}}`, "/a_kube/namespaces/shop")
	r.put(`{"metadata":{"uid":"2"}}`, "/a_kube/namespaces/blog")
	r.put(`{"metadata":{"uid":"3"}}`, configMap)
	r.put(`{"metadata":{"uid":"4"}}`, plainSecret)
	r.put("k8s:enc:aescbc:v1:old:x", secret)
	r.backUp(nil, ns)

	r.mountEncryption(ns, "{name: new, secret: eA==}")
	r.put("k8s:enc:aescbc:v1:new:x", secret, plainSecret)
	_, err := r.keys.Delete(t.Context(), configMap)
	require.NoError(t, err)

	for selection, want := range map[string]string{
		`"undelete":"configmaps/shop/settings"`:    accepted,
		`"onlyResources":["configmaps"]`:           accepted,
		`"onlyNamespaces":["shop"],"addOnly":true`: accepted,
		`"onlyNamespaces":["shop"]`:                refused,
		`"onlyNamespaces":["blog"]`:                refused, // The configuration lacks the provider identity.
	} {
		job, _ := r.restore(`"dryRun":true,"controlPlane":"kube",` + selection)
		assert.Equal(t, want, condition(job, "Ready"), "%s: %s", selection, job.Status.Message)
	}
}
