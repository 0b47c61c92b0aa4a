package enqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

func TestDebounce(t *testing.T) {
	pod := func(version string) *corev1.Pod {
		return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "etcd", ResourceVersion: version}}
	}
	synctest.Test(t, func(t *testing.T) {
		q := priorityqueue.New[reconcile.Request]("")
		defer q.ShutDown()
		next := func() (waited time.Duration, priority int) {
			began := time.Now()
			request, priority, _ := q.GetWithPriority()
			q.Done(request)
			return time.Since(began), priority
		}
		h, update := Debounce(5*time.Second, Named(client.Object.GetName)), event.UpdateEvent{ObjectOld: pod("1"), ObjectNew: pod("2")}

		for range 3 {
			h.Update(t.Context(), update, q)
			time.Sleep(time.Second)
		}
		waited, _ := next()
		require.Equal(t, 2*time.Second, waited, "the first update starts the delay")
		time.Sleep(time.Minute)
		require.Zero(t, q.Len(), "the updates share one reconcile")

		h.Update(t.Context(), update, q)
		h.Delete(t.Context(), event.DeleteEvent{Object: pod("3")}, q)
		waited, _ = next()
		require.Zero(t, waited, "a deletion ends the delay")

		h.Update(t.Context(), event.UpdateEvent{ObjectOld: pod("2"), ObjectNew: pod("2")}, q)
		_, priority := next()
		require.Equal(t, handler.LowPriority, priority, "a resync")
	})
}
