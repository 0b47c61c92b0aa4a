package harness

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

// clockOverlay is the flag of "go build" that adds testdata/clock.go to the controller.
const clockOverlay = "-overlay=tests/harness/testdata/overlay.json"

func (p *Platform) clockFile() string { return filepath.Join(p.Dir, "retention-clock") }

// SetRetentionClock puts the clock by which Backups, change logs and copies expire ahead of the real time. It wakes no
// reconciler.
func (p *Platform) SetRetentionClock(ahead time.Duration) error {
	// The file is replaced at once, so that the controller never reads an empty one.
	next := p.clockFile() + ".next"
	if err := os.WriteFile(next, []byte(ahead.String()), 0o600); err != nil {
		return err
	}
	return os.Rename(next, p.clockFile())
}

// SkipMirrorNotice makes the announced retention of a BackupMirror take effect now. It does nothing if the retention is
// not announced yet, or is in effect already.
func SkipMirrorNotice(ctx context.Context, c client.Client, m *mirrorv1alpha1.BackupMirror) error {
	edited := m.DeepCopy()
	policy := meta.FindStatusCondition(edited.Status.Conditions, mirrorv1alpha1.ConditionRetentionPolicy)
	if policy == nil || policy.LastTransitionTime.Time.Before(time.Now()) {
		return nil
	}
	policy.LastTransitionTime = metav1.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	if err := c.Status().Update(ctx, edited); err != nil {
		return err
	}

	// Any edit of the spec has the mirror listed again. This one spells out a default.
	patch := []byte(`{"spec":{"primaryRetentionWait":"7d"}}`)
	return c.Patch(ctx, edited, client.RawPatch(types.MergePatchType, patch))
}
