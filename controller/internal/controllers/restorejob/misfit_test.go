package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestMisfit(t *testing.T) {
	large := verifier.Verified{SizeBytes: 1 << 30, DatabaseBytes: 1 << 30, InUseBytes: 1 << 30}
	for _, c := range []struct {
		name   string
		size   any // of the volume
		proof  verifier.Verified
		live   types.UID
		reason string
	}{
		{"it fits", "4Gi", large, "u", ""},
		{"too small a volume", "1Gi", large, "u", backupsv1alpha1.ReasonVolumeTooSmall},
		{"the same as a whole number of bytes", int64(1 << 30), large, "u", backupsv1alpha1.ReasonVolumeTooSmall},
		{"most of its pages are free, and are left out of the copy", "1Gi", verifier.Verified{SizeBytes: 1 << 30, DatabaseBytes: 1 << 30, InUseBytes: 1 << 20}, "u", ""},
		{"no size", nil, large, "u", ""},
		{"corrupt, beside a live cluster", "4Gi", verifier.Verified{CorruptMember: "b2"}, "u", backupsv1alpha1.ReasonCorruptAlarm},
		{"corrupt, and nothing else is left", "4Gi", verifier.Verified{CorruptMember: "b2"}, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := map[string]any{"version": "3.6.11", "storage": map[string]any{}}
			if c.size != nil {
				spec["storage"] = map[string]any{"size": c.size}
			}
			c.proof.Minor = "3.6"
			problem, err := checkFit(&checkpoint.Checkpoint{Cluster: map[string]any{"spec": spec}, Verified: &c.proof, PreviousUID: c.live}, []string{"3.6"})
			require.NoError(t, err)
			if c.reason == "" {
				require.Nil(t, problem)
				return
			}
			require.NotNil(t, problem)
			require.Equal(t, c.reason, problem.Reason)
		})
	}
}
