package handler

import (
	"strings"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Combine returns the handler of one rolling restart that applies the values of several handlers. Each of them must
// have CopyValues and Desired.
//
// The result has no Admit, because each request is admitted separately. It has no Irreversible or Overruled either,
// because those concern changes of the minor version, which never share a restart.
func Combine(parts ...Handler) Handler {
	var whenFull WhenFull
	for _, part := range parts {
		whenFull = max(whenFull, part.WhenFull)
	}

	return Handler{
		WhenFull: whenFull,
		Desired: func(spec etcdv1alpha2.EtcdClusterSpec) string {
			var values []string
			for _, part := range parts {
				// The suffix is dropped, so that the list does not repeat it for each value.
				values = append(values, strings.TrimSuffix(part.Desired(spec), " of the EtcdCluster"))
			}
			return text.List(values)
		},
		Current: func(h *Context, m *Member) bool {
			for _, part := range parts {
				if !part.Current(h, m) {
					return false
				}
			}
			return true
		},
		CopyValues: func(to, from *Values) {
			for _, part := range parts {
				part.CopyValues(to, from)
			}
		},
	}
}
