package chart

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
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

// Every API server of the cluster watches a bound policy's paramKind. If that is a built-in kind which a server may not
// list, the server fails its readiness check.
func TestNoPolicyHasABuiltInParamKind(t *testing.T) {
	objects, err := controller(Request{})
	require.NoError(t, err)
	checked := 0
	for _, object := range objects {
		kind, found, err := unstructured.NestedStringMap(object.Object, "spec", "paramKind")
		require.NoError(t, err)
		if found {
			builtIn := scheme.Scheme.Recognizes(schema.FromAPIVersionAndKind(kind["apiVersion"], kind["kind"]))
			require.False(t, builtIn, "%s has the paramKind %s", object.GetName(), kind["kind"])
			checked++
		}
	}
	require.Positive(t, checked)
}

func TestThePolicyForEtcdArgumentsCanBeTurnedOff(t *testing.T) {
	for values, want := range map[string]int{
		"etcdArgsPolicy: null":             2,
		"etcdArgsPolicy: {enabled: false}": 0,
		`etcdArgsPolicy: {enabled: "off"}`: 0,
	} {
		objects, err := controller(Request{Values: values})
		require.NoError(t, err)
		isOther := func(o *unstructured.Unstructured) bool { return o.GetName() != "etcd-args.cozy-etcd.io" }
		require.Len(t, slices.DeleteFunc(objects, isOther), want, values)
	}
}

func TestThePolicyForEtcdsInUseCanBeTurnedOff(t *testing.T) {
	for values, want := range map[string]int{
		"":                              2,
		"inUsePolicy: null":             2,
		"inUsePolicy: {enabled: false}": 0,
		`inUsePolicy: {enabled: "off"}`: 0,
	} {
		objects, err := controller(Request{Values: values})
		require.NoError(t, err)
		isOther := func(o *unstructured.Unstructured) bool { return o.GetName() != "etcd-in-use.cozy-etcd.io" }
		require.Len(t, slices.DeleteFunc(objects, isOther), want, values)
	}
}
