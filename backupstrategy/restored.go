package backupstrategy

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// RestoreScope lists what whole restores have covered: control planes by their UIDs, or backupsv1alpha1.WholeEtcd.
type RestoreScope []string

// ParseRestoreScope is the inverse of String.
func ParseRestoreScope(text string) RestoreScope {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

// String returns the value of MetadataAfterRestoreOf.
func (s RestoreScope) String() string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(s))), ",")
}

// Covers reports whether the scope includes a control plane's UID, or WholeEtcd.
func (s RestoreScope) Covers(subject string) bool {
	return slices.Contains(s, subject) || slices.Contains(s, backupsv1alpha1.WholeEtcd)
}

// FollowsRestoreOf returns what was restored before a Backup, if that was the reason to take it. Otherwise it is empty.
func FollowsRestoreOf(b *backupsv1alpha1.Backup) RestoreScope {
	return ParseRestoreScope(b.Spec.DriverMetadata[backupsv1alpha1.MetadataAfterRestoreOf])
}

// Restores has the times at which a Backup was restored, by the entries of a RestoreScope.
type Restores map[string]time.Time

// RestoresOf returns the restores that a Backup records. An unreadable record counts as none.
func RestoresOf(backup metav1.Object) Restores {
	raw, recorded := backup.GetAnnotations()[backupsv1alpha1.AnnotationRestoredAt]
	var restores Restores
	if !recorded || json.Unmarshal([]byte(raw), &restores) != nil {
		return nil
	}
	return restores
}

// SetRestores replaces the restores that a Backup records.
func SetRestores(b *backupsv1alpha1.Backup, restores Restores) {
	raw, err := json.Marshal(restores)
	if err != nil || len(restores) == 0 {
		delete(b.Annotations, backupsv1alpha1.AnnotationRestoredAt)
		return
	}
	metav1.SetMetaDataAnnotation(&b.ObjectMeta, backupsv1alpha1.AnnotationRestoredAt, string(raw))
}

// Of returns when a control plane's UID, or WholeEtcd, last got the Backup's data. It is zero if that is not recorded.
func (r Restores) Of(subject string) time.Time {
	if ofEtcd := r[backupsv1alpha1.WholeEtcd]; ofEtcd.After(r[subject]) {
		return ofEtcd
	}
	return r[subject]
}

// Last returns the time of the last restore, or zero.
func (r Restores) Last() (last time.Time) {
	for _, at := range r {
		if at.After(last) {
			last = at
		}
	}
	return last
}
