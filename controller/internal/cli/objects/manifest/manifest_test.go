package manifest

import (
	"cmp"
	"encoding/json"
	"math/rand"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/install"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1beta1"
	"k8s.io/apimachinery/pkg/runtime"
	cbor "k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/randfill"
	"sigs.k8s.io/yaml"
)

type marshaler interface{ Marshal() ([]byte, error) }

func marshal(t testing.TB, m marshaler) []byte {
	b, err := m.Marshal()
	require.NoError(t, err)
	return b
}

func envelope(t testing.TB, apiVersion, kind string, raw []byte) []byte {
	unknown := &runtime.Unknown{APIVersion: apiVersion, Kind: kind, Raw: raw}
	return append([]byte("k8s\x00"), marshal(t, unknown)...)
}

func toJSON(t testing.TB, text string) []byte {
	b, err := yaml.YAMLToJSON([]byte(text))
	require.NoError(t, err)
	return b
}

func decode(t *testing.T, text string) *Object {
	o, err := Decode(toJSON(t, text))
	require.NoError(t, err)
	return o
}

func assertContent(t *testing.T, want string, got any) {
	t.Helper()
	b, err := json.Marshal(got)
	require.NoError(t, err)
	assert.JSONEq(t, string(toJSON(t, want)), string(b))
}

func TestWarnsAboutObjectsTooLargeForClientSideApply(t *testing.T) {
	configMap := func(size int) *Object {
		return decode(t, "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {k: "+strings.Repeat("x", size)+"}}")
	}
	assert.Empty(t, configMap(255<<10).PrepareForApply(nil))
	assert.Contains(t, strings.Join(configMap(256<<10).PrepareForApply(nil), ""), "--server-side")
}

func TestEncodingsDecodeAlike(t *testing.T) {
	object := &corev1.ConfigMap{Name: "a", Data: map[string]string{"k": "v"}}
	const want = `{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {k: v}}`
	asCBOR, err := cbor.Marshal(decode(t, want).Object)
	require.NoError(t, err)
	for _, value := range [][]byte{envelope(t, "v1", "ConfigMap", marshal(t, object)), toJSON(t, want), append(cborMagic[:3:3], asCBOR...)} {
		o, err := Decode(value)
		require.NoError(t, err)
		assertContent(t, want, o.Object)
		assert.Empty(t, o.Losses)
	}
}

func TestUndecodableValues(t *testing.T) {
	for value, want := range map[string]string{
		"k8s:enc:aescbc:v1:key1:hunter2": `provider aescbc:v1 and key "key1"`,
		"k8s:enc:kms:v2:vault:hunter2":   `provider kms:v2 and key "vault"`,
		"k8s\x00hunter2":                 "not valid protobuf",
		"\xd9\xd9\xf7hunter2":            "not valid CBOR",
		"hunter2":                        "not an object",
		`{"password": "hunter2"}`:        "not a Kubernetes object",
		"null":                           "not a Kubernetes object",
		string(envelope(t, "future/v9", "Thing", nil)):         `kind "Thing" in version "future/v9"`,
		string(envelope(t, "v1", "Secret", []byte("hunter2"))): "not a valid Secret",
	} {
		_, err := Decode([]byte(value))
		require.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "hunter2")
	}
}

func TestLossesAreReported(t *testing.T) {
	nest := func(inner []byte, numbers ...protowire.Number) []byte {
		for _, n := range numbers {
			inner = protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), inner)
		}
		return inner
	}
	future := protowire.AppendVarint(protowire.AppendTag(nil, 999, protowire.VarintType), 0)
	raw := marshal(t, &appsv1.Deployment{Name: "a", Labels: map[string]string{"k": "\xff"}})
	raw = append(raw, nest(future, 2, 2, 3, 2)...) // in a container
	raw = append(raw, nest(future, 3)...)          // in the status, which is not printed
	raw = append(raw, nest(nil, 15, 1)...)         // the empty clusterName of old API servers
	o, err := Decode(envelope(t, "apps/v1", "Deployment", raw))
	require.NoError(t, err)
	require.Len(t, o.Losses, 2)
	assert.Contains(t, o.Losses[0], "leaves out: .spec.template.spec.containers.#999. Use")
	assert.Contains(t, o.Losses[1], "not UTF-8")
}

func TestNoFieldOfAKnownTypeIsUnknown(t *testing.T) {
	checked := 0
	for kind, goType := range scheme.Scheme.AllKnownTypes() {
		object, ok := reflect.New(goType).Interface().(marshaler)
		if _, hasMetadata := goType.FieldByName("ObjectMeta"); !ok || !hasMetadata {
			continue
		}
		randfill.NewWithSeed(1).NilChance(0).NumElements(1, 1).Funcs(func(*runtime.RawExtension, randfill.Continue) {}).Fill(object)
		assert.Empty(t, unknownFields(marshal(t, object), goType, ""), kind)
		checked++
	}
	require.Greater(t, checked, 50)
}

