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

// Released reports whether any Plan of an application has released a lineage to the retention rules.
func Released(plans []backupsv1alpha1.Plan, application, lineage string) bool {
	for i := range plans {
		ref := plans[i].Spec.ApplicationRef
		listed := spelling.List(plans[i].Annotations[backupsv1alpha1.AnnotationReleaseLineages])
		if backupstrategy.IsEtcdApplication(ref) && ref.Name == application &&
			slices.ContainsFunc(listed, func(input string) bool { return Matches(input, lineage) }) {
			return true
		}
	}
	return false
}
