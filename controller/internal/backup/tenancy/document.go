package tenancy

import (
	"encoding/json"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Document is the recovery document in a mirror or a private store. Any other store gets no Namespaces, because
// tenants can write there.
type Document struct {
	sealing.Secrets
	// Namespaces are the etcd's namespace, those labelled as using the etcd, and their ancestors. A stored document
	// may have none.
	Namespaces []Namespace `json:"namespaces,omitempty"`
}

// Namespace is what returns of one tenant. An ancestor that does not use the etcd has only Name and Tenant.
type Namespace struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels,omitempty"`
	// Tenant has the values of its Cozystack Tenant.
	Tenant  json.RawMessage    `json:"tenant,omitempty"`
	Pools   []cozystack.Pool   `json:"pools,omitempty"`
	Plans   []Plan             `json:"plans,omitempty"`
	Secrets []cozystack.Secret `json:"secrets,omitempty"`
	// Omitted counts the objects that were too large, and the reads that were forbidden.
	Omitted int `json:"omitted,omitempty"`
	// Deleting means that the deletion of the namespace or its Tenant had begun. Objects may have been gone already, so
	// the description in an earlier document is better.
	Deleting bool `json:"deleting,omitempty"`
}

// Plan is a Plan of the etcd, or of a Kubernetes application on it.
type Plan struct {
	Name        string                   `json:"name"`
	Annotations map[string]string        `json:"annotations,omitempty"`
	Spec        backupsv1alpha1.PlanSpec `json:"spec"`
}

// Covers reports whether the Plan is for the Kubernetes application of a control plane in the Plan's namespace.
func (p Plan) Covers(controlPlane string) bool {
	ref := p.Spec.ApplicationRef
	sameName := ref.Name == controlPlane || cozystack.ReleaseName(ref.Name) == controlPlane
	return ref.Kind == cozystack.KindKubernetes && sameName
}

// ReturningLabels returns those labels of a namespace that are for the etcd, the tenant chart and Pod Security. Other
// labels can grant access, for example through network policies.
func ReturningLabels(labels map[string]string) map[string]string {
	returning := map[string]string{}
	for name, value := range labels {
		forEtcd := name == cozystack.LabelNamespaceEtcd || name == "cozy-etcd.io/tenant-chart"
		if forEtcd || strings.HasPrefix(name, "pod-security.kubernetes.io/") {
			returning[name] = value
		}
	}
	return returning
}
