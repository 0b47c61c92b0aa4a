package selection

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

func TestOnlyTheSelectionIsWritten(t *testing.T) {
	then := encode(t, false, objects{
		namespace("shop"), namespace("shop2"), namespace("gone"), namespace("empty"), definition("a.io", "v1"), widget("a.io", "shop/w"),
		configMap("shop/lost", ""), configMap("shop/edited", "then"), configMap("shop2/lost", ""), configMap("gone/lost", ""),
		service("shop/web", "10.0.0.1", 0, 0), widget("a.io", "shop"),
	})
	then[prefix+"ranges/servicenodeports"] = []byte("bitmap")
	now := encode(t, false, objects{
		namespace("shop").recreated(), namespace("shop2"), definition("a.io", "v1"),
		configMap("shop/edited", "now"), configMap("shop/new", ""), configMap("shop2/new", ""),
	})
	const inShop = "~configmaps/shop/edited +configmaps/shop/lost -configmaps/shop/new"
	for selected, want := range map[string]string{
		"shop":                "+a.io/widgets/shop/w " + inShop + " ~namespaces/shop +services/specs/shop/web",
		"shop - add":          "+a.io/widgets/shop/w +configmaps/shop/lost +services/specs/shop/web",
		"shop ConfigMap":      inShop,
		"shop ns,svc":         "~namespaces/shop +services/specs/shop/web",
		"gone configmaps.v1.": "+configmaps/gone/lost +namespaces/gone",
		"empty,shop2":         "+configmaps/shop2/lost -configmaps/shop2/new +namespaces/empty",
		"- cm add":            "+configmaps/gone/lost +configmaps/shop/lost +configmaps/shop2/lost +namespaces/gone",
		"- wd":                "+a.io/widgets/shop +a.io/widgets/shop/w",
		"- - add": "+a.io/widgets/shop +a.io/widgets/shop/w +configmaps/gone/lost +configmaps/shop/lost +configmaps/shop2/lost " +
			"+namespaces/empty +namespaces/gone +services/specs/shop/web",
	} {
		require.Equal(t, want, writtenBy(t, selected, then, now), selected)
	}
}

// writtenBy lists the keys that a selection creates (+), deletes (-) and updates (~).
func writtenBy(t *testing.T, selected string, then, now keys) string {
	t.Helper()
	f, refusal, err := Resolve(only(selected), then, prefix)
	require.NoError(t, err)
	require.Nil(t, refusal, selected)
	var written []string
	for c, err := range keyspace.Compare(then.Range(nil, nil), now.Range(nil, nil), keyspace.SameValue) {
		require.NoError(t, err)
		if f.Writes(c) {
			written = append(written, fmt.Sprintf("%c%s", "+-~"[c.Verdict], c.Key[len(prefix):]))
		}
	}
	return strings.Join(written, " ")
}

func TestAnIPAddressIsRestoredWithItsService(t *testing.T) {
	same := objects{namespace("shop"), configMap("shop/a", ""), service("shop/web", "10.0.0.1", 0, 0)}
	then := append(objects{
		ipAddress("lost", "", "shop"), ipAddress("reused", "", "shop"), ipAddress("taken", "", "shop"), ipAddress("moved", "", "blog"),
		ipAddress("theirs", "", "blog"), ipAddress("custom", "a.io", "shop"), ipAddress("hidden", "", "shop").encrypted(),
	}, same...)
	now := append(objects{
		ipAddress("newer", "", "shop"), ipAddress("reused", "", "shop").recreated(), ipAddress("taken", "", "blog"),
		ipAddress("moved", "", "shop"), ipAddress("newer-theirs", "", "blog"),
	}, same...)
	const inShop = "+ipaddresses/lost -ipaddresses/newer ~ipaddresses/reused"
	for selected, want := range map[string]string{"shop": inShop, "shop svc": inShop, "shop - add": "+ipaddresses/lost", "shop cm": ""} {
		for _, asJSON := range []bool{false, true} {
			require.Equal(t, want, writtenBy(t, selected, encode(t, asJSON, then), encode(t, asJSON, now)), selected)
		}
	}
}

