package retentionpolicy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Stored Plans have these messages. Do not update them.
func TestTheAnnouncementIsReadFromAStoredMessage(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	outdated := metav1.Condition{Type: "RetentionPolicy", Reason: "maxCount:1", Message: "maxCount=1 from 2020-01-01T00:00:00Z"}
	for _, rest := range []string{"2 go: a, b", "2 Backups to delete: a, b", "nothing is deleted while the etcd does not exist: its"} {
		retention := metav1.Condition{Type: "Retention", Message: "maxCount=3,maxAge=1d12h from 2026-03-01T12:00:00Z: " + rest}
		for _, stored := range [][]metav1.Condition{{retention}, {retention, outdated}} {
			reason, from := readAnnouncement(stored)
			require.Equal(t, "maxCount:3,maxAge:1d12h", reason)
			require.Equal(t, noon, from)
		}
	}
	invalid := metav1.Condition{Type: "Retention", Message: "nothing is deleted: maxCount=1 from 2020-01-01T00:00:00Z: x"}
	for _, stored := range [][]metav1.Condition{nil, {outdated}, {invalid, outdated}} {
		reason, _ := readAnnouncement(stored)
		require.Empty(t, reason)
	}
}
