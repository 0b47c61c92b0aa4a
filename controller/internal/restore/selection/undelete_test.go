package selection

import (
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

var (
	theShop  = checkpoint.Object{Type: "ns", Name: "shop"}
	settings = checkpoint.Object{Type: "cm", Namespace: "shop", Name: "settings"}
)

func TestHistoryFindsTheStartOfTheLastDeletion(t *testing.T) {
	shop, cm := namespace("shop"), configMap("shop/settings", "")
	gone := func(s stored) stored { return stored{key: s.key} }
	for name, c := range map[string]struct {
		of          checkpoint.Object
		log         objects // one revision each, from 1
		deletedAt   int64
		endsDeleted bool
	}{
		"never deleted":      {settings, objects{cm, gone(configMap("blog/settings", "")), gone(configMap("shop/settings2", ""))}, 0, false},
		"with finalizers":    {theShop, objects{shop, shop.terminating(), shop.terminating(), gone(shop)}, 2, true},
		"recreated":          {theShop, objects{shop.terminating(), gone(shop), shop.recreated()}, 1, false},
		"twice":              {settings, objects{gone(cm), cm, gone(cm)}, 3, true},
		"encrypted":          {settings, objects{cm.encrypted(), gone(cm)}, 2, true},
		"with its namespace": {settings, objects{cm, shop.terminating(), cm, gone(cm), gone(shop)}, 2, true},
		"not reached yet":    {settings, objects{cm, shop.terminating()}, 2, true},
		"before it":          {settings, objects{gone(cm), shop.terminating()}, 1, true},
		"after an undelete":  {settings, objects{shop.terminating(), gone(cm), gone(shop), cm, shop, gone(cm)}, 6, true},
	} {
		d, _, err := LookUp(c.of, keys{}, prefix)
		require.NoError(t, err)
		h := d.History(time.Time{})
		for range 2 { // a mirror repeats the revisions
			for i, s := range c.log {
				e := changelog.Event{Key: []byte(prefix + s.key), Deleted: s.object == nil}
				if !e.Deleted {
					e.Value = encode(t, false, objects{s})[prefix+s.key]
				}
				neighbour := changelog.Event{Key: []byte("/kube2/" + s.key), Deleted: true}
				require.NoError(t, h.Add(changelog.Revision{Number: int64(i + 1), Events: []changelog.Event{e, neighbour}}))
			}
		}
		var deletedAt int64
		if deletion := h.Deletion(); deletion != nil {
			deletedAt = deletion.Revision + 1
		}
		require.Equal(t, c.deletedAt, deletedAt, name)
		require.Equal(t, c.endsDeleted, h.EndsDeleted(), name)
	}
}

func TestChecksOfAnUndelete(t *testing.T) {
	shop, cm := namespace("shop"), configMap("shop/settings", "")
	db, crd := widget("a.io", "shop/db"), definition("a.io", "v1")
	ownedThrough := func(apiVersion string) stored {
		return cm.with(func(o metav1.Object) {
			o.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: apiVersion, Kind: "Widget", UID: "db"}})
		})
	}
	pod := func(name string) stored {
		return at(pods, "shop/"+name, stored{object: &corev1.Pod{}}).with(func(o metav1.Object) {
			o.SetOwnerReferences([]metav1.OwnerReference{{UID: "settings", Controller: new(true)}})
		})
	}
	for want, c := range map[string]struct {
		of        checkpoint.Object
		then, now objects
	}{
		"^passed $":                               {theShop, objects{shop, cm}, nil},
		"^passed namespace shop exists again":     {theShop, objects{shop, cm}, objects{shop.recreated()}},
		"^passed .* is owned by its Namespace":    {theShop, objects{shop, cm.ownedBy(shop)}, nil},
		"^NamespaceTerminating: .* now":           {theShop, objects{shop, cm}, objects{shop.terminating()}},
		"^SelectionUnchecked: Service shop/web":   {theShop, objects{shop, service("shop/web", "10.0.0.1", 0, 0).encrypted()}, nil},
		"^SelectionNotFound: .* or being deleted": {settings, objects{shop, cm.terminating()}, nil},
		"^NotDeleted: .* exists":                  {settings, objects{shop, cm}, objects{shop, cm.recreated()}},
		"^NotDeleted: .* still being deleted":     {settings, objects{shop, cm}, objects{shop, cm.terminating()}},
		"^NotDeleted: .* has all its objects":     {theShop, objects{shop, cm}, objects{shop, cm}},
		"^passed .* through a.io/v1beta1":         {theShop, objects{shop, crd, db, ownedThrough("a.io/v1beta1")}, objects{crd}},
		"^passed $|the newest version":            {theShop, objects{shop, crd, db, ownedThrough("a.io/v1")}, objects{crd}},
		"^passed $|Pods are recreated":            {settings, objects{shop, cm, pod("old")}, objects{shop}},
		"^passed .*claims shop/data was deleted with": {
			settings, objects{shop, cm, db.ownedBy(cm), claim("shop/data", "").ownedBy(db)}, objects{shop},
		},
		"^NotDeleted: .* has replaced": {
			checkpoint.Object{Type: "po", Namespace: "shop", Name: "old"}, objects{shop, cm, pod("old")}, objects{shop, cm, pod("new")},
		},
	} {
		found := run(t, checkpoint.Selection{Undelete: c.of, AddOnly: true}, encode(t, false, c.then), encode(t, false, c.now), maxMemory)
		assert.Regexp(t, want, refusalOf(found)+" "+found.Hazard)
	}
}

