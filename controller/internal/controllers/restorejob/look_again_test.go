package restorejob

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// Flux and the operator write their objects all the time. Here they do so in the middle of each pass, whenever a member is asked: a patch of what the pass has read
// before would never get through.
func TestAPatchGetsThroughAlthoughOthersWriteInEachPass(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	down := errors.New("no answer")
	g.answers = func(_ string, s etcd.Status) (etcd.Status, error) { return s, down }
	g.when("again", backupsv1alpha1.ReasonVerifying)
	written := 0
	g.answers = func(_ string, s etcd.Status) (etcd.Status, error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		written++
		patch := fmt.Sprintf(`{"metadata":{"annotations":{"tests/written":"%d"}}}`, written)
		g.patchRelease(patch)
		require.NoError(t, g.admin.Patch(t.Context(), g.job("again"), client.RawPatch(types.MergePatchType, []byte(patch))))
		return s, down
	}
	g.patchRelease(`{"spec":{"suspend":null}}`)
	for range 3 {
		_, err := g.once("again")
		require.NoError(t, err)
	}
	require.Positive(t, written)
	require.Equal(t, true, g.suspended(), "it is suspended again")
	down = nil
	require.Equal(t, okPhase, g.finish("again").Status.Phase)
}
