package selection

import (
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func enlarged(s Stored) Stored {
	padding := map[string]string{"padding": strings.Repeat("x", minUnrelatedBytes)}
	return s.With(func(o metav1.Object) { o.SetAnnotations(padding) })
}

func undeleteOfShop(t *testing.T, snapshot Keys) *Filter {
	t.Helper()
	f, refusal, err := Resolve(checkpoint.Selection{Undelete: theShop, AddOnly: true}, snapshot, Prefix)
	require.NoError(t, err)
	require.Nil(t, refusal)
	return f
}

func relatedKeys(f *Filter, keys Keys) iter.Seq2[keyspace.Entry, error] {
	return f.Related(keys, []byte(Prefix), []byte(Prefix+"\xff"))
}

func TestTheUndeleteOfANamespaceSkipsOtherNamespacesExceptTheirServices(t *testing.T) {
	keys := Encode(t, false, Objects{
		Namespace("shop"),
		enlarged(ClusterRole("admin")),
		enlarged(ConfigMap("shop-2/before", "")),
		ConfigMap("shop/settings", ""),
		ConfigMap("shop0/after", ""),
		enlarged(Service("blog/web", "10.0.0.1", 0, 0)),
	})

	var read []string
	for entry, err := range relatedKeys(undeleteOfShop(t, keys), keys) {
		require.NoError(t, err)
		read = append(read, strings.TrimPrefix(string(entry.Key), Prefix))
	}

	want := []string{"clusterroles/admin", "configmaps/shop/settings", "namespaces/shop", "services/specs/blog/web"}
	require.Equal(t, want, read)
}

func TestSkippingUnrelatedKeysChangesNoFinding(t *testing.T) {
	random := rand.New(rand.NewPCG(6, 2))
	objects := Objects{
		Namespace("shop"),
		Namespace("blog"),
		ClusterRole("admin"),
		Definition("a.io", "v1"),
		ConfigMap("shop/settings", ""),
		Widget("a.io", "shop/db"),
		Claim("shop/data", "disk"),
		Service("shop/web", "10.0.0.1", 0, 0),
		Service("blog/www", "10.0.0.1", 0, 0),
		enlarged(ConfigMap("blog/theme", "")),
		enlarged(Widget("a.io", "blog/cache")),
		enlarged(Claim("blog/posts", "disk")),
	}

	withSkippedKeys := 0
	for range 150 {
		then := slices.Clone(objects)
		dependent := random.IntN(len(then))
		then[dependent] = then[dependent].ControlledBy(then[random.IntN(len(then))])
		now := slices.DeleteFunc(slices.Clone(then), func(Stored) bool { return random.IntN(2) == 0 })
		snapshot := Encode(t, false, then)
		live := Encode(t, false, now)

		f := undeleteOfShop(t, snapshot)
		if len(f.unrelated) == 0 {
			continue
		}
		withSkippedKeys++

		want, err := f.Inspect(snapshot.Range(nil, nil), live.Range(nil, nil), f.Writes)
		require.NoError(t, err)
		got, err := f.Inspect(relatedKeys(f, snapshot), relatedKeys(f, live), f.Writes)
		require.NoError(t, err)
		require.Equal(t, want, got, "%s has an owner", then[dependent].Key)
	}
	require.Greater(t, withSkippedKeys, 50)
}
