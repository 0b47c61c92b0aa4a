package opsrequest

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// A value that the CRD of an earlier release accepted is reported, and never replaced by the default.
func TestAnInvalidTimeoutIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		`"soon"`: `spec.timeout "soon" cannot be read: write a duration such as 1h30m, and create another request`,
		`"-5m"`:  "spec.timeout -5m0s is not positive: use a duration such as 10m, and create another request",
		`"5m"`:   "",
	} {
		r := &opsv1alpha1.EtcdOpsRequest{}
		require.NoError(t, json.Unmarshal([]byte(`{"spec":{"type":"Restart","timeout":`+text+`}}`), r))
		got := ""
		if refusal := invalidSpec(r); refusal != nil {
			got = refusal.Message
		}
		require.Equal(t, want, got)
	}
}

func TestARequestForAClusterAtZeroAsksToScaleUp(t *testing.T) {
	rc := &reconcileContext{}
	rc.Request = &opsv1alpha1.EtcdOpsRequest{}
	rc.Request.Spec.Type = "Defragment"

	refusal, err := rc.layoutRefusal()
	require.NoError(t, err)
	require.Equal(t, opsv1alpha1.ReasonClusterParked, refusal.Reason)
	require.Contains(t, refusal.Message, "scale it up first")
}
