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
)

const (
	// ownPolicy confines the Pods that the controller creates. It exempts dry runs with dryRunName as their generateName.
	ownPolicy  = "etcd-volume-reader.cozy-etcd.io"
	dryRunName = "cozy-etcd-dry-run-"
)

// outcome is the result of a dry run.
type outcome int

const (
	// untried means that the controller could not ask: the dry run is turned off, or its chart is older than the program.
	untried outcome = iota
	// admitted means that the API server returned the Pod as it would store it.
	admitted
	// overQuota means that the Pod passed everything but a quota's limit. Quotas come last, and still count the Pod that is to be replaced.
	overQuota
	// refused means that a policy, a webhook, a LimitRange or validation rejects the Pod.
	refused
	// notNow is a refusal that ends without a change to the Pod, such as a webhook that does not respond.
	notNow
)

// verdict is what admission does with a Pod.
type verdict struct {
	outcome outcome
	// pod is the Pod after admission. Unless it was admitted, that is an estimate.
	pod corev1.Pod
	// message is the API server's.
	message string
}

// The API server reports these causes only as text.
var (
	generatedName = regexp.MustCompile(dryRunName + `[a-z0-9]*`)
	quotaRequest  = regexp.MustCompile(`exceeded quota: \S+, requested: (\S+), used: `)
	noPermission  = regexp.MustCompile(`cannot create resource "pods"`)
	newNamespace  = regexp.MustCompile(`status unknown for quota|error looking up service account`)
)

// RefusedByQuota reports whether err is a denial by a ResourceQuota.
func RefusedByQuota(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota: ")
}

// dryRun asks the API server what it would do with a Pod. It stores nothing.
func (c *Checks) dryRun(ctx context.Context, limits Limits, pod *corev1.Pod) (verdict, error) {
	v := verdict{pod: limits.Defaulted(*pod)}
	if c.Writer == nil {
		return v, nil
	}
	sent := pod.DeepCopy()
	sent.Name, sent.GenerateName = "", dryRunName
	sent.Spec.PriorityClassName = "" // the operator sets none, and the default may have changed since the old Pod started
	err := c.Writer.Create(ctx, sent, client.DryRunAll)
	if err == nil {
		return verdict{outcome: admitted, pod: limits.Defaulted(*sent)}, nil
	}
	v.message = generatedName.ReplaceAllString(err.Error(), dryRunName+"pod") // the same cause gives the same text
	switch {
	case cozystack.DeniedByPolicy(err, ownPolicy), apierrors.IsForbidden(err) && noPermission.MatchString(v.message):
	case RefusedByQuota(err):
		v.outcome = overQuota
		raiseToRequested(&v.pod, v.message)
	case apierrors.IsInternalError(err), newNamespace.MatchString(v.message):
		v.outcome = notNow
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		v.outcome = refused
	default:
		return v, fmt.Errorf("create a Pod in a dry run: %w", err)
	}
	return v, nil
}

// raiseToRequested adds to a Pod what admission has added to it. A quota's denial has no Pod, but it names the Pod's amount of each
// resource that is scarce.
func raiseToRequested(pod *corev1.Pod, denial string) {
	found := quotaRequest.FindStringSubmatch(denial)
	if found == nil {
		return
	}
	for item := range strings.SplitSeq(found[1], ",") {
		name, value, _ := strings.Cut(item, "=")
		missing, err := resource.ParseQuantity(value)
		amount := missing.DeepCopy()
		if missing.Sub(chargePod(pod)[corev1.ResourceName(name)]); err != nil || missing.Sign() <= 0 {
			continue
		}
		list, short := pod.Spec.Containers[0].Resources.Requests, strings.TrimPrefix(name, "requests.")
		if rest, isLimit := strings.CutPrefix(name, "limits."); isLimit {
			list, short = pod.Spec.Containers[0].Resources.Limits, rest
		}
		if slices.ContainsFunc(pod.Spec.InitContainers, func(c corev1.Container) bool { return c.RestartPolicy == nil }) {
			list[corev1.ResourceName(short)] = amount // the Pod is charged the larger of init container and container
		} else {
			add(list, corev1.ResourceList{corev1.ResourceName(short): missing})
		}
	}
}
