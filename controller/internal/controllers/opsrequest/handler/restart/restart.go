// Package restart is the operation that restarts each member once.
package restart

import (
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// Operation restarts members, and gives them the placement of the EtcdCluster on the way. That of the Pods is not compared: policies often rewrite it.
var Operation = handler.Handler{
	Did:   "were restarted",
	Bring: func(to, from *handler.Values) { to.Placement = from.Placement },
	Current: func(w *handler.Context, m *handler.Member) bool {
		started := w.Request.Status.StartedAt
		return started != nil && m.Pod.CreationTimestamp.After(started.Time) && equality.Semantic.DeepEqual(m.Values().Placement, w.Values().Placement)
	},
}
