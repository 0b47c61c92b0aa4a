package chart

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestThePlatformCanAssignTheControllersUser(t *testing.T) {
	require.EqualValues(t, 65532, *deployment(t, "").Spec.Template.Spec.SecurityContext.RunAsUser)
	context := deployment(t, "podSecurityContext: {runAsNonRoot: true}").Spec.Template.Spec.SecurityContext
	require.Nil(t, context.RunAsUser)
	require.Nil(t, context.FSGroup)
	require.EqualValues(t, "RuntimeDefault", context.SeccompProfile.Type)
}

// The command "check" reads the same variable.
func TestVolumeReadersMayRunTheImageFromItsMirrors(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	for image, suffix := range map[string]string{"tag: v1": ":v1", "digest: " + digest: "@" + digest} {
		objects, err := controller(Request{Values: "image: {repository: a.example/c, mirrors: [b.example/a/c], " + image + "}"})
		require.NoError(t, err)
		policy := &admissionv1.ValidatingAdmissionPolicy{}
		raw := find(t, objects, "ValidatingAdmissionPolicy", "etcd-volume-reader.cozy-etcd.io").Object
		require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(raw, policy))
		images := `["a.example/c` + suffix + `","b.example/a/c` + suffix + `"]`
		require.Contains(t, policy.Spec.Variables, admissionv1.Variable{Name: "images", Expression: images})
		require.Contains(t, fmt.Sprint(policy.Spec.Validations), "all(c, c.image in variables.images)")
	}
}
