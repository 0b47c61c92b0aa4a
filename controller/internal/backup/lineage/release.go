package lineage

import (
	"strings"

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
	isAbbreviation := len(input) >= shortLength && strings.HasPrefix(lineage, input)
	return input == lineage || isAbbreviation
}

// Lists reports whether a value of AnnotationReleaseLineages names a lineage.
func Lists(annotation, lineage string) bool {
	for _, input := range spelling.List(annotation) {
		if Matches(input, lineage) {
			return true
		}
	}
	return false
}

// Released reports whether any Plan of an application has released a lineage, so that the retention rules apply to the
// Backups of that lineage.
func Released(plans []backupsv1alpha1.Plan, application, lineage string) bool {
	for i := range plans {
		plan := &plans[i]
		if !refersToEtcd(plan.Spec.ApplicationRef, application) {
			continue
		}
		if Lists(plan.Annotations[backupsv1alpha1.AnnotationReleaseLineages], lineage) {
			return true
		}
	}
	return false
}
