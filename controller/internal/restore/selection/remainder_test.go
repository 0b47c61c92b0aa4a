package selection

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// created returns the findings of a selection that only adds, and the keys that it writes.
func created(t *testing.T, s checkpoint.Selection, then, now keys) (Findings, string) {
	t.Helper()
	found := run(t, s, then, now, maxMemory)
	if found.Refusal != nil {
		return found, ""
	}
	f, _, err := Resolve(s, then, prefix)
	require.NoError(t, err)
	var written []string
	for e, err := range f.keysBelow(then, "") {
		require.NoError(t, err)
		key := string(e.Key)
		if now[key] == nil && !found.Left[key] && f.Writes(keyspace.Change{Key: e.Key, Then: e, Verdict: keyspace.Appears}) {
			written = append(written, key[strings.LastIndexByte(key, '/')+1:])
		}
	}
	return found, strings.Join(written, " ")
}

func TestAnUndeleteNamesWhatDoesNotReturn(t *testing.T) {
	var (
		shop, blog = namespace("shop"), namespace("blog")
		cm, other  = configMap("shop/settings", ""), configMap("shop/other", "")
		rootCA     = configMap("shop/kube-root-ca.crt", "")
		data, role = claim("shop/data", "pv"), clusterRole("reader")
		crd, newer = definition("a.io", "v1"), definition("a.io", "v2")
		blue, red  = widget("a.io", "shop/blue"), widget("a.io", "blog/red")
		theCRD     = checkpoint.Object{Type: definitions, Name: "widgets.a.io"}
		released   = volume("pv", "data", "Retain", "Released")
		balancer   = at("services/specs", "shop/web", stored{object: &corev1.Service{Spec: corev1.ServiceSpec{Type: "LoadBalancer"}}})
	)
	for name, c := range map[string]struct {
		of        checkpoint.Object
		then, now objects
		// says matches the refusal and the warnings.
		written, says, suggested string
		complete                 bool
	}{
		"the objects of a CRD return, with their dependents": {
			of: theCRD, then: objects{shop, blog, crd, blue, red, cm.ownedBy(blue), other}, now: objects{shop, blog},
			written: "red blue widgets.a.io settings", says: "^passed$", complete: true,
		},
		"but not into a namespace that is gone": {
			of: theCRD, then: objects{shop, blog, crd, blue, red}, now: objects{shop},
			written: "blue widgets.a.io", says: "namespace is gone.*: widgets.a.io blog/red",
		},
		"or is being deleted": {
			of: theCRD, then: objects{shop, blog, crd, blue, red}, now: objects{shop, blog.terminating()},
			written: "blue widgets.a.io", says: "namespace is gone.*: widgets.a.io blog/red",
		},
		"an object that was being deleted": {
			of: theShop, then: objects{shop, cm.terminating(), other.ownedBy(cm)},
			written: "shop", says: "(?s)with their owner: configmaps shop/other.*already being deleted.*: configmaps shop/settings",
			suggested: "{undelete:configmaps/shop/settings}",
		},
		"a version that the CRD has dropped": {
			of: theShop, then: objects{shop, crd, blue, cm}, now: objects{newer},
			written: "settings shop", says: "no longer has the version.*: widgets.a.io shop/blue",
		},
		"a custom object whose CRD is gone": {
			of: theShop, then: objects{shop, crd, blue},
			written: "blue shop", says: "their CRDs are missing",
		},
		"an encrypted object that may have that version": {
			of: theShop, then: objects{shop, crd, blue.encrypted()}, now: objects{newer},
			written: "shop", says: "no longer has the version.*: widgets.a.io shop/blue",
		},
		"a single object in that version": {
			of: checkpoint.Object{Type: "wd", Namespace: "shop", Name: "blue"}, then: objects{shop, crd, blue}, now: objects{shop, newer},
			says: "^StoredVersionMissing: widgets.a.io shop/blue",
		},
		"objects that outlived a forced namespace": {
			of: theShop, then: objects{shop, cm}, now: objects{cm.terminating()},
			written: "shop", says: "still exist and are being deleted.*: configmaps shop/settings",
		},
		"names that other objects have": {
			of: theShop, then: objects{shop, cm, other, data, rootCA},
			now:       objects{shop.recreated(), cm.recreated(), data.recreated(), rootCA.recreated(), released},
			written:   "other",
			says:      "other objects have their names.*: configmaps shop/settings, persistentvolumeclaims shop/data\n.*released.*: persistentvolumes pv",
			suggested: "{onlyNamespaces:[shop]}",
		},
		"all names": {
			of: theShop, then: objects{shop, cm.encrypted()}, now: objects{shop.recreated(), cm.recreated().encrypted()},
			says: "^NotDeleted: .*other objects have their names.*: configmaps shop/settings", suggested: "{onlyNamespaces:[shop]}",
		},
		"an edit is not another object": {
			of: theShop, then: objects{shop, cm, other}, now: objects{shop, configMap("shop/settings", "edited")},
			written: "other", says: "^passed$", complete: true,
		},
		"a ClusterRole that the namespace owned": {
			of: theShop, then: objects{shop, role.ownedBy(shop), clusterRole("unrelated")},
			written: "shop", says: "deleted with their owner.*: clusterroles reader$", suggested: "{onlyResources:[clusterroles],addOnly:true}",
		},
		"a dependent of a cluster-scoped object": {
			of: checkpoint.Object{Type: "clusterroles", Name: "reader"}, then: objects{shop, role, cm.ownedBy(role)}, now: objects{shop},
			written: "reader", says: "deleted with their owner.*: configmaps shop/settings$", suggested: "{undelete:namespaces/shop}",
		},
		"a load balancer and a lost disk": {
			of: theShop, then: objects{shop, balancer, data},
			written: "shop data web", says: "(?s)delete the claim and its Pod.*old external address.*: services shop/web", complete: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			found, written := created(t, checkpoint.Selection{Undelete: c.of, AddOnly: true}, encode(t, false, c.then), encode(t, false, c.now))
			assert.Equal(t, c.written, written)
			assert.Regexp(t, c.says, strings.Join(append([]string{refusalOf(found)}, found.Warnings...), "\n"))
			if found.Refusal == nil {
				assert.Equal(t, !c.complete, found.Remainder.Incomplete)
			}
			assert.Equal(t, c.suggested, suggested(c.of, Assessment{}, found))
		})
	}
}

