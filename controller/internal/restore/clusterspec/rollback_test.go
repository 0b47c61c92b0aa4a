package clusterspec

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// The resources of a rollback must be valid for a Pod, whether an edit has added requests or limits.
func TestRollbackResourcesAreConsistent(t *testing.T) {
	for _, c := range []struct {
		name                   string
		requests, limits       string // of the edited spec; empty if it has none
		ranRequests, ranLimits string
		wantRequests           string
		wantLimits             string
	}{
		{"both were set", "64Gi", "64Gi", "1Gi", "2Gi", "1Gi", "2Gi"},
		{"a request is new", "64Gi", "64Gi", "", "1Gi", "1Gi", "1Gi"},
		{"a lower limit is new", "256Mi", "512Mi", "1Gi", "", "1Gi", "1Gi"},
		{"a higher limit is new", "256Mi", "2Gi", "1Gi", "", "1Gi", "2Gi"},
		{"both are new", "1Gi", "2Gi", "", "", "1Gi", "2Gi"},
		{"the request was removed", "", "512Mi", "1Gi", "1Gi", "", "1Gi"},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := map[string]any{"resources": map[string]any{"requests": memory(c.requests), "limits": memory(c.limits)}}
			ran := &checkpoint.MemberConfig{}
			if c.ranRequests != "" {
				ran.Resources.Requests = corev1.ResourceList{"memory": resource.MustParse(c.ranRequests)}
			}
			if c.ranLimits != "" {
				ran.Resources.Limits = corev1.ResourceList{"memory": resource.MustParse(c.ranLimits)}
			}
			ApplyMemberConfig(spec, ran)
			require.Equal(t, map[string]any{"requests": memory(c.wantRequests), "limits": memory(c.wantLimits)}, spec["resources"])
		})
	}
}

func memory(amount string) map[string]any {
	if amount == "" {
		return map[string]any{}
	}
	return map[string]any{"memory": amount}
}