func bitmap(name, addresses string, bits int64) stored {
	return at("ranges", name, stored{object: &corev1.RangeAllocation{Range: addresses, Data: big.NewInt(bits).Bytes()}})
}

// reserve returns the objects that are written with a Service, by key.
func reserve(t *testing.T, s stored, live ...stored) (map[string]runtime.Object, []string) {
	t.Helper()
	r, err := Whole(prefix).Reserve([]byte(prefix+s.key), encode(t, false, objects{s})[prefix+s.key], encode(t, false, live))
	require.NoError(t, err)
	written := map[string]runtime.Object{}
	for _, w := range r.Writes {
		require.True(t, w.CreateOnly || w.IfRevision != nil, "%s is written unconditionally", w.Key)
		written[string(w.Key[len(prefix):])], err = runtime.Decode(scheme.Codecs.UniversalDeserializer(), w.Value)
		require.NoError(t, err)
	}
	return written, r.Warnings
}

func TestAServiceIsAllocatedInBitmaps(t *testing.T) {
	web := service("shop/web", "10.0.0.2", 30001, 30002)
	for _, c := range []struct {
		ips, ports, wantIPs, wantPorts int64
		want                           stored
	}{
		{0b000001, 0b00000, 0b000011, 0b00110, web},
		{0b100011, 0b00110, 0b110011, 0b11110, service("shop/web", "10.0.0.5", 30004, 30003)},
	} {
		written, _ := reserve(t, web, bitmap("serviceips", "10.0.0.0/29", c.ips), bitmap("servicenodeports", "30000-30004", c.ports))
		require.Equal(t, map[string]runtime.Object{
			web.key:                   c.want.object,
			"ranges/serviceips":       bitmap("serviceips", "10.0.0.0/29", c.wantIPs).object,
			"ranges/servicenodeports": bitmap("servicenodeports", "30000-30004", c.wantPorts).object,
		}, written)
	}
	written, warnings := reserve(t, web, bitmap("serviceips", "10.0.0.0/29", 0b111111))
	require.Empty(t, written)
	require.Contains(t, warnings[0], "its range is full")
}

func TestIPAddressesTakePrecedenceOverAnOldBitmap(t *testing.T) {
	cidrs := &networkingv1.ServiceCIDR{Spec: networkingv1.ServiceCIDRSpec{CIDRs: []string{"10.0.0.0/29", "fd00::/64"}}}
	for ip, want := range map[string]string{"10.0.0.2": "10.0.0.2", "10.0.0.3": "10.0.0.6", "fd00::f000:0:0:1": "fd00::ffff"} {
		written, _ := reserve(t, service("shop/web", ip, 0, 0), at("servicecidrs", "kubernetes", stored{object: cidrs}),
			bitmap("serviceips", "10.0.0.0/29", 0b111111), ipAddress("10.0.0.3", "", "blog"), ipAddress("fd00::f000:0:0:1", "", "blog"))
		require.Len(t, written, 2)
		require.Equal(t, service("shop/web", want, 0, 0).object, written["services/specs/shop/web"])
		require.Equal(t, "shop", written["ipaddresses/"+want].(*networkingv1.IPAddress).Spec.ParentRef.Namespace)
	}
}
