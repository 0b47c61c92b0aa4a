package selection

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

var (
	theShop  = checkpoint.Object{Type: "ns", Name: "shop"}
	settings = checkpoint.Object{Type: "cm", Namespace: "shop", Name: "settings"}
)

func TestChecksOfAnUndelete(t *testing.T) {
	shop := Namespace("shop")
	cm := ConfigMap("shop/settings", "")
	db := Widget("a.io", "shop/db")
	crd := Definition("a.io", "v1")
	ownedThrough := func(apiVersion string) Stored {
		return cm.With(func(o metav1.Object) {
			o.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: apiVersion, Kind: "Widget", UID: "db"}})
		})
	}
	pod := func(name string) Stored {
		return At(kube.Pods, "shop/"+name, Stored{Object: &corev1.Pod{}}).With(func(o metav1.Object) {
			o.SetOwnerReferences([]metav1.OwnerReference{{UID: "settings", Controller: new(true)}})
		})
	}
	for want, c := range map[string]struct {
		of        checkpoint.Object
		then, now Objects
	}{
		"^passed $":                               {theShop, Objects{shop, cm}, nil},
		"^passed namespace shop exists again":     {theShop, Objects{shop, cm}, Objects{shop.Recreated()}},
		"^passed .* is owned by its Namespace":    {theShop, Objects{shop, cm.OwnedBy(shop)}, nil},
		"^NamespaceTerminating: .* now":           {theShop, Objects{shop, cm}, Objects{shop.Terminating()}},
		"^SelectionUnchecked: Service shop/web":   {theShop, Objects{shop, Service("shop/web", "10.0.0.1", 0, 0).Encrypted()}, nil},
		"^SelectionNotFound: .* or being deleted": {settings, Objects{shop, cm.Terminating()}, nil},
		"^NotDeleted: .* exists":                  {settings, Objects{shop, cm}, Objects{shop, cm.Recreated()}},
		"^NotDeleted: .* still being deleted":     {settings, Objects{shop, cm}, Objects{shop, cm.Terminating()}},
		"^NotDeleted: .* has all its objects":     {theShop, Objects{shop, cm}, Objects{shop, cm}},
		"^passed .* through a.io/v1beta1":         {theShop, Objects{shop, crd, db, ownedThrough("a.io/v1beta1")}, Objects{crd}},
		"^passed $|the newest version":            {theShop, Objects{shop, crd, db, ownedThrough("a.io/v1")}, Objects{crd}},
		"^passed $|Pods are recreated":            {settings, Objects{shop, cm, pod("old")}, Objects{shop}},
		"^passed .*claims shop/data was deleted with": {
			settings, Objects{shop, cm, db.OwnedBy(cm), Claim("shop/data", "").OwnedBy(db)}, Objects{shop},
		},
		"^NotDeleted: .* has replaced": {
			checkpoint.Object{Type: "po", Namespace: "shop", Name: "old"}, Objects{shop, cm, pod("old")}, Objects{shop, cm, pod("new")},
		},
	} {
		found := run(t, checkpoint.Selection{Undelete: c.of, AddOnly: true}, Encode(t, false, c.then), Encode(t, false, c.now), maxMemory)
		assert.Regexp(t, want, refusalOf(found)+" "+found.Hazard)
	}
}

func TestANodeWhosePodRangeIsTakenMustRegisterAgain(t *testing.T) {
	withNode := func(name string) Keys {
		node := &corev1.Node{Spec: corev1.NodeSpec{PodCIDRs: []string{"10.244.1.0/24"}}}
		return Encode(t, false, Objects{Namespace("shop"), At("minions", name, Stored{Object: node})})
	}
	undelete := checkpoint.Selection{Undelete: checkpoint.Object{Type: "node", Name: "old"}, AddOnly: true}

	refusal := refusalOf(run(t, undelete, withNode("old"), withNode("new"), maxMemory))

	assert.Regexp(t, "^NotDeleted: .* Node old. Restart the kubelet", refusal)
	assert.NotContains(t, refusal, "copy")
}

func TestAnUndeleteSkipsOnlyWhatIsRegenerated(t *testing.T) {
	shop := Namespace("shop")
	owner := ConfigMap("shop/settings", "")
	theService := checkpoint.Object{Type: "svc", Namespace: "shop", Name: "db"}
	service := Service("shop/db", "10.0.0.1", 0, 0)
	withSelector := service.With(func(o metav1.Object) {
		o.(*corev1.Service).Spec.Selector = map[string]string{"app": "db"}
	})
	endpoints := At("services/endpoints", "shop/db", Stored{Object: &corev1.Endpoints{}}) //nolint:staticcheck // in use
	endpoints.Object.SetUID("endpoints")
	slice := At("endpointslices", "shop/db-1", Stored{Object: &discoveryv1.EndpointSlice{}})
	slice.Object.SetLabels(map[string]string{discoveryv1.LabelServiceName: "db"})
	pod := At(kube.Pods, "shop/pod", Stored{Object: &corev1.Pod{}})

	for name, c := range map[string]struct {
		of              checkpoint.Object
		with            Objects
		object          Stored
		returns, pauses bool
	}{
		"a user's Endpoints":     {of: theService, with: Objects{service}, object: endpoints, returns: true},
		"with their namespace":   {of: theShop, with: Objects{service}, object: endpoints, returns: true},
		"generated Endpoints":    {of: theService, with: Objects{withSelector}, object: endpoints},
		"of another Service":     {of: settings, with: Objects{owner, service}, object: endpoints},
		"a user's EndpointSlice": {of: theService, with: Objects{service}, object: slice, returns: true},
		"a mirrored slice":       {of: theService, with: Objects{service, endpoints}, object: slice.ControlledBy(endpoints)},
		"a controller's Pod":     {of: settings, with: Objects{owner}, object: pod.ControlledBy(owner)},
		"a generated slice":      {of: theService, with: Objects{withSelector}, object: slice.ControlledBy(withSelector)},
		"Endpoints that a Service without a selector controls": {
			of: theService, with: Objects{service}, object: endpoints.ControlledBy(service), returns: true, pauses: true,
		},
		"a slice that a Service without a selector controls": {
			of: theService, with: Objects{service}, object: slice.ControlledBy(service), returns: true, pauses: true,
		},
		"a Pod without a controller": {
			of: settings, with: Objects{owner}, object: pod.OwnedBy(owner), returns: true, pauses: true,
		},
		"the Endpoints of a dependent": {
			of: settings, with: Objects{owner, service.OwnedBy(owner)}, object: endpoints, returns: true, pauses: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			undelete := checkpoint.Selection{Undelete: c.of, AddOnly: true}
			then := Encode(t, false, append(Objects{shop, c.object}, c.with...))
			f, _, err := Resolve(undelete, then, Prefix)
			require.NoError(t, err)
			assert.Equal(t, c.returns, f.selects(kube.RefOf([]byte(c.object.Key))))

			found := run(t, undelete, then, Keys{}, maxMemory)
			assert.Nil(t, found.Refusal)
			assert.Equal(t, c.pauses, found.Hazard != "", found.Hazard)
		})
	}
}
