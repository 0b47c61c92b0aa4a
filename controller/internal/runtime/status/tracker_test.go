package status

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestWriteTrackerDetectsStaleObjects(t *testing.T) {
	version := func(uid, version string) *corev1.Secret {
		return &corev1.Secret{UID: types.UID(uid), ResourceVersion: version}
	}
	var w WriteTracker
	require.False(t, w.IsStale(version("a", "5")), "nothing was written")
	w.Record(version("a", "10"))
	require.True(t, w.IsStale(version("a", "9")), "versions are compared as numbers")
	require.True(t, w.IsStale(version("a", "9")))
	require.False(t, w.IsStale(version("b", "9")))
	require.False(t, w.IsStale(version("a", "10")))
	require.Empty(t, w.versions, "caught up")
	w.Record(version("a", "12"))
	require.False(t, w.IsStale(version("a", "13")), "another client wrote later")
	w.Record(version("a", "12"))
	require.False(t, w.IsStale(version("a", "no number")), "an incomparable version is not stale")
}
