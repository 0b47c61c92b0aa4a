package cozystack

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// fakeCache serves the Leases that the test sets.
type fakeCache struct {
	client.Client
	items []coordinationv1.Lease
}

func (l *fakeCache) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	list.(*coordinationv1.LeaseList).Items = l.items //nolint:errcheck,forcetypeassert // only Leases are listed
	return nil
}

// Create allows everything, as if no takeover policy were installed.
func (l *fakeCache) Create(context.Context, client.Object, ...client.CreateOption) error { return nil }

func heldLease(renewed time.Time) coordinationv1.Lease {
	return coordinationv1.Lease{
		Namespace: "cozy", Name: LeaseName,
		Spec: coordinationv1.LeaseSpec{
			HolderIdentity: new("driver-0"), LeaseDurationSeconds: ptr.To[int32](15), RenewTime: new(metav1.NewMicroTime(renewed)),
		},
	}
}

// The driver counts as running while its Lease changes, whether its clock is behind or ahead of ours.
func TestDriverClockSkewIsIgnored(t *testing.T) {
	for name, skew := range map[string]time.Duration{"behind": -time.Hour, "ahead": time.Hour, "the same": 0} {
		t.Run(name, func(t *testing.T) {
			now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
			cache := &fakeCache{}
			g := &Guard{Client: cache, Events: events.NewFakeRecorder(10), Now: func() time.Time { return now }, DriverNamespace: "cozy"}
			blocked := func() string {
				t.Helper()
				_, err := g.refresh(t.Context())
				require.NoError(t, err)
				return g.Blocked(t.Context())
			}
			for range 5 {
				cache.items = []coordinationv1.Lease{heldLease(now.Add(skew))}
				require.NotEmpty(t, blocked(), "a running driver is detected from the first observation")
				now = now.Add(2 * time.Second)
			}
			require.Contains(t, blocked(), "cozy/driver-0")
			now = now.Add(7 * time.Minute)
			require.NotEmpty(t, blocked(), "it may be rescheduled after a node failure")
			now = now.Add(gracePeriod - 7*time.Minute + 12*time.Second)
			require.NotEmpty(t, blocked())
			now = now.Add(3 * time.Second)
			require.Empty(t, blocked(), "it is gone")
			cache.items = []coordinationv1.Lease{heldLease(now.Add(skew))}
			require.NotEmpty(t, blocked(), "it is back")
			cache.items[0].Spec.HolderIdentity = new("")
			require.Empty(t, blocked(), "it released the Lease")
		})
	}
}

// A long-abandoned Lease delays startup by a few seconds and causes no event.
func TestAbandonedLeaseBlocksOnlyBriefly(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	recorder := events.NewFakeRecorder(1)
	g := &Guard{
		Client: &fakeCache{items: []coordinationv1.Lease{heldLease(now.Add(-time.Hour))}}, Events: recorder,
		Now: func() time.Time { return now }, DriverNamespace: "cozy",
	}
	after, err := g.refresh(t.Context())
	require.NoError(t, err)
	require.Equal(t, initialWatch, after)
	require.NotEmpty(t, g.Blocked(t.Context()))
	now = now.Add(initialWatch)
	_, err = g.refresh(t.Context())
	require.NoError(t, err)
	require.Empty(t, g.Blocked(t.Context()))
	require.Empty(t, recorder.Events)
}

// Any tenant can create a Lease with that name and hold it forever.
func TestLeaseInTenantNamespaceIsIgnored(t *testing.T) {
	cache := &fakeCache{items: []coordinationv1.Lease{heldLease(time.Now())}}
	cache.items[0].Namespace = "tenant"
	g := &Guard{Client: cache, Events: events.NewFakeRecorder(1), Now: time.Now, DriverNamespace: "cozy"}
	_, err := g.refresh(t.Context())
	require.NoError(t, err)
	require.Empty(t, g.Blocked(t.Context()))
	require.False(t, g.DriverRunning())

	cache.items = append(cache.items, heldLease(time.Now()))
	_, err = g.refresh(t.Context())
	require.NoError(t, err)
	require.Contains(t, g.Blocked(t.Context()), "cozy/driver-0")
}
