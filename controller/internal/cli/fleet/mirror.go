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
