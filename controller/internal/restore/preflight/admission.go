package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// step takes objects down, and creates their successors once those are gone.
type step struct{ old, successors Objects }

// change is a sequence of steps in one namespace.
type change struct {
	namespace string
	// subject names the successors in a refusal, such as "new members".
	subject string
	steps   []step
}

// admit is the check behind every eviction and deletion: would the namespace admit the successors of each step? A dry run of each Pod
// shows what admission refuses or changes. Quotas are then recounted with those Pods, because a dry run also counts the old ones.
//
// It returns the verdicts on the Pods. A refusal has the reason MembersNotAdmitted, and is terminal unless it may end without a change.
func (c *Checks) admit(ctx context.Context, ch change) ([]verdict, error) {
	limits, err := c.LimitsOf(ctx, ch.namespace)
	if err != nil {
		return nil, err
	}
	refuse := func(class func(reason, format string, args ...any) error, problem string) error {
		return class(backupsv1alpha1.ReasonMembersNotAdmitted, "namespace %s would not admit %s: %s", ch.namespace, ch.subject, problem)
	}
	var all Objects
	if len(limits.Quotas) > 0 {
		if all, err = c.listObjects(ctx, ch.namespace); err != nil {
			return nil, err
		}
	}
	var verdicts []verdict
	var added, removed Objects
	for _, s := range ch.steps {
		found, err := c.dryRunAll(ctx, limits, s.successors.Pods)
		if err != nil {
			return nil, err
		}
		s.successors.Pods = nil
		for _, v := range found {
			switch problem := v.problem(limits); {
			case v.outcome == notNow:
				return nil, refuse(fault.Transientf, v.message)
			case problem != "":
				return nil, refuse(fault.Terminalf, problem)
			}
			s.successors.Pods = append(s.successors.Pods, v.pod)
		}
		verdicts, added, removed = append(verdicts, found...), added.with(s.successors), removed.with(s.old)
		if problem := limits.capacityProblem(added, removed, all.without(removed)); problem != "" {
			return nil, refuse(fault.Terminalf, problem)
		}
	}
	return verdicts, nil
}

// dryRunAll asks only once for a run of equal Pods.
func (c *Checks) dryRunAll(ctx context.Context, limits Limits, pods []corev1.Pod) (verdicts []verdict, err error) {
	var v verdict
	for i := range pods {
		if i == 0 || !equality.Semantic.DeepEqual(pods[i], pods[i-1]) {
			if v, err = c.dryRun(ctx, limits, &pods[i]); err != nil {
				return nil, err
			}
		}
		verdicts = append(verdicts, v)
	}
	return verdicts, nil
}

// problem returns why the Pod is not admitted however much quota is free, with a remedy, or "".
func (v verdict) problem(limits Limits) string {
	if v.outcome != refused && v.outcome != untried {
		return ""
	}
	known := limits.podProblem(&v.pod)
	if v.outcome == untried {
		return known
	}
	if known != "" {
		return fmt.Sprintf("%s. The API server answers: %s", known, v.message)
	}
	remedy := "Change the Pod or the policy"
	if slices.ContainsFunc(v.pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == etcdoperator.EtcdContainer }) {
		remedy = "Exempt Pods labeled app.kubernetes.io/managed-by=etcd-operator from that policy, or make them meet it"
	}
	if slices.ContainsFunc(v.pod.Spec.InitContainers, func(c corev1.Container) bool { return c.Name == etcdoperator.RestoreContainer }) {
		remedy += `, and the init container "restore" gets limits only from a LimitRange with defaults for containers`
	}
	return fmt.Sprintf("%s. %s. If the policy refuses only the controller's dry run, annotate the EtcdCluster with %s=true",
		v.message, remedy, opsv1alpha1.AnnotationSkipPodDryRun)
}

// listObjects returns the Pods and claims of a namespace.
func (c *Checks) listObjects(ctx context.Context, namespace string, options ...client.ListOption) (Objects, error) {
	pods, claims := &corev1.PodList{}, &corev1.PersistentVolumeClaimList{}
	for _, list := range []client.ObjectList{pods, claims} {
		if err := c.Reader.List(ctx, list, append(options, client.InNamespace(namespace))...); err != nil {
			return Objects{}, fmt.Errorf("list %T: %w", list, err)
		}
	}
	return Objects{Pods: pods.Items, Claims: claims.Items}, nil
}

func (o Objects) with(more Objects) Objects {
	counts := map[corev1.ResourceName]int64{}
	maps.Copy(counts, o.Counts)
	for name, n := range more.Counts {
		counts[name] += n
	}
	return Objects{Pods: slices.Concat(o.Pods, more.Pods), Claims: slices.Concat(o.Claims, more.Claims), Counts: counts}
}

// without returns the Pods and claims that are not among the others, by name.
func (o Objects) without(others Objects) Objects {
	return Objects{
		Pods: slices.DeleteFunc(slices.Clone(o.Pods), func(p corev1.Pod) bool {
			return slices.ContainsFunc(others.Pods, func(other corev1.Pod) bool { return other.Name == p.Name })
		}),
		Claims: slices.DeleteFunc(slices.Clone(o.Claims), func(c corev1.PersistentVolumeClaim) bool {
			return slices.ContainsFunc(others.Claims, func(other corev1.PersistentVolumeClaim) bool { return other.Name == c.Name })
		}),
	}
}
