package selection

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func TestOnlyTheSelectionIsWritten(t *testing.T) {
	then := Encode(t, false, Objects{
		Namespace("shop"), Namespace("shop2"), Namespace("gone"), Namespace("empty"), Definition("a.io", "v1"), Widget("a.io", "shop/w"),
		ConfigMap("shop/lost", ""), ConfigMap("shop/edited", "then"), ConfigMap("shop2/lost", ""), ConfigMap("gone/lost", ""),
		Service("shop/web", "10.0.0.1", 0, 0), Widget("a.io", "shop"),
	})
	then[Prefix+"ranges/servicenodeports"] = []byte("bitmap")
	now := Encode(t, false, Objects{
		Namespace("shop").Recreated(), Namespace("shop2"), Definition("a.io", "v1"),
		ConfigMap("shop/edited", "now"), ConfigMap("shop/new", ""), ConfigMap("shop2/new", ""),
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
func writtenBy(t *testing.T, selected string, then, now Keys) string {
	t.Helper()
	f, refusal, err := Resolve(only(selected), then, Prefix)
	require.NoError(t, err)
	require.Nil(t, refusal, selected)
	var written []string
	for c, err := range keyspace.Compare(then.Range(nil, nil), now.Range(nil, nil), keyspace.SameValue) {
		require.NoError(t, err)
		if f.Writes(c) {
			written = append(written, fmt.Sprintf("%c%s", "+-~"[c.Verdict], c.Key[len(Prefix):]))
		}
	}
	return strings.Join(written, " ")
}

func TestAnIPAddressIsRestoredWithItsService(t *testing.T) {
	same := Objects{Namespace("shop"), ConfigMap("shop/a", ""), Service("shop/web", "10.0.0.1", 0, 0)}
	then := append(Objects{
		IPAddress("lost", "", "shop"), IPAddress("reused", "", "shop"), IPAddress("taken", "", "shop"), IPAddress("moved", "", "blog"),
		IPAddress("theirs", "", "blog"), IPAddress("custom", "a.io", "shop"), IPAddress("hidden", "", "shop").Encrypted(),
	}, same...)
	now := append(Objects{
		IPAddress("newer", "", "shop"), IPAddress("reused", "", "shop").Recreated(), IPAddress("taken", "", "blog"),
		IPAddress("moved", "", "shop"), IPAddress("newer-theirs", "", "blog"),
	}, same...)
	const inShop = "+ipaddresses/lost -ipaddresses/newer ~ipaddresses/reused"
	for selected, want := range map[string]string{"shop": inShop, "shop svc": inShop, "shop - add": "+ipaddresses/lost", "shop cm": ""} {
		for _, asJSON := range []bool{false, true} {
			require.Equal(t, want, writtenBy(t, selected, Encode(t, asJSON, then), Encode(t, asJSON, now)), selected)
		}
	}
}

func TestASelectionThatMatchesNothingIsRefused(t *testing.T) {
	then := Objects{
		Namespace("blog"), ConfigMap("shop/a", ""), Volume("pv", "", "Retain", "Available"),
		Definition("a.io", "v1"), Definition("b.io", "v1"), Widget("a.io", "shop/w"),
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
	shop := Namespace("shop")
	a := ConfigMap("shop/a", "")
	blog := Namespace("blog")
	post := ConfigMap("blog/post", "")
	for _, c := range []struct {
		name, selected string
		then, now      Objects
		want           string
	}{
		{"at the target", "shop", Objects{shop.Terminating(), a}, nil, wasDeleted},
		{"at the target, and emptied", "shop cm", Objects{shop.Terminating()}, nil, wasDeleted},
		{"at the target, not named", "- cm", Objects{shop.Terminating(), a}, nil, wasDeleted + ".*list the others"},
		{"now", "shop", Objects{a}, Objects{shop.Terminating()}, isDeleted},
		{"now, adding", "shop cm add", Objects{a}, Objects{shop.Terminating()}, isDeleted},
		{"now, not named", "- - add", Objects{a}, Objects{shop.Terminating()}, isDeleted},
		{"nothing is written there", "- cm", Objects{shop.Terminating(), a, blog, post}, Objects{shop.Terminating(), a}, "^passed"},
		{"another one", "blog", Objects{shop.Terminating(), blog, post}, Objects{shop.Terminating()}, "^passed"},
		{"encrypted at the target", "shop", Objects{shop.Encrypted()}, nil, hidden},
		{"encrypted now", "- cm", Objects{a}, Objects{shop.Encrypted()}, hidden},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Regexp(t, c.want, refusalOf(found))
		})
	}
}

func TestAControlPlaneBeyondTheMemoryLimitIsRefused(t *testing.T) {
	all := Objects{Namespace("shop")}
	for i := range 1000 {
		all = append(all, ConfigMap(fmt.Sprint("blog/", i), ""))
	}
	k := Encode(t, false, all)
	require.Equal(t, "passed", refusalOf(run(t, only("shop"), k, k, 1100*nodeBytes)))
	require.Regexp(t, "^SelectionUnchecked: .*too many objects", refusalOf(run(t, only("shop"), k, k, 900*nodeBytes)))
}

func TestARefusedUndoNamesTheStepThatWorks(t *testing.T) {
	before := Encode(t, false, Objects{Namespace("shop")})
	refusal := func(selected string) string {
		_, refusal, err := ResolveUndo(only(selected), before, Prefix)
		require.NoError(t, err)
		return refusalOf(Findings{Refusal: refusal})
	}
	require.Contains(t, refusal("- crd,wd"), "write its full name")
	require.Equal(t, "passed", refusal("- crd,widgets.a.io"))
	require.Contains(t, refusal("shop,created"), "delete that namespace, and leave it out")
	require.Equal(t, "passed", refusal("shop"))
}
