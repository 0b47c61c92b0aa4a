package catalog

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

func TestBuiltInSpellings(t *testing.T) {
	for want, words := range map[string]string{
		"configmaps":  "cm CM configmap ConfigMap configmaps configmaps.v1 configmaps.v1.",
		"deployments": "deploy deployment.apps deployments.apps deployments.v1.apps Deployment.v1.apps",
		"ingresses":   "ing ingress ingresses.networking ingress.networking.k8s.io",
		"endpoints":   "ep endpoints",
		"events":      "ev events.events.k8s.io",
		"customresourcedefinitions.apiextensions.k8s.io": "crd crds CustomResourceDefinition customresourcedefinitions.apiextensions.k8s.io",
		"": "services.serving.knative.dev deployments.app deployments.v1.batch workloads widgets all scale .",
	} {
		for word := range strings.FieldsSeq(words) {
			assert.Equal(t, want, resources.BuiltIn(word), word)
		}
	}
}

func TestRefOf(t *testing.T) {
	for key, want := range map[string]string{
		"configmaps/shop/a":         `configmaps "a" in namespace "shop"`,
		"minions/n1":                `nodes "n1"`,
		"services/specs/shop/a":     `services "a" in namespace "shop"`,
		"services/endpoints/shop/a": `endpoints "a" in namespace "shop"`,
		"ingress/shop/a":            `ingresses "a" in namespace "shop"`,
		"clusterroles/system:node":  `clusterroles "system:node"`,
		"example.com/widgets/a":     `widgets.example.com "a"`,
		"example.com/widgets/ns/a":  `widgets.example.com "a" in namespace "ns"`,
	} {
		assert.Equal(t, want, RefOf([]byte(key)).String())
	}
}

func TestParseQuery(t *testing.T) {
	want := []Term{{"cm", "configmaps", "a"}, {"widget", "", "a"}}
	for _, args := range []string{"cm/a widget/a", "cm/a,widget/a", "cm,,widget, a", "cm,widget a"} {
		q, err := ParseQuery(strings.Fields(args), nil)
		require.NoError(t, err)
		assert.Equal(t, want, q.Terms)
	}
	for _, args := range [][]string{{"cm", "shop/a"}, {"cm/a", "b"}, {"cm/shop/a"}, {"cm/"}, {"/a"}, {"cm", ""}, {""}} {
		_, err := ParseQuery(args, nil)
		require.ErrorContains(t, err, "--object-namespace", args)
	}
}

// checkKey requires that the query for an object's own resource, namespace and name selects its key.
func checkKey(t *testing.T, key []byte) {
	prefix, rest := splitKey(key)
	if prefix == nil {
		return
	}
	require.Equal(t, string(key), string(prefix)+string(rest))
	ref := RefOf(rest)
	require.True(t, NewQuery([]string{ref.Namespace}, Term{Resource: ref.Resource, Name: ref.Name}).matches(rest), "%q", key)
	require.False(t, NewQuery(nil, Term{Resource: ref.Resource, Name: ref.Name + "x"}).matches(rest), "%q", key)
}

func FuzzKey(f *testing.F) {
	for _, key := range []string{"", "/", "//", "/a/", "/a/services/specs/b/c", "/a/b.c/d/e/f", "compact_rev_key"} {
		f.Add([]byte(key))
	}
	f.Fuzz(checkKey)
}

func TestRandomKeys(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	parts := []string{"/", "/", "/", "services", "specs", "minions", "a.b", "a", "\x00", "\xff"}
	for range 5000 {
		var key []byte
		for range random.IntN(12) {
			key = append(key, parts[random.IntN(len(parts))]...)
		}
		checkKey(t, key)
	}
}
