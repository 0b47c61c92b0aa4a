package recovery

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// chartSecretSuffixes follow a control plane's name in the mounted Secrets that Cozystack's chart provides.
var chartSecretSuffixes = []string{"-talos-ca", "-talos-tls-cert", "-oidc-authn-config"}

// observeMounts notes each missing Secret that a control plane mounts, such as its encryption keys. No backup has
// those Secrets.
func (s *session) observeMounts(ctx context.Context, t *tenant, cp *controlPlane) error {
	cp.missingSecrets = nil
	for _, name := range cp.requiredSecrets() {
		if !backupsv1alpha1.PossibleName(name) || cp.chartProvides(name) {
			continue
		}
		exists, err := s.getIfExists(ctx, client.ObjectKey{Namespace: cp.name.Namespace, Name: name}, &corev1.Secret{})
		if err != nil {
			return err
		}
		if exists {
			continue
		}
		cp.missingSecrets = append(cp.missingSecrets, name)
		// With --full, the plan already says that the control plane is not created.
		if !s.full || cp.exists {
			t.warnf("control plane %s mounts Secret %s, which is in no backup: create it", cp.name, name)
		}
	}
	return nil
}

func (cp *controlPlane) chartProvides(secret string) bool {
	matches := func(suffix string) bool { return secret == cp.name.Name+suffix }
	return cp.ofCozystack() && slices.ContainsFunc(chartSecretSuffixes, matches)
}

// requiredSecrets returns the Secrets in the additional volumes, without which the Pods cannot start.
func (cp *controlPlane) requiredSecrets() []string {
	if cp.object == nil {
		return nil
	}
	var names []string
	volumes, _, _ := unstructured.NestedSlice(cp.object.Object, deploymentPath("additionalVolumes")...)
	for _, element := range volumes {
		fields, _ := element.(map[string]any)
		var volume corev1.Volume
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &volume); err != nil {
			continue
		}

		if secret := volume.Secret; secret != nil && !ptr.Deref(secret.Optional, false) {
			names = append(names, secret.SecretName)
		}
		for _, source := range ptr.Deref(volume.Projected, corev1.ProjectedVolumeSource{}).Sources {
			if secret := source.Secret; secret != nil && !ptr.Deref(secret.Optional, false) {
				names = append(names, secret.Name)
			}
		}
	}
	return names
}
