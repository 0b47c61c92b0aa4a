package handler

import (
	"slices"
	"strings"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Combine returns the hooks of one rolling restart that applies the values of several. Each must be a Rolling with a RunWith goal.
// Admit is left out, because each request is admitted separately. So are Irreversible and Overruled, which concern minor versions.
func Combine(all ...Hooks) Hooks {
	combined := Hooks{
		Goal: RunWith(func(spec etcdv1alpha2.EtcdClusterSpec) string {
			var values []string
			for _, one := range all {
				values = append(values, strings.TrimSuffix(one.Desired(spec), " of the EtcdCluster"))
			}
			return text.List(values)
		}),
		Current: func(h *Context, m *Member) bool {
			return !slices.ContainsFunc(all, func(one Hooks) bool { return !one.Current(h, m) })
		},
		CopyValues: func(to, from *Values) {
			for _, one := range all {
				one.CopyValues(to, from)
			}
		},
	}
	for _, one := range all {
		combined.WhenFull = max(combined.WhenFull, one.WhenFull)
	}
	return combined
}
