package lineage

import (
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// shortLength is the number of characters that identify a lineage in tables and in user input.
const shortLength = 8

// Short returns the abbreviation of a lineage that Matches accepts.
func Short(lineage string) string { return lineage[:min(len(lineage), shortLength)] }

// Matches reports whether user input names a lineage: in full, or by at least its first eight characters.
func Matches(input, lineage string) bool {
	input = strings.ToLower(strings.TrimSpace(input))
	return input == lineage || len(input) >= shortLength && strings.HasPrefix(lineage, input)
}

// Lists reports whether a value of AnnotationReleaseLineages names a lineage.
func Lists(annotation, lineage string) bool {
	return slices.ContainsFunc(spelling.List(annotation), func(input string) bool { return Matches(input, lineage) })
}

// Released reports whether any Plan of an application has released a lineage to the retention rules.
func Released(plans []backupsv1alpha1.Plan, application, lineage string) bool {
	for i := range plans {
		ref := plans[i].Spec.ApplicationRef
		listed := Lists(plans[i].Annotations[backupsv1alpha1.AnnotationReleaseLineages], lineage)
		if backupstrategy.IsEtcdApplication(ref) && ref.Name == application && listed {
			return true
		}
	}
	return false
}