func TestASelectionThatMatchesNothingIsRefused(t *testing.T) {
	then := objects{
		namespace("blog"), configMap("shop/a", ""), volume("pv", "", "Retain", "Available"),
		definition("a.io", "v1"), definition("b.io", "v1"), widget("a.io", "shop/w"),
	}
	for selected, want := range map[string]string{
		"shopp":            `no namespace shopp \(it has shop\).*earlier time or Backup.*history namespace/shopp`,
		"shop,other":       "no namespace other\\. ",
		"- confgmaps":      `no type "confgmaps". Write configmaps`,
		"- widgts.a.io":    `Write widgets.a.io`,
		"- all":            "leave the option out",
		"- wd":             "ambiguous. Write one of: widgets.a.io, widgets.b.io",
		"- widget.b":       "the snapshot has no widgets.b.io\\.",
		"shop cm,secret":   "the snapshot has no secrets in namespace shop",
		"blog cm":          "the snapshot has no configmaps in namespace blog",
		"shop cm,pv":       "no persistentvolumes in namespace shop",
		"shop leases":      "never writes leases",
		"- ranges":         `no type "ranges"`,
		"shop deployments": "no deployments in namespace shop",
	} {
		inBothEncodings(t, selected, selected, then, nil, func(t *testing.T, found Findings) {
			require.Regexp(t, "^SelectionNotFound: .*"+want, refusalOf(found))
		})
	}
}

func TestTerminatingNamespaces(t *testing.T) {
	const (
		wasDeleted = "^NamespaceTerminating: namespace shop is Terminating in the snapshot.*last good time is 2026-12-24T14:02:29Z"
		isDeleted  = "^NamespaceTerminating: namespace shop is Terminating now"
		hidden     = "^SelectionUnchecked: Namespace shop is encrypted"
	)
	shop, a, blog, post := namespace("shop"), configMap("shop/a", ""), namespace("blog"), configMap("blog/post", "")
	for _, c := range []struct {
		name, selected string
		then, now      objects
		want           string
	}{
		{"at the target", "shop", objects{shop.terminating(), a}, nil, wasDeleted},
		{"at the target, and emptied", "shop cm", objects{shop.terminating()}, nil, wasDeleted},
		{"at the target, not named", "- cm", objects{shop.terminating(), a}, nil, wasDeleted + ".*list the others"},
		{"now", "shop", objects{a}, objects{shop.terminating()}, isDeleted},
		{"now, adding", "shop cm add", objects{a}, objects{shop.terminating()}, isDeleted},
		{"now, not named", "- - add", objects{a}, objects{shop.terminating()}, isDeleted},
		{"nothing is written there", "- cm", objects{shop.terminating(), a, blog, post}, objects{shop.terminating(), a}, "^passed"},
		{"another one", "blog", objects{shop.terminating(), blog, post}, objects{shop.terminating()}, "^passed"},
		{"encrypted at the target", "shop", objects{shop.encrypted()}, nil, hidden},
		{"encrypted now", "- cm", objects{a}, objects{shop.encrypted()}, hidden},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Regexp(t, c.want, refusalOf(found))
		})
	}
}

func TestAControlPlaneBeyondTheMemoryLimitIsRefused(t *testing.T) {
	all := objects{namespace("shop")}
	for i := range 1000 {
		all = append(all, configMap(fmt.Sprint("blog/", i), ""))
	}
	k := encode(t, false, all)
	require.Equal(t, "passed", refusalOf(run(t, only("shop"), k, k, 1100*nodeBytes)))
	require.Regexp(t, "^SelectionUnchecked: .*too many objects", refusalOf(run(t, only("shop"), k, k, 900*nodeBytes)))
}

func TestValuesWithEndlessListsAreNotDecoded(t *testing.T) {
	nested := func(number protowire.Number, inner []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), inner)
	}
	metadata := append(nested(5, []byte("uid")), bytes.Repeat(nested(13, nil), 700_000)...)
	for name, value := range map[string][]byte{
		"protobuf":  append([]byte("k8s\x00"), nested(2, nested(1, metadata))...),
		"JSON":      []byte(`{"metadata":{"uid":"uid","ownerReferences":[` + strings.Repeat("{},", 470_000) + `{}]}}`),
		"truncated": []byte("k8s\x00\x12\x7f"),
	} {
		var start, end runtime.MemStats
		runtime.ReadMemStats(&start)
		o := decode("pods", value)
		runtime.ReadMemStats(&end)
		require.True(t, o.opaque, name)
		require.Less(t, end.TotalAlloc-start.TotalAlloc, uint64(4<<20), name)
	}
}
