package selection

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNeedsFromOutsideTheSelection(t *testing.T) {
	var (
		a, b    = configMap("shop/a", ""), configMap("shop/b", "")
		tenant  = widget("a.io", "tenant")
		w, crd  = widget("a.io", "shop/w"), definition("a.io", "v1")
		data    = claim("shop/data", "pv")
		web     = service("shop/web", "10.0.0.1", 30001, 30002)
		blog    = namespace("blog")
		crdNeed = " CustomResourceDefinition widgets.a.io v1 for widgets.a.io shop/w"
	)
	for _, c := range []struct {
		name, selected string
		then, now      objects
		needs, warning string
	}{
		{"an owner in the selection", "shop", objects{a, b.ownedBy(a)}, nil, "", ""},
		{"an owner outside", "shop", objects{a.ownedBy(tenant), b.ownedBy(tenant)}, objects{tenant},
			"Present Owner Widget tenant tenant for configmaps shop/a +1", ""},
		{"a recreated owner", "shop", objects{a.ownedBy(tenant)}, objects{tenant.recreated()},
			"Missing Owner Widget tenant tenant for configmaps shop/a", "garbage-collected.*Widget tenant for configmaps shop/a"},
		{"a recreated owner that is kept", "shop - add", objects{a, b.ownedBy(a)}, objects{a.recreated()},
			"Missing Owner ConfigMap a a for configmaps shop/b", "garbage-collected"},
		{"an owner that is being deleted", "shop", objects{a.ownedBy(tenant)}, objects{tenant.terminating()},
			"Terminating Owner Widget tenant tenant for configmaps shop/a", "garbage-collected"},
		{"an encrypted owner", "shop", objects{a.ownedBy(tenant)}, objects{tenant.encrypted()},
			"Unknown Owner Widget tenant tenant for configmaps shop/a", "encrypted.*hide.*Widget tenant"},
		{"an encrypted object", "shop", objects{a.encrypted()}, nil, "", "restored configmaps are encrypted.*not checked"},
		{"a CRD", "shop", objects{w}, objects{crd}, "Present" + crdNeed, ""},
		{"no CRD", "shop", objects{w, crd}, nil, "Missing" + crdNeed, "CRDs are missing"},
		{"a CRD in the selection", "- crd,wd", objects{w, crd}, nil, "", ""},
		{"a CRD without the version", "shop", objects{w}, objects{definition("a.io", "v2")}, "", "left out.*version.*: widgets.a.io shop/w"},
		{"a volume", "shop", objects{data}, objects{volume("pv", "data", "Retain", "Released")},
			"Present PersistentVolume pv for persistentvolumeclaims shop/data", ""},
		{"no volume", "shop", objects{data}, nil, "Missing PersistentVolume pv for persistentvolumeclaims shop/data", "Lost"},
		{"a volume of another claim", "shop", objects{data}, objects{volume("pv", "x", "Retain", "Bound")},
			"Taken PersistentVolume pv another claim, shop/x for persistentvolumeclaims shop/data", "Lost"},
		{"free addresses", "shop", objects{web, service("shop/h", "None", 0, 0)}, objects{service("blog/h", "None", 0, 0)}, "", ""},
		{"addresses of a Service that is deleted", "shop", objects{web}, objects{service("shop/new", "10.0.0.1", 30001, 0)}, "", ""},
		{"a taken IP", "shop", objects{web}, objects{service("blog/new", "10.0.0.1", 0, 0)},
			"Taken ServiceIP 10.0.0.1 Service blog/new for services shop/web", "cluster IPs: 10.0.0.1 for services shop/web"},
		{"taken ports", "shop - add", objects{web}, objects{service("shop/new", "10.0.0.2", 30002, 30001)},
			"Taken NodePort 30001 Service shop/new for services shop/web; Taken NodePort 30002 Service shop/new for services shop/web",
			"node ports: 30001 .*30002"},
		{"dependents outside", "shop cm", objects{a}, objects{b, data.ownedBy(b)}, "", "garbage-collect 1 more object whose owners"},
		{"a Namespace without its objects", "- ns", nil, objects{blog, configMap("blog/a", "")}, "", "not their objects.*: blog"},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Nil(t, found.Refusal)
			var needs []string
			for _, n := range found.Needs {
				line := fmt.Sprintf("%s %s %s %s%s%s for %s +%d", n.State, n.Type, n.Name, n.UID, n.Version, n.TakenBy, n.NeededBy, n.Others)
				needs = append(needs, strings.TrimSuffix(strings.Join(strings.Fields(line), " "), " +0"))
			}
			require.Equal(t, c.needs, strings.Join(needs, "; "))
			if c.warning == "" {
				require.Empty(t, found.Warnings)
				return
			}
			require.Len(t, found.Warnings, 1)
			require.Regexp(t, c.warning, found.Warnings[0])
		})
	}
}

func TestUnmetNeedsAreListedFirstAndEscaped(t *testing.T) {
	then, now := objects{namespace("shop"), claim("shop/z", "z\x1b[2J")}, objects{}
	for i := range maxNeeds + 5 {
		name := fmt.Sprint("data-", i)
		then, now = append(then, claim("shop/"+name, name)), append(now, volume(name, name, "Retain", "Released"))
	}
	found := run(t, only("shop"), encode(t, false, then), encode(t, false, now), maxMemory)
	require.Len(t, found.Needs, maxNeeds)
	require.Equal(t, 6, found.UnlistedNeeds)
	require.Equal(t, `z\x1b[2J`, found.Needs[0].Name)
	require.Contains(t, found.Warnings[0], `z\x1b[2J for`)
}
