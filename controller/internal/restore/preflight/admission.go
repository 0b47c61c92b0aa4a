package preflight

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// replacement is one step of a change: it takes objects down, and creates their successors once the old ones are gone.
type replacement struct {
	old        Objects
	successors Objects
}

// plannedChange is a sequence of replacements in one namespace. The objects that the replacements create are called
// successors.
type plannedChange struct {
	namespace string
	// subject names the successors in a refusal, such as "new members".
	subject string
	// reason is that of a refusal. The default is MembersNotAdmitted.
	reason       string
	replacements []replacement
	// newClaim stands for all claims that the replacements create. It is nil if they create none.
	newClaim *corev1.PersistentVolumeClaim
}

// refusalFormat takes the namespace, the subject and the problem.
const refusalFormat = "namespace %s would not admit %s: %s"

func (p plannedChange) refusalReason() string {
	return cmp.Or(p.reason, backupsv1alpha1.ReasonMembersNotAdmitted)
}

// refusal returns the error for a problem that stays until a user fixes it.
func (p plannedChange) refusal(problem string) error {
	return fault.Terminalf(p.refusalReason(), refusalFormat, p.namespace, p.subject, problem)
}

// temporaryRefusal returns the error for a problem that may end without any change.
func (p plannedChange) temporaryRefusal(problem string) error {
	return fault.Transientf(p.refusalReason(), refusalFormat, p.namespace, p.subject, problem)
}

// checkAdmission is the check behind every eviction and deletion: would the namespace admit the successors in each
// replacement? A dry run of each Pod shows what admission refuses or changes. checkAdmission then computes the use of
// the quotas itself, because the dry run also counts the old Pods. Last, it tries a new claim.
//
// It returns one verdict for each new Pod, in order. A refusal is an error with the change's reason.
func (c *Checks) checkAdmission(ctx context.Context, change plannedChange) ([]podVerdict, error) {
	limits, err := c.LimitsOf(ctx, change.namespace)
	if err != nil {
		return nil, err
	}
	var existing Objects
	if len(limits.Quotas) > 0 {
		existing, err = c.listObjects(ctx, change.namespace)
		if err != nil {
			return nil, err
		}
	}

	var allVerdicts []podVerdict
	// Each replacement must fit the quotas together with all replacements before it.
	var added, removed Objects
	for _, step := range change.replacements {
		verdicts, err := c.dryRunAll(ctx, limits, step.successors.Pods)
		if err != nil {
			return nil, err
		}
		var podsAfterAdmission []corev1.Pod
		for _, verdict := range verdicts {
			if verdict.outcome == temporarilyRefused {
				return nil, change.temporaryRefusal(verdict.message)
			}
			if verdict.inconclusive(limits) {
				return nil, inconclusiveError{change.refusal(verdict.problem(limits))}
			}
			if problem := verdict.problem(limits); problem != "" {
				return nil, change.refusal(problem)
			}
			podsAfterAdmission = append(podsAfterAdmission, verdict.pod)
		}
		allVerdicts = append(allVerdicts, verdicts...)

		successors := step.successors
		successors.Pods = podsAfterAdmission
		added = added.with(successors)
		removed = removed.with(step.old)
		if problem := limits.capacityProblem(added, removed, existing.without(removed)); problem != "" {
			return nil, change.refusal(problem)
		}
	}
	return allVerdicts, c.tryClaim(ctx, change.newClaim)
}

// dryRunAll returns a verdict for each Pod. A Pod that equals the Pod before it needs no request of its own.
func (c *Checks) dryRunAll(ctx context.Context, limits Limits, pods []corev1.Pod) ([]podVerdict, error) {
	var verdicts []podVerdict
	for i := range pods {
		sameAsPrevious := i > 0 && equality.Semantic.DeepEqual(pods[i], pods[i-1])
		if sameAsPrevious {
			verdicts = append(verdicts, verdicts[i-1])
			continue
		}
		verdict, err := c.dryRun(ctx, limits, &pods[i])
		if err != nil {
			return nil, err
		}
		verdicts = append(verdicts, verdict)
	}
	return verdicts, nil
}

// problem returns why admission refuses the Pod, with a remedy, or "". It ignores how much quota is free.
func (v podVerdict) problem(limits Limits) string {
	switch v.outcome {
	// Without a dry run, only the ResourceQuotas and LimitRanges can show a problem.
	case untried:
		return limits.podProblem(&v.pod)
	case refused:
		return v.explainRefusal(limits)
	// The Pod was admitted, or checkAdmission handles the outcome: it recounts the quotas, and reports a temporary
	// refusal.
	default:
		return ""
	}
}

// inconclusive reports whether the Pod was refused by something that may treat its real creator differently.
func (v podVerdict) inconclusive(limits Limits) bool {
	return v.outcome == refused && limits.podProblem(&v.pod) == "" && !violatesPodSecurity.MatchString(v.message)
}

// explainRefusal adds a remedy to the API server's refusal. If the limits do not explain the refusal, it assumes that a
// policy or a webhook is the cause.
func (v podVerdict) explainRefusal(limits Limits) string {
	if known := limits.podProblem(&v.pod); known != "" {
		return fmt.Sprintf("%s. The API server answers: %s", known, v.message)
	}

	// Pod Security would refuse the real Pod too, so turning the dry run off would only lead to an outage.
	if violatesPodSecurity.MatchString(v.message) {
		return fmt.Sprintf("%s. Exempt the namespace from that level, for example with: "+
			"kubectl label namespace %s pod-security.kubernetes.io/enforce=baseline --overwrite", v.message, v.pod.Namespace)
	}

	remedy := "Change the Pod or the policy"
	if hasContainer(v.pod.Spec.Containers, kamaji.APIServerContainer) {
		remedy = "Make the Pods meet that policy in spec.controlPlane.deployment of the TenantControlPlane, " +
			"for example with podAdditionalMetadata and additionalMetadata, or exempt them from it"
	}
	if hasContainer(v.pod.Spec.Containers, etcdoperator.EtcdContainer) {
		remedy = "Exempt Pods labeled app.kubernetes.io/managed-by=etcd-operator from that policy, or make them meet it"
	}
	if hasContainer(v.pod.Spec.InitContainers, etcdoperator.RestoreContainer) {
		remedy += `, and the init containers get limits only from a LimitRange with defaults for containers`
	}
	return fmt.Sprintf("%s. %s. %s", v.message, remedy, skipRemedy)
}

func hasContainer(containers []corev1.Container, name string) bool {
	return slices.ContainsFunc(containers, func(c corev1.Container) bool { return c.Name == name })
}
