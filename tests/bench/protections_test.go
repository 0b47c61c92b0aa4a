package bench

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

func (g *largePlatform) protections(b *testing.B) []protectionv1alpha1.EtcdProtection {
	b.Helper()
	var list protectionv1alpha1.EtcdProtectionList
	require.NoError(b, g.Client.List(b.Context(), &list))
	return list.Items
}

func (g *largePlatform) deleteProtections(b *testing.B) {
	b.Helper()
	all := g.protections(b)
	g.each(b, len(all), func(ctx context.Context, i int) error { return g.Client.Delete(ctx, &all[i]) })
}

// awaitProtections waits until each etcd has an EtcdProtection with the result of a health check.
func (g *largePlatform) awaitProtections(b *testing.B) {
	b.Helper()
	unchecked := func(p protectionv1alpha1.EtcdProtection) bool { return p.Status.Check == nil }
	for end := time.Now().Add(5 * time.Minute); ; time.Sleep(3 * time.Second) {
		checked := len(slices.DeleteFunc(g.protections(b), unchecked))
		if checked == g.applications {
			return
		}
		require.True(b, time.Now().Before(end), "%d of %d etcds are checked", checked, g.applications)
	}
}

// awaitAssessments waits until the EtcdProtections reflect all changes so far. A controller that stops earlier leaves
// those writes to the next one.
func (g *largePlatform) awaitAssessments(b *testing.B) {
	b.Helper()
	began := time.Now()
	key := client.ObjectKey{Namespace: harness.SystemNamespace, Name: protectionv1alpha1.LeaseName}
	require.Eventually(b, func() bool {
		lease := &coordinationv1.Lease{}
		err := g.Client.Get(b.Context(), key, lease)
		return err == nil && lease.Spec.RenewTime != nil && lease.Spec.RenewTime.After(began)
	}, 15*time.Minute, time.Second)
}
