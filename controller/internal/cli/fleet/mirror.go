package fleet

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// Mirror describes the off-site copies of an etcd's Backups.
type Mirror struct {
	// NewestCopy is the newest Backup of the running cluster's lineage that has a copy.
	NewestCopy *Backup `json:"newestCopy,omitempty"`
	// PendingBackups counts the Backups that wait for a copy.
	PendingBackups int `json:"pendingBackups"`
	// LaggingSince is since when a Backup has waited that is newer than the newest copy.
	LaggingSince time.Time `json:"laggingSince,omitzero"`

	backlog       offsite.Backlog
	newestPending Backup
}

// add counts a Backup that a mirror selects. current describes it if a restore could use it for the running cluster.
func (m *Mirror) add(b *backupsv1alpha1.Backup, current *Backup) {
	m.backlog.Add(b, "")
	m.PendingBackups = m.backlog.Pending
	if offsite.Waiting(b.Labels[mirrorv1alpha1.LabelMirror]) && !b.Spec.TakenAt.Time.Before(m.newestPending.TakenAt) {
		m.newestPending = Backup{Name: b.Name, TakenAt: b.Spec.TakenAt.Time}
	}
	if current == nil || m.NewestCopy != nil && !current.TakenAt.After(m.NewestCopy.TakenAt) {
		return
	}
	if len(offsite.CopiesOf(b)) > 0 {
		m.NewestCopy = current
	}
}

// conclude sets the lag, and reports whether it is too long.
func (m *Mirror) conclude(now time.Time) (behind bool) {
	if m == nil {
		return false
	}
	m.LaggingSince = m.backlog.LaggingSince().UTC()
	return !m.LaggingSince.IsZero() && now.Sub(m.LaggingSince) > offsite.MaxLag
}

// MirrorFindings returns what is wrong with a BackupMirror. A mirror may be unable to delete on purpose, so that is only a warning.
func MirrorFindings(m *mirrorv1alpha1.BackupMirror, now time.Time) (failures, warnings []string) {
	for _, c := range m.Status.Conditions {
		finding := fmt.Sprintf("%s (%s): %s", c.Type, c.Reason, cmp.Or(c.Message, "no details"))
		switch {
		case c.Status == metav1.ConditionTrue, c.Reason == mirrorv1alpha1.ReasonNoIdentity:
		case c.Type == mirrorv1alpha1.ConditionPruned:
			warnings = append(warnings, "Not "+finding)
		case c.Type == backupsv1alpha1.ConditionReady, c.Type == mirrorv1alpha1.ConditionChecked, c.Type == mirrorv1alpha1.ConditionTestRestored:
			failures = append(failures, "Not "+finding)
		}
	}
	if meta.FindStatusCondition(m.Status.Conditions, backupsv1alpha1.ConditionReady) == nil {
		warnings = append(warnings, "The controller has not checked it yet.")
	}
	if since := m.Status.LaggingSince; since != nil && !m.Spec.ReadOnly && now.Sub(since.Time) > offsite.MaxLag {
		failures = append(failures, "A Backup has waited "+terminal.Age(now, since.Time)+" for its copy. 'status -A' shows which etcds lag.")
	}
	return failures, warnings
}
