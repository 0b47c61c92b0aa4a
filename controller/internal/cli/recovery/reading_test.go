package recovery

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
)

var withoutFullArgs = []string{"-A", "--yes", "--mirror=offsite"}

// forbidReadingCA refuses each read of a control plane's CA.
func (c *fakeStandby) forbidReadingCA(controlPlane client.ObjectKey) {
	ca := nameIn(controlPlane.Namespace, controlPlane.Name+"-ca")
	get := func(ctx context.Context, next client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
		if key == ca {
			return apierrors.NewForbidden(corev1.Resource("secrets"), key.Name, errors.New("no role allows it"))
		}
		return next.Get(ctx, key, o)
	}
	c.WithWatch = interceptor.NewClient(c.WithWatch, interceptor.Funcs{Get: get})
}

func TestAFailedReadHidesNoQuestion(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.deleteTrial(withLog)
		c.forbidReadingCA(prod)

		r := c.mustRun(command.ExitFailed, recoverAllArgs)

		require.Contains(t, r.output, "no role allows it")
		require.Contains(t, c.advised(r, planning.LeaveOut), "--exclude-control-planes=a/trial")
		require.Empty(t, c.restored)
	})
}

func TestTheSecretsOfAnotherTenantAreNotRead(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		foreign := nameIn("other", "kube")
		c.install("a", withoutLog)
		c.create("a", foreign)
		c.add(&corev1.Namespace{ObjectMeta: metaOf("", foreign.Namespace)})
		c.forbidReadingCA(foreign)

		r := c.mustRun(command.ExitFailed, withoutFullArgs)

		require.NotContains(t, r.output, "no role allows it")
		require.Contains(t, c.restored, "a")
	})
}

func TestAnExclusionOutlastsARunThatSeesTheMove(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		moved := nameIn("a-dev", "kube")
		c.install("a", withoutLog)
		c.create("a", moved)
		c.install("a-dev", withoutLog)
		c.move("a", moved)
		oneTenant := []string{"--apply", "--yes", "--mirror=offsite"}

		excluding := c.runCommand("a", append(slices.Clone(oneTenant), "--exclude-control-planes=a-dev/kube"))
		require.Zero(t, excluding.code, excluding.output)
		c.mustRun(0, withoutFullArgs)
		repeated := c.runCommand("a", oneTenant)

		require.Empty(t, c.etcdOf(moved), "the previous etcd has only old data of it")
		require.Zero(t, repeated.code, repeated.output)
	})
}
