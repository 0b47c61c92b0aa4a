package changelogstate

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func at(hour int) time.Time { return time.Date(2026, 12, 24, hour, 0, 0, 0, time.UTC) }

// history has a log that ended, and an open one whose audit failed after 08:00. The base of 08:00 is not usable, so it is left out.
var history = []Base{
	{Backup: "d", LogID: "y", Revision: 100, Start: at(10)},
	{Backup: "a", LogID: "x", Revision: 10, Start: at(1), End: at(4), EndRevision: 40, Cause: CauseCompacted},
	{Backup: "b", LogID: "x", Revision: 20, Start: at(2), End: at(4), EndRevision: 40, Cause: CauseCompacted},
	{Backup: "c", LogID: "y", Revision: 60, Start: at(6), End: at(8), EndRevision: 80, Cause: CauseAuditMismatch},
}

func TestWindowsAreSplitByGapsAndMismatches(t *testing.T) {
	assert.Equal(t, "2026-12-24T01:00:00Z to 2026-12-24T04:00:00Z (Compacted), gap of 2h0m0s, "+
		"2026-12-24T06:00:00Z to 2026-12-24T08:00:00Z (AuditMismatch), gap of 2h0m0s, 2026-12-24T10:00:00Z to now",
		Describe(Windows(history, time.Time{})))
	assert.Equal(t, at(11), Windows(history, at(11))[2].End)
	assert.Equal(t, at(10), Windows(history, at(9))[2].End, "a window never ends before its base")
}

func TestStoredAnnotationOpens(t *testing.T) {
	raw, err := os.ReadFile("testdata/base.json")
	require.NoError(t, err)
	backup := &metav1.ObjectMeta{Name: "b", Annotations: map[string]string{backupsv1alpha1.AnnotationChangeLog: string(raw)}}
	b, usable := UsableBase(backup)
	require.True(t, usable)
	assert.JSONEq(t, string(raw), b.Annotation())
	assert.Equal(t, "b", b.Backup)

	backup.Labels = map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationFailed}
	_, usable = UsableBase(backup)
	assert.False(t, usable)

	backup.Annotations[backupsv1alpha1.AnnotationChangeLog] = Base{LogID: strings.Repeat("a", maxAnnotation)}.Annotation()
	_, valid := BaseOf(backup)
	assert.False(t, valid)
}

func TestStoredRetentionOpensAndAnExpiredBaseIsInNoWindow(t *testing.T) {
	raw, err := os.ReadFile("testdata/retention.json")
	require.NoError(t, err)
	var stored struct {
		Base   Base   `json:"base"`
		Ledger Ledger `json:"ledger"`
	}
	require.NoError(t, json.Unmarshal(raw, &stored))
	again, err := json.Marshal(stored)
	require.NoError(t, err)
	assert.JSONEq(t, string(raw), string(again))

	backups := make([]metav1.PartialObjectMetadata, 2)
	for i, b := range []Base{stored.Base, {LogID: stored.Base.LogID, Start: at(1)}} {
		backups[i].Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: b.Annotation()}
	}
	_, usable := UsableBase(&backups[0])
	assert.False(t, usable)
	_, awaits := AwaitsAudit(&backups[0], backups, at(1))
	assert.False(t, awaits, "its segments may be gone")
}

func TestAStoredBaseWithALostKeyIsRead(t *testing.T) {
	raw, err := os.ReadFile("testdata/format-7/base.json")
	require.NoError(t, err)
	backup := &metav1.ObjectMeta{Annotations: map[string]string{backupsv1alpha1.AnnotationChangeLog: string(raw)}}

	base, isBase := BaseOf(backup)
	require.True(t, isBase)
	assert.True(t, base.Untrusted)
	assert.JSONEq(t, string(raw), base.Annotation())
}
