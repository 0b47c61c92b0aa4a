package planning

import (
	"encoding/json"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// TenantApplication returns the Tenant that owns a namespace, without values.
func TenantApplication(namespace string) *unstructured.Unstructured {
	parent, name := tenancy.TenantOf(namespace)
	return cozystack.NewApplication(cozystack.KindTenant, parent, name)
}

// IsApplication reports whether the control plane belonged to a Kubernetes application, or to a Tenant's module.
func (cp *ControlPlane) IsApplication() bool {
	if cp.IsComputePlane() {
		return true
	}
	if !cp.ofCozystack() || !strings.HasPrefix(cp.Name.Name, cozystack.KubernetesReleasePrefix) {
		return false
	}
	return cp.Stored.HelmRelease.Labels[cozystack.LabelApplicationKind] == cozystack.KindKubernetes
}

// SharedEtcdClaim returns the KamajiControlPlane that has to exist before an application on a shared etcd does. From
// Cozystack v1.8 on, the chart gives an application its own etcd unless that object names another DataStore.
//
// Helm adopts the object. Cluster API's provider may act on it a moment earlier, so it starts no Pod, asks for no
// address, and keeps the add-on that the application needs.
func (cp *ControlPlane) SharedEtcdClaim() *unstructured.Unstructured {
	version, _, _ := unstructured.NestedString(cp.Object.Object, "spec", "kubernetes", "version")
	claim := &unstructured.Unstructured{}
	claim.SetAPIVersion("controlplane.cluster.x-k8s.io/v1alpha1")
	claim.SetKind("KamajiControlPlane")
	claim.SetNamespace(cp.Name.Namespace)
	claim.SetName(cp.Name.Name)
	claim.Object["spec"] = map[string]any{
		"dataStoreName": cp.DataStores[0],
		"version":       version,
		"replicas":      int64(0),
		"network":       map[string]any{"serviceType": string(corev1.ServiceTypeClusterIP)},
		"addons":        map[string]any{"konnectivity": map[string]any{}},
	}
	return claim
}

// warnOfNodeGroups warns of workers that a later Cozystack would not create.
func (o *Options) warnOfNodeGroups(t *EtcdPlan, cp *ControlPlane) {
	samePlatform := cp.Exists || t.Action == KeepRunning
	if !o.Full || !cp.ofCozystack() || samePlatform {
		return
	}
	var values struct{ NodeGroups map[string]any }
	if json.Unmarshal(state.ValuesOf(cp.Stored.HelmRelease), &values) == nil && len(values.NodeGroups) > 0 {
		t.Warnf("its applications have workers in nodeGroups, which Cozystack ignores from v1.7 on. " +
			"Recover on the lost cluster's version of Cozystack, or create KubernetesNodes for them afterwards")
	}
}
