package planning

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// chartSecretSuffixes follow a control plane's name in the mounted Secrets that Cozystack's chart provides.
var chartSecretSuffixes = []string{"-talos-ca", "-talos-tls-cert", "-oidc-authn-config"}

// mount is a Secret or a ConfigMap in a control plane's volumes.
type mount struct {
	kind string
	name string
}

// observeMounts notes each missing object that a control plane mounts, such as its encryption keys. No backup has
// those objects.
func (p *Planner) observeMounts(ctx context.Context, cp *ControlPlane) error {
	for _, m := range cp.requiredMounts() {
		if !backupsv1alpha1.PossibleName(m.name) || cp.chartProvides(m.name) {
			continue
		}
		object := apis.Metadata(corev1.SchemeGroupVersion.WithKind(m.kind))
		exists, err := p.GetIfExists(ctx, client.ObjectKey{Namespace: cp.Name.Namespace, Name: m.name}, object)
		if err != nil {
			return err
		}
		if !exists {
			cp.missingMounts = append(cp.missingMounts, m.kind+" "+m.name)
		}
	}
	return nil
}

func (o *Options) warnOfMounts(t *EtcdPlan, cp *ControlPlane) {
	// With --full, the plan already says that the control plane is not created.
	if o.Full && !cp.Exists {
		return
	}
	for _, missing := range cp.missingMounts {
		t.Warnf("control plane %s mounts %s, which is in no backup: create it", cp.Name, missing)
	}
}

func (cp *ControlPlane) chartProvides(secret string) bool {
	matches := func(suffix string) bool { return secret == cp.Name.Name+suffix }
	ofChart := cp.ofCozystack() || cp.IsComputePlane()
	return ofChart && slices.ContainsFunc(chartSecretSuffixes, matches)
}

// requiredMounts returns the objects in the additional volumes, without which the Pods cannot start.
func (cp *ControlPlane) requiredMounts() []mount {
	if cp.Object == nil {
		return nil
	}
	var mounts []mount
	add := func(kind, name string, optional *bool) {
		if !ptr.Deref(optional, false) {
			mounts = append(mounts, mount{kind: kind, name: name})
		}
	}

	volumes, _, _ := unstructured.NestedSlice(cp.Object.Object, DeploymentPath("additionalVolumes")...)
	for _, element := range volumes {
		fields, _ := element.(map[string]any)
		var volume corev1.Volume
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &volume); err != nil {
			continue
		}

		if secret := volume.Secret; secret != nil {
			add("Secret", secret.SecretName, secret.Optional)
		}
		if configMap := volume.ConfigMap; configMap != nil {
			add("ConfigMap", configMap.Name, configMap.Optional)
		}
		for _, source := range ptr.Deref(volume.Projected, corev1.ProjectedVolumeSource{}).Sources {
			if secret := source.Secret; secret != nil {
				add("Secret", secret.Name, secret.Optional)
			}
			if configMap := source.ConfigMap; configMap != nil {
				add("ConfigMap", configMap.Name, configMap.Optional)
			}
		}
	}
	return mounts
}
