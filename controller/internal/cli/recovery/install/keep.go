package install

import (
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// dropIneffectiveKeep removes keepOnUninstall if the deletion policy of GitOps mode overrides it. A running release may
// have both values, but the chart refuses them in a new one.
func dropIneffectiveKeep(values map[string]any) {
	gitOpsMode, _, _ := unstructured.NestedBool(values, "gitops", "enabled")
	policy, _, _ := unstructured.NestedString(values, "gitops", "deletionPolicy")
	if gitOpsMode && strings.EqualFold(policy, "Delete") {
		delete(values, "keepOnUninstall")
	}
}