func TestDefinitionsAreConvertedAsByTheAPIServer(t *testing.T) {
	s := runtime.NewScheme()
	install.Install(s)
	const version = `served: true, subresources: {status: {}}, additionalPrinterColumns: [{name: a, type: string, jsonPath: .spec.a}],
      selectableFields: [{jsonPath: .spec.a}], schema: {openAPIV3Schema: {type: object}}`
	for _, rest := range []string{
		`versions: [{name: v1, storage: true, ` + version + `}, {name: v2, storage: false, ` + version + `}], conversion: {strategy: None}`,
		`versions: [{name: v1, storage: true, ` + version + `},
      {name: v2, storage: false, served: false, schema: {openAPIV3Schema: {type: object, description: other}}}],
    conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {url: "https://example.com"}}}`,
	} {
		spec := `{group: example.com, scope: Namespaced, names: {plural: widgets, kind: Widget}, ` + rest + `}`
		served := &apiextensionsv1.CustomResourceDefinition{}
		internal := &apiextensions.CustomResourceDefinition{}
		require.NoError(t, yaml.UnmarshalStrict([]byte(`{metadata: {name: widgets.example.com}, spec: `+spec+`}`), served))
		stored := &v1beta1.CustomResourceDefinition{}
		require.NoError(t, s.Convert(served, internal, nil))
		require.NoError(t, s.Convert(internal, stored, nil))
		stored.APIVersion = "apiextensions.k8s.io/v1beta1"
		stored.Kind = "CustomResourceDefinition"
		value, err := json.Marshal(stored)
		require.NoError(t, err)

		o, err := Decode(value)
		require.NoError(t, err)
		assert.Equal(t, "apiextensions.k8s.io/v1", o.GetAPIVersion())
		assertContent(t, spec, o.Object["spec"])
		assert.False(t, DefinitionOf(value).statusIsData())
	}
}

func TestPrepareForApply(t *testing.T) {
	const widget = `{apiVersion: example.com/v1, kind: Widget, metadata: {name: a}`
	for name, c := range map[string]struct{ stored, definition, want, warning string }{
		"server fields": {
			stored: `{apiVersion: v1, kind: ConfigMap, status: {}, metadata: {name: a, uid: u, resourceVersion: "1", generation: 1, selfLink: x,
        managedFields: [], creationTimestamp: x, annotations: {kubectl.kubernetes.io/last-applied-configuration: x}, labels: {a: b}}}`,
			want: `{apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {a: b}}}`,
		},
		"being deleted": {
			stored: `{apiVersion: v1, kind: ConfigMap, metadata: {name: a, deletionTimestamp: x, deletionGracePeriodSeconds: 0,
        finalizers: [foregroundDeletion, example.com/keep]}}`,
			want: `{apiVersion: v1, kind: ConfigMap, metadata: {name: a, finalizers: [example.com/keep]}}`, warning: "was being deleted",
		},
		"owned": {
			stored: `{apiVersion: v1, kind: ConfigMap, metadata: {name: a, ownerReferences: [{kind: Widget, name: w, uid: u}]}}`,
			want:   `{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}`, warning: `owned by Widget "w"`,
		},
		"Job": {
			stored: `{apiVersion: batch/v1, kind: Job, metadata: {name: a, labels: {controller-uid: u}}, spec: {selector: {matchLabels: {a: u}},
        template: {metadata: {labels: {batch.kubernetes.io/controller-uid: u, app: a}}}}}`,
			want:    `{apiVersion: batch/v1, kind: Job, metadata: {name: a}, spec: {template: {metadata: {labels: {app: a}}}}}`,
			warning: "run again",
		},
		"Job with its own selector": {
			stored:  `{apiVersion: batch/v1, kind: Job, metadata: {name: a}, spec: {manualSelector: true, selector: {matchLabels: {a: b}}}}`,
			warning: "run again",
		},
		"Service": {
			stored: `{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {clusterIP: 10.0.0.9, clusterIPs: [10.0.0.9], type: NodePort}}`,
			want:   `{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {type: NodePort}}`, warning: "10.0.0.9",
		},
		"headless Service": {stored: `{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {clusterIP: None, clusterIPs: [None]}}`},
		"Pod": {
			stored: `{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {nodeName: n1, containers: []}}`,
			want:   `{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: []}}`, warning: `node "n1"`,
		},
		"volume": {
			stored: `{apiVersion: v1, kind: PersistentVolume, metadata: {name: a}, spec: {claimRef: {name: c, uid: u, resourceVersion: "1"}}}`,
			want:   `{apiVersion: v1, kind: PersistentVolume, metadata: {name: a}, spec: {claimRef: {name: c}}}`,
		},
		"claim": {
			stored: `{apiVersion: v1, kind: PersistentVolumeClaim, spec: {volumeName: v},
        metadata: {name: a, annotations: {pv.kubernetes.io/bind-completed: "yes"}}}`,
			want: `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a}, spec: {volumeName: v}}`, warning: `PersistentVolume "v"`,
		},
		"beta version": {stored: `{apiVersion: batch/v1beta1, kind: CronJob, metadata: {name: a}}`, warning: "convert it to batch/v1"},
		"APIService": {
			stored: `{apiVersion: apiregistration.k8s.io/v1beta1, kind: APIService, metadata: {name: a}}`,
			want:   `{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: a}}`,
		},
		"status as data": {stored: widget + `, status: {a: b}}`, definition: `versions: [{name: v1, served: true}]`},
		"status as a subresource": {
			stored: widget + `, status: {a: b}}`, want: widget + `}`,
			definition: `versions: [{name: v1, served: true, subresources: {status: {}}}]`,
		},
		"version that is not served": {
			stored: widget + `}`, want: `{apiVersion: example.com/v3, kind: Widget, metadata: {name: a}}`,
			definition: `group: example.com, versions: [{name: v1}, {name: v2, served: true}, {name: v3, served: true, storage: true}]`,
		},
		"version that needs a webhook": {
			stored: widget + `}`, warning: "does not serve",
			definition: `conversion: {strategy: Webhook}, versions: [{name: v1}, {name: v2, served: true}]`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var d *Definition
			if c.definition != "" {
				d = DefinitionOf(toJSON(t, `{spec: {`+c.definition+`}}`))
				require.NotNil(t, d)
			}
			o := decode(t, c.stored)
			warnings := o.PrepareForApply(d)
			assertContent(t, cmp.Or(c.want, c.stored), o.Object)
			if c.warning == "" {
				assert.Empty(t, warnings)
				return
			}
			require.Len(t, warnings, 1)
			assert.Contains(t, warnings[0], c.warning)
		})
	}
}

