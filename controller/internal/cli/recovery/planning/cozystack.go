package planning

import (
	"encoding/json"
	"strings"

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
