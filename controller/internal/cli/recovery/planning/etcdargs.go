package planning

import (
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// labelAllowEtcdArgs exempts a namespace from the admission policy etcd-args. The command never sets it, because a
// stored spec can be forged.
const labelAllowEtcdArgs = "cozy-etcd.io/allow-etcd-args"

// deniedArg matches the arguments of an API server that the policy etcd-args denies.
var deniedArg = regexp.MustCompile(`^(--etcd[-_](prefix|servers|servers[-_]overrides)(=|$)|[-_a-z]*\$\()`)

// warnOfEtcdArgs names the label without which a control plane with its stored arguments cannot be created.
func warnOfEtcdArgs(t *EtcdPlan, cp *ControlPlane) {
	if cp.Object == nil || cp.Exists || cp.namespace.Labels[labelAllowEtcdArgs] == "true" {
		return
	}
	args, _, _ := unstructured.NestedStringSlice(cp.Object.Object, append(DeploymentPath("extraArgs"), "apiServer")...)
	if i := slices.IndexFunc(args, deniedArg.MatchString); i >= 0 {
		t.Warnf("control plane %s has the API server argument %q, which the admission policy etcd-args denies. "+
			"If it names no other tenant's data, run: kubectl label namespace %s %s=true",
			cp.Name, args[i], cp.Name.Namespace, labelAllowEtcdArgs)
	}
}
