package handler

import (
	"slices"
	"strings"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Combine returns the handler of one rolling restart that applies the values of several. Each must have CopyValues and Desired.
// Admit is left out, because each request is admitted separately. So are Irreversible and Overruled, which concern minor versions.
func Combine(all ...Handler) Handler {
	combined := Handler{
		Desired: func(spec etcdv1alpha2.EtcdClusterSpec) string {
			var values []string
			for _, one := range all {
				values = append(values, strings.TrimSuffix(one.Desired(spec), " of the EtcdCluster"))
			}
			return text.List(values)
		},
		Current: func(h *Context, m *Member) bool {
			return !slices.ContainsFunc(all, func(one Handler) bool { return !one.Current(h, m) })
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
