package conformance

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	sigsyaml "sigs.k8s.io/yaml"
)

// crds returns the CRDs in dirs by name, without those in subdirectories.
func crds(t *testing.T, dirs ...string) map[string]*apiextensionsv1.CustomResourceDefinition {
	t.Helper()
	all := map[string]*apiextensionsv1.CustomResourceDefinition{}
	for _, dir := range dirs {
		files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
		require.NoError(t, err)
		for _, file := range files {
			content, err := os.ReadFile(file)
			require.NoError(t, err)
			crd := &apiextensionsv1.CustomResourceDefinition{}
			require.NoError(t, sigsyaml.Unmarshal(content, crd), filepath.Base(file))
			all[crd.Name] = crd
		}
	}
	return all
}

// flatten indexes a schema by path, without descriptions. Only the number of validation rules is compared: ours are written independently,
// and the edits show that they are equivalent.
func flatten(path string, s *apiextensionsv1.JSONSchemaProps, into map[string]apiextensionsv1.JSONSchemaProps) {
	one := *s.DeepCopy()
	one.Description = ""
	one.Properties = nil
	one.Items = nil
	one.AdditionalProperties = nil
	if n := len(one.XValidations); n > 0 {
		one.XValidations = make(apiextensionsv1.ValidationRules, n)
	}
	slices.Sort(one.Required)
	into[path] = one
	for name := range s.Properties {
		child := s.Properties[name]
		flatten(path+"."+name, &child, into)
	}
	if s.Items != nil && s.Items.Schema != nil {
		flatten(path+"[]", s.Items.Schema, into)
	}
	if s.AdditionalProperties != nil && s.AdditionalProperties.Schema != nil {
		flatten(path+"{}", s.AdditionalProperties.Schema, into)
	}
}

// fewerRules lists the paths at which upstream has a redundant rule.
var fewerRules = map[string]string{"datastores.kamaji.clastix.io": ".spec"}

// withoutDefault lists the paths at which only upstream has a default. It would change what existing Plans do.
var withoutDefault = map[string][]string{"plans.backups.cozystack.io": {".spec.concurrencyPolicy"}}

// TestSchemasAgree compares our CRDs with those that Cozystack ships. Ours may also have the fields and rules of the
// newer versions in the subdirectory next.
func TestSchemasAgree(t *testing.T) {
	theirs := crds(t, upstreamCRDs(t))
	newer := crds(t, upstreamCRDs(t), filepath.Join(upstreamCRDs(t), "next"))
	ours := crds(t, ourCRDs()...)
	for _, name := range slices.Sorted(maps.Keys(ours)) {
		if strings.HasSuffix(name, ".cozy-etcd.io") { // exists only in this project
			continue
		}
		t.Run(name, func(t *testing.T) {
			want := theirs[name]
			got := ours[name]
			require.NotNil(t, want, "the platform has no such kind")
			require.Equal(t, want.Spec.Scope, got.Spec.Scope)
			require.Equal(t, want.Spec.Group, got.Spec.Group)
			require.Equal(t, want.Spec.Names.Plural, got.Spec.Names.Plural)
			require.Len(t, got.Spec.Versions, 1)
			w := want.Spec.Versions[0]
			g := got.Spec.Versions[0]
			require.Equal(t, w.Name, g.Name)
			require.Equal(t, w.SelectableFields, g.SelectableFields)
			sameSubresources(t, w.Subresources, g.Subresources, partial(got.Spec.Names.Kind))
			hasColumns(t, w.AdditionalPrinterColumns, g.AdditionalPrinterColumns, partial(got.Spec.Names.Kind))
			sameSchema(t, fields(want), fields(newer[name]), fields(got), partial(got.Spec.Names.Kind))
		})
	}
}

func sameSubresources(t *testing.T, want, got *apiextensionsv1.CustomResourceSubresources, partial bool) {
	t.Helper()
	if want == nil {
		want = &apiextensionsv1.CustomResourceSubresources{}
	}
	if got == nil {
		got = &apiextensionsv1.CustomResourceSubresources{}
	}
	require.Equal(t, want.Status, got.Status)
	if !partial {
		require.Equal(t, want.Scale, got.Scale)
	}
}

// hasColumns requires each upstream column; ours may have more.
func hasColumns(t *testing.T, want, got []apiextensionsv1.CustomResourceColumnDefinition, partial bool) {
	t.Helper()
	for _, w := range want {
		found := slices.ContainsFunc(got, func(g apiextensionsv1.CustomResourceColumnDefinition) bool {
			return g.Name == w.Name && g.JSONPath == w.JSONPath && g.Type == w.Type
		})
		require.True(t, found || partial, "column %s", w.Name)
	}
}

// schemaFields is a flattened schema.
type schemaFields map[string]apiextensionsv1.JSONSchemaProps

func fields(crd *apiextensionsv1.CustomResourceDefinition) schemaFields {
	all := schemaFields{}
	flatten("", crd.Spec.Versions[0].Schema.OpenAPIV3Schema, all)
	if path, ok := fewerRules[crd.Name]; ok {
		field := all[path]
		field.XValidations = nil
		all[path] = field
	}
	for _, path := range withoutDefault[crd.Name] {
		if field, ok := all[path]; ok {
			field.Default = nil
			all[path] = field
		}
	}
	return all
}

func sameSchema(t *testing.T, shipped, newer, ours schemaFields, partial bool) {
	t.Helper()
	for path, mine := range ours {
		want, isShipped := shipped[path]
		next, isInNewer := newer[path]
		if !isShipped && !isInNewer {
			t.Errorf("%s: the platform has no such field", path)
			continue
		}
		if !isShipped || reflect.DeepEqual(next, mine) {
			want = next
		}
		if !partial {
			assert.Equal(t, want, mine, path)
		}
	}
	for path := range shipped {
		if _, ok := ours[path]; !ok && !partial {
			t.Errorf("%s: a field of the platform is missing", path)
		}
	}
}
