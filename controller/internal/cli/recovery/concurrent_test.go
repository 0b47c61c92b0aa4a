package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// Kamaji keeps its finalizers while the etcd is gone, so the deletion cannot end before the recovery.
func TestATerminatingChildNamespaceDoesNotHoldUpItsParentsEtcd(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		ofParent := nameIn(parentTenant, "prod")
		ofChild := nameIn(childTenant, "prod")
		c.install(parentTenant, withoutLog)
		c.create(parentTenant, ofParent)
		c.create(parentTenant, ofChild)
		child := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
			Name:       childTenant,
			Labels:     labelsOf(childTenant),
			Finalizers: []string{"example.com/held"},
		}}
		c.add(child)
		c.drop(child)

		r := c.mustRun(command.ExitFailed, recoverAllArgs)

		require.Contains(t, r.output, "run this command again once it is gone")
		c.requireNewest(parentTenant, ofParent)
		require.Empty(t, c.etcdOf(ofChild))
	})
}
