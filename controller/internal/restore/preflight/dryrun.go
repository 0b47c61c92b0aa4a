package preflight

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

const (
	// ownPolicy is the admission policy that confines the Pods that the controller creates. It exempts dry runs that
	// have dryRunName as their generateName.
	ownPolicy  = "etcd-volume-reader.cozy-etcd.io"
	dryRunName = "cozy-etcd-dry-run-"
)

// dryRunOutcome is the result of creating a Pod in a dry run.
type dryRunOutcome int

const (
	// untried means that the controller could not ask: the dry run is turned off, or the controller's chart is older
	// than the program and does not permit it.
	untried dryRunOutcome = iota
	// admitted means that the API server returned the Pod as it would store it.
	admitted
	// overQuota means that the Pod passed everything but a quota's limit. The API server checks quotas last, and still
	// counts the Pod that is to be replaced.
	overQuota
	// refused means that a policy, a webhook, a LimitRange or validation rejects the Pod.
	refused
	// temporarilyRefused is a refusal that ends without a change to the Pod, such as a webhook that does not respond.
	temporarilyRefused
)

// podVerdict is what admission does with a Pod.
type podVerdict struct {
	outcome dryRunOutcome
	// pod is the Pod after admission. It is only an estimate unless the outcome is admitted.
	pod corev1.Pod
	// message is the API server's error, if there was one.
	message string
}

// These patterns match the API server's error messages, because it reports these facts only as text.
var (
	generatedName = regexp.MustCompile(dryRunName + `[a-z0-9]*`)
	quotaRequest  = regexp.MustCompile(`exceeded quota: \S+, requested: (\S+), used: `)
	noPermission  = regexp.MustCompile(`cannot (create|patch|delete) resource "`)
	// violatesPodSecurity matches a refusal at the level restricted.
	violatesPodSecurity = regexp.MustCompile(`violates PodSecurity "restricted`)
	// newNamespace matches the refusals in a namespace whose quota status or ServiceAccount is not there yet.
	newNamespace = regexp.MustCompile(`status unknown for quota|error looking up service account`)
)

// RefusedByQuota reports whether err is a denial by a ResourceQuota.
func RefusedByQuota(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota: ")
}

func claimOutsideLimitRange(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), " usage per PersistentVolumeClaim is ")
}

// LacksPermission reports whether RBAC has denied a write, so that admission has not seen it.
func LacksPermission(err error) bool {
	return apierrors.IsForbidden(err) && noPermission.MatchString(err.Error())
}

func isTemporaryDenial(err error) bool {
	return apierrors.IsInternalError(err) || newNamespace.MatchString(err.Error())
}

func isDenial(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}

// dryRun asks the API server what it would do with a Pod. It stores nothing.
func (c *Checks) dryRun(ctx context.Context, limits Limits, pod *corev1.Pod) (podVerdict, error) {
	verdict := podVerdict{outcome: untried, pod: limits.Defaulted(*pod)}
	if c.Writer == nil {
		return verdict, nil
	}

	sent := pod.DeepCopy()
	sent.GenerateName = dryRunName
	if hasContainer(sent.Spec.Containers, etcdoperator.EtcdContainer) {
		sent.Name = ""
		// The operator sets no PriorityClass, and the default may have changed since the old Pod started.
		sent.Spec.PriorityClassName = ""
	}
	err := c.Writer.Create(ctx, sent, client.DryRunAll)
	if err == nil {
		return podVerdict{outcome: admitted, pod: limits.Defaulted(*sent)}, nil
	}

	// Without the random part of the Pod's name, the same cause always gives the same message.
	verdict.message = generatedName.ReplaceAllString(err.Error(), dryRunName+"pod")
	switch {
	case cozystack.DeniedByPolicy(err, ownPolicy), LacksPermission(err):
		verdict.outcome = untried
	case RefusedByQuota(err):
		verdict.outcome = overQuota
		raiseToRequested(&verdict.pod, verdict.message)
	case isTemporaryDenial(err):
		verdict.outcome = temporarilyRefused
	case isDenial(err):
		verdict.outcome = refused
	default:
		return verdict, fmt.Errorf("create a Pod in a dry run: %w", err)
	}
	return verdict, nil
}

// raiseToRequested corrects the estimate of a Pod that a quota has denied. The API server then returns no Pod, so what
// admission has added is unknown. But for each resource that is scarce, the denial names the amount that the Pod asked
// for after admission, as in "requested: limits.cpu=2,requests.memory=1Gi".
func raiseToRequested(pod *corev1.Pod, denial string) {
	match := quotaRequest.FindStringSubmatch(denial)
	if match == nil {
		return
	}
	for item := range strings.SplitSeq(match[1], ",") {
		name, value, _ := strings.Cut(item, "=")
		requested, err := resource.ParseQuantity(value)
		if err != nil {
			continue
		}
		raiseCharge(pod, corev1.ResourceName(name), requested)
	}
}

// raiseCharge changes a Pod's first container, so that a quota charges the Pod at least the given amount.
func raiseCharge(pod *corev1.Pod, quotaName corev1.ResourceName, amount resource.Quantity) {
	shortfall := amount.DeepCopy()
	shortfall.Sub(chargePod(pod)[quotaName])
	if shortfall.Sign() <= 0 {
		return
	}

	name, isLimit := splitQuotaName(quotaName)
	amounts := pod.Spec.Containers[0].Resources.Requests
	if isLimit {
		amounts = pod.Spec.Containers[0].Resources.Limits
	}

	// An init container with a restart policy is a sidecar.
	hasPlainInitContainer := slices.ContainsFunc(pod.Spec.InitContainers, func(c corev1.Container) bool {
		return c.RestartPolicy == nil
	})
	if hasPlainInitContainer {
		// A quota charges the larger of the init container and the container. If the init container is the larger,
		// adding the shortfall to the container would not reach the amount.
		amounts[name] = amount
		return
	}
	addAmounts(amounts, corev1.ResourceList{name: shortfall})
}
