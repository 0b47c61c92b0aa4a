package restorejob

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
)

func TestASuspendedReleaseIsIdleOnceFluxHasSeenIt(t *testing.T) {
	hr := &fluxv2.HelmRelease{ObjectMeta: metav1.ObjectMeta{Generation: 4}, Spec: fluxv2.HelmReleaseSpec{Suspend: true}}
	hr.Status.ObservedGeneration = 3
	require.True(t, flux.IsBusy(hr, now.Add(-time.Second), now), "an action may have begun a moment ago")
	require.False(t, flux.IsBusy(hr, now.Add(-flux.SuspendGracePeriod), now), "helm-controller does not run")
	hr.Status.Conditions = []metav1.Condition{{Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: "Progressing", LastTransitionTime: metav1.NewTime(now.Add(-time.Minute))}}
	require.True(t, flux.IsBusy(hr, now.Add(-flux.SuspendGracePeriod), now), "it is at work")
	hr.Status.ObservedGeneration = 4
	require.False(t, flux.IsBusy(hr, now, now), "what the condition speaks of is over")
}

// Drift detection leaves such a condition behind when the release is suspended in the middle. It would hold the next restore beyond its own deadline.
func TestALeftoverConditionOfFluxHoldsNoRestore(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	g.patchRelease(`{"spec":{"suspend":true,"timeout":"30m"}}`)
	hr := g.helmRelease()
	status := `{"status":{"observedGeneration":` + fmt.Sprint(hr.GetGeneration()) + `,"conditions":[{"type":"Reconciling","status":"True","reason":"Progressing","message":"m","lastTransitionTime":"` + metav1.Now().UTC().Format(time.RFC3339) + `"}]}}`
	require.NoError(t, g.admin.Status().Patch(t.Context(), hr, client.RawPatch(types.MergePatchType, []byte(status))))
	require.Equal(t, okPhase, g.finish("again").Status.Phase)
}
