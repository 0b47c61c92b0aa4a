package statemetrics

import (
	"cmp"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

var (
	clusterCreated = newDesc("cluster_created_timestamp_seconds", "When an EtcdCluster was created.",
		"namespace", "application")
	membersDesired = newDesc("cluster_members_desired", "The spec.replicas of an EtcdCluster.",
		"namespace", "application")
	membersReady = newDesc("cluster_members_ready", "The status.readyMembers of an EtcdCluster.",
		"namespace", "application")
	gitOpsStatus = newDesc("gitops_status",
		"The rollout status of a GitOps Etcd, and the reason of its Ready condition. Always 1.",
		"namespace", "application", "status", "reason")
	autoscalerShortage = newDesc("autoscaler_shortage",
		"Storage or memory that an etcd needs, and its autoscaler cannot raise. Always 1.",
		"namespace", "application", "resource", "reason")
	protectionStatus = newDesc("protection_status", "The health and the protection in an EtcdProtection. Always 1.",
		"namespace", "application", "health", "protection")
	problem = newDesc("problem", "Something that an EtcdProtection lists as needing attention. Always 1.",
		"namespace", "application", "area", "reason", "warning")
	unprotectedAllowed = newDesc("unprotected_allowed", "A namespace that is opted out of protection. Always 1.",
		"namespace")
)

func (o *objects) collectClusters(emit emitFunc) {
	for i := range o.clusters.Items {
		c := &o.clusters.Items[i]
		if c.GetDeletionTimestamp() != nil {
			continue
		}
		desired, _, _ := unstructured.NestedInt64(c.Object, "spec", "replicas") // the CRD has a default
		ready, _, _ := unstructured.NestedInt64(c.Object, "status", "readyMembers")
		emit(clusterCreated, c.GetCreationTimestamp().Unix(), c.GetNamespace(), c.GetName())
		emit(membersDesired, desired, c.GetNamespace(), c.GetName())
		emit(membersReady, ready, c.GetNamespace(), c.GetName())
	}
}

func (o *objects) collectGitOps(emit emitFunc) {
	for i := range o.etcds.Items {
		e := &o.etcds.Items[i]
		rollout := cmp.Or(e.Status.GitOps.ChangeRequestStatus, gitopsv1alpha1.Pending)
		reason := status.ReadyReason(e.Status.Conditions)
		if e.Status.ObservedGeneration != e.Generation {
			// The status describes an earlier commit.
			rollout = gitopsv1alpha1.Pending
			reason = ""
		}
		emit(gitOpsStatus, 1, e.Namespace, e.Name, string(rollout), reason)
	}
}

func (o *objects) collectProtections(emit emitFunc) {
	for i := range o.protections.Items {
		p := &o.protections.Items[i]
		if p.Status.Health == "" {
			continue // a user has created it, and the controller has not assessed an etcd for it
		}
		emit(protectionStatus, 1, p.Namespace, p.Name, string(p.Status.Health), string(p.Status.Protection))

		// Problems with the same labels share one series.
		type series struct{ area, reason, warning string }
		reported := map[series]bool{}
		for _, a := range p.Status.Attention {
			key := series{area: string(a.Area), reason: a.Reason, warning: strconv.FormatBool(a.Warning)}
			if !reported[key] {
				reported[key] = true
				emit(problem, 1, p.Namespace, p.Name, key.area, key.reason, key.warning)
			}
		}
	}
}

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=list;watch

func (o *objects) collectOptOuts(emit emitFunc) {
	for i := range o.namespaces.Items {
		if namespace := &o.namespaces.Items[i]; backupsv1alpha1.AllowsUnprotected(namespace) {
			emit(unprotectedAllowed, 1, namespace.Name)
		}
	}
}

// collectAutoscalers reports each resource of an Etcd only once, even if several autoscalers name that Etcd. A
// duplicate series would fail the scrape for all tenants.
func (o *objects) collectAutoscalers(emit emitFunc) {
	type series struct{ namespace, etcd, resource string }
	reported := map[series]bool{}
	for i := range o.autoscalers.Items {
		a := &o.autoscalers.Items[i]
		for _, s := range a.Shortages() {
			key := series{namespace: a.Namespace, etcd: a.Spec.EtcdRef.Name, resource: s.Resource}
			if !reported[key] {
				reported[key] = true
				emit(autoscalerShortage, 1, a.Namespace, a.Spec.EtcdRef.Name, s.Resource, s.Reason)
			}
		}
	}
}
