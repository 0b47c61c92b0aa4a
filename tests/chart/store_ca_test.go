package chart

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// pemCA has the form of a certificate. The chart cannot check more than that.
const pemCA = "-----BEGIN CERTIFICATE-----\nAAAA\nBBB=\n-----END CERTIFICATE-----\n"

func withCABundle(text string) string { return fmt.Sprintf("store: {caBundle: %q}\n", text) }

func TestTheCABundleReachesTheControllerAndRestartsIt(t *testing.T) {
	pod := deployment(t, withCABundle(pemCA)+"podAnnotations: {own: kept}").Spec.Template
	assert.Equal(t, "kept", pod.Annotations["own"])
	assert.Equal(t, "etcd-controller-ca", pod.Spec.Volumes[1].ConfigMap.Name)
	container := pod.Spec.Containers[0]
	assert.Contains(t, container.Args, "--store-ca-bundle="+container.VolumeMounts[1].MountPath+"/ca.crt")

	checksum := func(text string) string {
		return deployment(t, withCABundle(text)).Spec.Template.Annotations["checksum/store-ca"]
	}
	assert.NotEqual(t, checksum(pemCA), checksum(pemCA+"# the next one\n"+strings.ReplaceAll(pemCA, "\n", "\r\n")))
	assert.Equal(t, checksum(pemCA), checksum(base64.StdEncoding.EncodeToString([]byte(pemCA))))
	assert.Empty(t, checksum(""))
}

func TestTheCAPolicyHasTheNewestServedVersion(t *testing.T) {
	const group = "admissionregistration.k8s.io/"
	for _, c := range []struct {
		bundle, want string
		served       []string
	}{
		{pemCA, "v1", []string{"v1", "v1beta1"}}, {pemCA, "v1beta1", []string{"v1beta1", "v1alpha1"}},
		{pemCA, "v1alpha1", []string{"v1alpha1"}}, {pemCA, "", nil}, {"", "", []string{"v1"}},
	} {
		request := Request{Chart: "charts/etcd-controller", Values: noCRDs + withCABundle(c.bundle)}
		for _, version := range c.served {
			request.Kinds = append(request.Kinds, group+version+"/MutatingAdmissionPolicy")
		}
		rendered, err := Render(request)
		require.NoError(t, err)
		assert.Equal(t, c.served == nil, strings.Contains(rendered.Info.Notes, "does not serve MutatingAdmissionPolicy"))
		if c.want == "" {
			assert.NotContains(t, rendered.Manifest, "kind: MutatingAdmissionPolicy")
			continue
		}
		for _, kind := range []string{"MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"} {
			assert.Contains(t, rendered.Manifest, fmt.Sprintf("apiVersion: %s%s\nkind: %s\n", group, c.want, kind))
		}
	}
}

func TestAnInvalidCABundleIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"./ca.crt":                           "--set-file store.caBundle=ca.crt",
		strings.ReplaceAll(pemCA, "\n", " "): "with its line breaks",
		pemCA + pemCA[:35]:                   "not a list of PEM certificates",
		pemCA + strings.ReplaceAll(pemCA, "CERTIFICATE", "EC PRIVATE KEY"): "contains a private key",
	} {
		_, err := controller(Request{Values: withCABundle(text)})
		require.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "AAAA")
	}
}
