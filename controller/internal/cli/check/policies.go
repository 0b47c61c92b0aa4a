package check

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
)

// policySuffix turns the short name of an admission policy into the name of its object.
const policySuffix = ".cozy-etcd.io"

// policies maps the short names of the chart's admission policies to the action of their bindings. The policies whose
// names start with etcd-takeover can be disabled in the chart.
var policies = map[string]admissionv1.ValidationAction{
	"etcd-args":                  admissionv1.Deny,
	"etcd-authority":             admissionv1.Deny,
	"etcd-controller-writes":     admissionv1.Deny,
	"etcd-in-use":                admissionv1.Deny,
	"etcd-member-deletion":       admissionv1.Deny,
	"etcd-rebuild":               admissionv1.Deny,
	"etcd-versions":              admissionv1.Deny,
	"etcd-restore-fence":         admissionv1.Deny,
	"etcd-restore-credentials":   admissionv1.Deny,
	"etcd-spelling":              admissionv1.Warn,
	"etcd-volume-reader":         admissionv1.Deny,
	"etcd-volume-reader-members": admissionv1.Deny,
	"etcd-worker":                admissionv1.Deny,
	"etcd-takeover":              admissionv1.Deny,
	"etcd-takeover-restores":     admissionv1.Deny,
	"etcd-takeover-snapshots":    admissionv1.Deny,
	"etcd-takeover-classes":      admissionv1.Deny,
	"etcd-restore-marks":         admissionv1.Deny,
	"etcd-restore-options":       admissionv1.Deny,
}

// isTakeoverPolicy reports whether a policy is one of those that keep other backup drivers away from the jobs of etcds.
func isTakeoverPolicy(shortName string) bool {
	return strings.HasPrefix(shortName, "etcd-takeover")
}

// checkPolicies checks that the chart's admission policies exist, and are bound with the right action. It also checks
// that the policy for volume readers allows their image.
func (c *checker) checkPolicies(ctx context.Context, r *result) error {
	exists := map[string]bool{}
	addPolicy := func(policy *admissionv1.ValidatingAdmissionPolicy) {
		exists[policy.Name] = true
		if policy.Name == "etcd-volume-reader"+policySuffix {
			c.checkReaderImage(ctx, r, policy)
		}
	}
	if err := command.Each(ctx, c, &admissionv1.ValidatingAdmissionPolicyList{}, addPolicy); err != nil {
		return err
	}
	boundActions, err := c.boundActionsByPolicy(ctx)
	if err != nil {
		return err
	}
	takeoverNeeded, err := c.needsTakeover(ctx)
	if err != nil {
		return err
	}

	unneeded := map[string]bool{
		"etcd-args":   true, // The chart omits it with etcdArgsPolicy.enabled=false.
		"etcd-in-use": c.isKindMissing(&kamajiv1alpha1.DataStore{}),
		"etcd-worker": true, // The chart omits it if the workers are disabled.
	}

	checked := 0
	for _, shortName := range slices.Sorted(maps.Keys(policies)) {
		name := shortName + policySuffix
		optional := unneeded[shortName] || (isTakeoverPolicy(shortName) && !takeoverNeeded)
		if !exists[name] && optional {
			continue
		}
		checked++

		remedy := upgradeChart
		if isTakeoverPolicy(shortName) {
			remedy += " with takeover.enabled=true, or stop Cozystack's built-in driver"
		}
		if shortName == "etcd-in-use" {
			remedy += " with inUsePolicy.enabled=true"
		}
		action := policies[shortName]
		if !exists[name] {
			r.failf("ValidatingAdmissionPolicy %s is missing. %s.", name, remedy)
		} else if !slices.Contains(boundActions[name], action) {
			r.failf("ValidatingAdmissionPolicy %s has no binding with the action %s. %s.", name, action, remedy)
		}
	}
	r.Summary = fmt.Sprintf("%d admission policies are installed and bound", checked)
	return nil
}

// boundActionsByPolicy returns the actions of all bindings, by the name of their policy.
func (c *checker) boundActionsByPolicy(ctx context.Context) (map[string][]admissionv1.ValidationAction, error) {
	actions := map[string][]admissionv1.ValidationAction{}
	add := func(binding *admissionv1.ValidatingAdmissionPolicyBinding) {
		policy := binding.Spec.PolicyName
		actions[policy] = append(actions[policy], binding.Spec.ValidationActions...)
	}
	err := command.Each(ctx, c, &admissionv1.ValidatingAdmissionPolicyBindingList{}, add)
	return actions, err
}

// variableOf returns the expression of one of a policy's variables, or "".
func variableOf(policy *admissionv1.ValidatingAdmissionPolicy, name string) string {
	for _, variable := range policy.Spec.Variables {
		if variable.Name == name {
			return variable.Expression
		}
	}
	return ""
}

// checkReaderImage checks the image of volume readers, which are the Pods that read a member's volume in a quorum
// recovery. It creates such a Pod in a dry run in each etcd's namespace. The check fails if admission rewrites the
// image to one that the policy does not allow.
func (c *checker) checkReaderImage(ctx context.Context, r *result, policy *admissionv1.ValidatingAdmissionPolicy) {
	var allowedImages []string
	if err := json.Unmarshal([]byte(variableOf(policy, "images")), &allowedImages); err != nil {
		return
	}
	if len(allowedImages) == 0 {
		return
	}

	etcds, _ := c.etcds() // The check Health reports the error.
	for _, e := range etcds {
		pod := volumereader.Probe(e.Namespace, allowedImages[0])
		if err := c.Create(ctx, pod, client.DryRunAll); err != nil {
			// A refused dry run does not show the image, so this namespace cannot be checked.
			continue
		}
		for _, container := range pod.Spec.Containers {
			if container.Name == volumereader.Container && !slices.Contains(allowedImages, container.Image) {
				r.failf("In namespace %s, admission rewrites the controller's image to %s, "+
					"so a quorum recovery could not read volumes. "+
					"Add that repository to image.mirrors of the chart etcd-controller.", e.Namespace, container.Image)
				return
			}
		}
	}
}

// needsTakeover reports whether Cozystack's built-in driver is running. The controller then starts no job without the
// takeover policies.
func (c *checker) needsTakeover(ctx context.Context) (bool, error) {
	controller, err := c.controller()
	if err != nil {
		return false, err
	}
	driverNamespace := flagOf(controller, "stock-driver-namespace")
	if driverNamespace == "" {
		return false, nil
	}
	return builtInDriverRuns(ctx, c, driverNamespace, c.now)
}
