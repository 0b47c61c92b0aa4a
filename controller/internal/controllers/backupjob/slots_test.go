package backupjob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// reserve takes a slot for a job without a limit per store.
func (sl *slots) reserve(
	own types.NamespacedName, limit int, now time.Time, list func() ([]etcdv1alpha2.EtcdSnapshot, error),
) (bool, error) {
	s := Observed{Now: now, Limits: Limits{MaxRunning: limit}}
	err := sl.observe(own, &s, true, list)
	return !s.slotsFull(), err
}

func (sl *slots) count(own types.NamespacedName, cached []etcdv1alpha2.EtcdSnapshot, limit int, now time.Time) int {
	s := Observed{Now: now, Limits: Limits{MaxRunning: limit}}
	_ = sl.observe(own, &s, false, func() ([]etcdv1alpha2.EtcdSnapshot, error) { return cached, nil })
	return s.Queue.Running
}

func TestAFullStoreTakesNoSlotFromOtherStores(t *testing.T) {
	var all slots
	reserves := func(name, store string) bool {
		s := Observed{Now: time.Now(), Limits: Limits{MaxRunning: 2, MaxPerStore: 1}, Queue: QueueFacts{Store: store}}
		behind := func() ([]etcdv1alpha2.EtcdSnapshot, error) { return nil, nil }
		require.NoError(t, all.observe(types.NamespacedName{Name: name}, &s, true, behind))
		return !s.slotsFull()
	}
	require.True(t, reserves("a", "first"))
	require.False(t, reserves("b", "first"), "the store is full")
	require.True(t, reserves("c", "second"))
	require.False(t, reserves("d", "third"), "all slots are taken")
	all.release(types.NamespacedName{Name: "a"})
	require.True(t, reserves("b", "first"))
}

func TestSlowTransfersLeaveSlotsForOthers(t *testing.T) {
	var all slots
	now := time.Now()
	reserves := func(namespace, name string) bool {
		s := Observed{Now: now, Limits: Limits{MaxRunning: DefaultMaxRunning}, Transfer: TransferFacts{Private: true}}
		none := func() ([]etcdv1alpha2.EtcdSnapshot, error) { return nil, nil }
		require.NoError(t, all.observe(types.NamespacedName{Namespace: namespace, Name: name}, &s, true, none))
		return !s.slotsFull()
	}
	require.True(t, reserves("a", "1") && reserves("a", "2"))
	require.False(t, reserves("a", "3"), "the namespace has its share")
	require.True(t, reserves("b", "1") && reserves("b", "2"))
	require.False(t, reserves("c", "1"), "four transfers are recent")

	now = now.Add(2 * slotTTL)
	require.False(t, reserves("a", "3"), "slow transfers count towards the share")
	require.True(t, reserves("c", "1") && reserves("c", "2") && reserves("d", "1") && reserves("d", "2"))

	now = now.Add(slotSlowAfter)
	require.False(t, reserves("e", "1"), "eight transfers run")
	all.release(types.NamespacedName{Namespace: "a", Name: "1"})
	require.True(t, reserves("e", "1"))
}
