package selection

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func enlarged(s Stored) Stored {
	padding := map[string]string{"padding": strings.Repeat("x", minUnrelatedBytes)}
	return s.With(func(o metav1.Object) { o.SetAnnotations(padding) })
}

func filterOfUndelete(t *testing.T, o checkpoint.Object, snapshot Keys) *Filter {
	t.Helper()
	f, refusal, err := Resolve(checkpoint.Selection{Undelete: o, AddOnly: true}, snapshot, Prefix)
	require.NoError(t, err)
	require.Nil(t, refusal)
	return f
}

func TestAnUndeleteSkipsUnrelatedKeys(t *testing.T) {
	shop := Namespace("shop")
	role := enlarged(ClusterRole("admin"))
	cm := ConfigMap("shop/settings", "")
	sibling := ConfigMap("shop/settings2", "")
	pod := At(kube.Pods, "shop/pod", Stored{Object: &corev1.Pod{}})
	neighbor := enlarged(ConfigMap("shop-2/before", ""))
	objects := Objects{
		shop, role, cm, sibling, pod, neighbor,
		ConfigMap("shop0/after", ""),
		enlarged(Service("blog/web", "10.0.0.1", 0, 0)),
	}

	const otherNamespaces = "shop-2/before shop0/after"
	const otherConfigMaps = "shop-2/before shop/settings2 shop0/after"
	for name, c := range map[string]struct {
		of      checkpoint.Object
		changed Objects
		skipped string
	}{
		"a Namespace":                   {of: theShop, skipped: otherNamespaces},
		"a standalone object":           {of: settings, skipped: otherConfigMaps},
		"with a generated dependent":    {of: settings, changed: Objects{pod.ControlledBy(cm)}, skipped: otherConfigMaps},
		"beside an owned object":        {of: settings, changed: Objects{sibling.OwnedBy(role)}, skipped: otherConfigMaps},
		"with a dependent":              {of: settings, changed: Objects{sibling.OwnedBy(cm)}, skipped: otherNamespaces},
		"with an owner":                 {of: settings, changed: Objects{cm.OwnedBy(sibling)}, skipped: otherNamespaces},
		"an encrypted object":           {of: settings, changed: Objects{cm.Encrypted()}, skipped: otherNamespaces},
		"with a dependent elsewhere":    {of: settings, changed: Objects{neighbor.OwnedBy(cm)}},
		"with an owner elsewhere":       {of: settings, changed: Objects{cm.OwnedBy(role)}},
		"in an owned Namespace":         {of: settings, changed: Objects{shop.OwnedBy(role)}},
		"in a Namespace with dependent": {of: settings, changed: Objects{neighbor.OwnedBy(shop)}},
	} {
		t.Run(name, func(t *testing.T) {
			keys := Encode(t, false, slices.Concat(objects, c.changed))
			f := filterOfUndelete(t, c.of, keys)

			unread := maps.Clone(keys)
			for entry, err := range f.Related(keys, []byte(Prefix), []byte(Prefix+"\xff")) {
				require.NoError(t, err)
				delete(unread, string(entry.Key))
			}

			skipped := strings.Join(slices.Sorted(maps.Keys(unread)), " ")
			require.Equal(t, c.skipped, strings.ReplaceAll(skipped, Prefix+"configmaps/", ""))
		})
	}
}

func TestSkippingUnrelatedKeysChangesNoFinding(t *testing.T) {
	objects := Objects{
		Namespace("shop"),
		Namespace("blog"),
		ClusterRole("admin"),
		Definition("a.io", "v1"),
		ConfigMap("shop/settings", ""),
		Widget("a.io", "shop/db"),
		StatefulSet("shop/set", 0, appsv1.DeletePersistentVolumeClaimRetentionPolicyType),
		Claim("shop/data-set-0", "disk"),
		Volume("disk", "data-set-0", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound),
		Service("shop/web", "10.0.0.1", 0, 0),
		Service("blog/www", "10.0.0.1", 0, 0),
	}
	large := Encode(t, false, Objects{
		enlarged(ConfigMap("blog/theme", "")),
		enlarged(Widget("a.io", "blog/cache")),
		enlarged(Claim("blog/posts", "disk")),
	})
	withLarge := func(all Objects) Keys {
		keys := Encode(t, false, all)
		maps.Copy(keys, large)
		return keys
	}

	for _, undeleted := range []checkpoint.Object{
		theShop,
		settings,
		{Type: "widgets", Namespace: "shop", Name: "db"},
		{Type: "sts", Namespace: "shop", Name: "set"},
		{Type: "pvc", Namespace: "shop", Name: "data-set-0"},
		{Type: "svc", Namespace: "shop", Name: "web"},
		{Type: "clusterrole", Name: "admin"},
	} {
		t.Run(undeleted.Type, func(t *testing.T) {
			random := rand.New(rand.NewPCG(6, 2))
			withSkippedKeys := 0
			for round := range 150 {
				then := slices.Clone(objects)
				dependent := random.IntN(len(then))
				then[dependent] = then[dependent].ControlledBy(then[random.IntN(len(then))])
				now := slices.Clone(then)
				terminating := random.IntN(len(now))
				now[terminating] = now[terminating].Terminating()
				now = slices.DeleteFunc(now, func(Stored) bool { return random.IntN(3) == 0 })
				snapshot := withLarge(then)
				live := withLarge(now)

				f := filterOfUndelete(t, undeleted, snapshot)
				if len(f.unrelated) == 0 {
					continue
				}
				withSkippedKeys++

				want, err := f.Inspect(snapshot.Range(nil, nil), live.Range(nil, nil), f.Writes)
				require.NoError(t, err)
				got, err := f.InspectRelated(snapshot, live, f.Writes)
				require.NoError(t, err)
				require.Equal(t, want, got, "round %d: %s has an owner", round, then[dependent].Key)
			}
			require.Greater(t, withSkippedKeys, 50)
		})
	}
}