func TestClusterScopedTypesAreAddedTogetherWithNamespaces(t *testing.T) {
	then := encode(t, false, objects{
		namespace("shop"), namespace("blog"), configMap("shop/settings", ""), configMap("blog/far", ""), clusterRole("reader"),
	})
	_, written := created(t, only("shop cm,clusterroles add"), then, keys{})
	assert.Equal(t, "reader settings shop", written)
	assert.Contains(t, refusalOf(run(t, only("shop cm,clusterroles"), then, keys{}, maxMemory)), "are in no namespace")
}

func TestAPartialRestoreNamesObjectsThatReturnAsBeingDeleted(t *testing.T) {
	inBothEncodings(t, "", "shop", objects{configMap("shop/a", "").terminating()}, nil, func(t *testing.T, found Findings) {
		assert.Regexp(t, "deletes them again.*: configmaps shop/a", found.Warnings)
	})
}

func TestKindsAreResolvedThroughTheirCRDs(t *testing.T) {
	crd := at("apiextensions.k8s.io/customresourcedefinitions", "gateways.a.io", stored{object: &unstructured.Unstructured{
		Object: map[string]any{"apiVersion": "apiextensions.k8s.io/v1beta1", "kind": "CustomResourceDefinition", "spec": map[string]any{
			"group": "a.io", "names": map[string]any{"plural": "gateways", "kind": "Gateway"},
			"versions": []any{map[string]any{"name": "v1beta1"}, map[string]any{"name": "v1"}},
		}},
	}})
	gateway := at("a.io/gateways", "shop/front", stored{object: &unstructured.Unstructured{
		Object: map[string]any{"apiVersion": "a.io/v1", "kind": "Gateway"},
	}})
	dependent := configMap("shop/settings", "").with(func(o metav1.Object) {
		o.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "a.io/v1beta1", Kind: "Gateway", Name: "front", UID: "front"}})
	})
	shop := namespace("shop")
	then := encode(t, false, objects{shop, crd, gateway, dependent})

	found := run(t, checkpoint.Selection{Undelete: theShop, AddOnly: true}, then, encode(t, false, objects{crd}), maxMemory)
	assert.Contains(t, found.Hazard, "through a.io/v1beta1")

	for state, owner := range map[string]stored{
		checkpoint.NeedUnknown: gateway.encrypted(),
		checkpoint.NeedMissing: configMap("shop/front", "").encrypted(),
	} {
		found = run(t, only("shop cm add"), then, encode(t, false, objects{shop, crd, owner}), maxMemory)
		require.Len(t, found.Needs, 1)
		assert.Equal(t, state, found.Needs[0].State)
	}
}