func TestHiddenSecretsCannotBeDecodedAsSecrets(t *testing.T) {
	const secret = `{apiVersion: v1, kind: Secret, metadata: {name: a, annotations: {copy: hunter2}}, data: `
	o := decode(t, secret+`{k: aHVudGVyMg==}}`)
	require.True(t, o.HideSecret())
	b, err := json.Marshal(o.Object)
	require.NoError(t, err)
	assert.NotRegexp(t, "hunter2|aHVudGVyMg", string(b))
	require.ErrorContains(t, json.Unmarshal(b, &corev1.Secret{}), "base64")
	assert.False(t, decode(t, `{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {k: v}}`).HideSecret())

	before := decode(t, secret+`{same: YQ==, changed: YQ==, old: YQ==}}`)
	after := decode(t, secret+`{same: YQ==, changed: Yg==, new: YQ==}}`)
	HideSecrets(before, after)
	assert.Equal(t, map[string]any{"same": hidden, "changed": hiddenBefore, "old": hidden}, before.Object["data"])
	assert.Equal(t, map[string]any{"same": hidden, "changed": hiddenAfter, "new": hidden}, after.Object["data"])
}

func seeds(t testing.TB) [][]byte {
	pod := &corev1.Pod{}
	randfill.NewWithSeed(1).NilChance(0.5).NumElements(1, 1).Fill(pod)
	pod.Name = "a"
	pod.ManagedFields = nil
	asCBOR, err := cbor.Marshal(map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"name": "a"}, "data": 1.5})
	require.NoError(t, err)
	return [][]byte{
		envelope(t, "v1", "Pod", marshal(t, pod)), append(cborMagic[:3:3], asCBOR...), []byte("k8s:enc:aescbc:v1:key1:x"),
		envelope(t, "v1", "Secret", marshal(t, &corev1.Secret{Name: "a", Data: map[string][]byte{"k": {1}}})),
		toJSON(t, `{apiVersion: apiextensions.k8s.io/v1beta1, kind: C, metadata: {name: a}, spec: {conversion: 1, versions: [1, {}]}}`),
		toJSON(t, `{apiVersion: apiextensions.k8s.io/v1beta1, kind: C, metadata: {name: a}, spec: []}`),
		toJSON(t, `{apiVersion: batch/v1, kind: Job, metadata: {name: a, deletionTimestamp: 1, finalizers: [1], ownerReferences: [1, {}]},
      spec: {manualSelector: {}, template: []}}`),
	}
}

// checkValue requires that a value is either rejected or printable.
func checkValue(t *testing.T, value []byte) (decoded bool) {
	o, err := Decode(value)
	if err != nil {
		return false
	}
	o.PrepareForApply(DefinitionOf(value))
	o.HideSecret()
	_, err = json.Marshal(o.Object)
	require.NoError(t, err)
	return true
}

func FuzzDecode(f *testing.F) {
	for _, seed := range seeds(f) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value []byte) { checkValue(t, value) })
}

func TestMutatedValuesAreRejectedOrPrintable(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	all := seeds(t)
	outcomes := map[bool]int{}
	for i := range 7000 {
		value := slices.Clone(all[i%len(all)])
		for range 1 + random.Intn(3) {
			value[random.Intn(len(value))] = byte(random.Intn(256))
		}
		if random.Intn(10) == 0 {
			value = value[:random.Intn(len(value))]
		}
		outcomes[checkValue(t, value)]++
	}
	assert.Greater(t, outcomes[true], 100)
	assert.Greater(t, outcomes[false], 100)
}
