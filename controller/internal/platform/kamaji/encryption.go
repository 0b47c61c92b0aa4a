package kamaji

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// +kubebuilder:rbac:groups="",resources=secrets;configmaps,verbs=get

const encryptionFlag = "--encryption-provider-config"

// errNoConfiguration means that the API server mounts no EncryptionConfiguration from a Secret or ConfigMap.
var errNoConfiguration = errors.New("no EncryptionConfiguration found")

// EncryptionConfiguration holds the key names of an API server's EncryptionConfiguration. The keys themselves are never decoded.
type EncryptionConfiguration struct {
	Resources []struct {
		Resources []string              `json:"resources"`
		Providers []map[string]provider `json:"providers"`
	} `json:"resources"`
}

type provider struct {
	// APIVersion and Name belong to a KMS provider.
	APIVersion string `json:"apiVersion"`
	Name       string `json:"name"`
	Keys       []struct {
		Name string `json:"name"`
	} `json:"keys"`
}

// CanDecrypt reports whether an API server with this configuration can read values that were written with a key. For Secrets it
// follows the API server's order of rules. For other resources any rule counts.
func (c EncryptionConfiguration) CanDecrypt(key database.EncryptionKey) bool {
	if !key.Secrets {
		return slices.Contains(c.names(""), key.Name)
	}
	for _, resource := range []string{"secrets", "*.", "*.*"} {
		if names := c.names(resource); len(names) > 0 {
			return slices.Contains(names, key.Name)
		}
	}
	return key.Name == database.Identity
}

// names lists the keys of the rules for a resource, or of all rules if it is empty.
func (c EncryptionConfiguration) names(resource string) (names []string) {
	for _, rule := range c.Resources {
		if resource != "" && !slices.Contains(rule.Resources, resource) {
			continue
		}
		for _, providers := range rule.Providers {
			for kind, p := range providers {
				names = append(names, p.names(kind)...)
			}
		}
	}
	return names
}

func (p provider) names(kind string) (names []string) {
	stored := func(version, name string) string {
		return database.EncryptionKeyOf(fmt.Appendf(nil, "k8s:enc:%s:%s:%s:", kind, version, name))
	}
	switch kind {
	case database.Identity:
		return []string{kind}
	case "kms":
		return []string{stored(cmp.Or(p.APIVersion, "v1"), p.Name)}
	}
	for _, key := range p.Keys {
		names = append(names, stored("v1", key.Name))
	}
	return names
}

// EncryptionOf reads the EncryptionConfiguration that the next API server of a control plane starts with.
func (f *Finder) EncryptionOf(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) (EncryptionConfiguration, error) {
	var c EncryptionConfiguration
	d := &appsv1.Deployment{}
	if err := f.Reader.Get(ctx, client.ObjectKeyFromObject(tcp), d); err != nil {
		return c, fmt.Errorf("read the Deployment: %w", err)
	}
	source, file := mountedConfiguration(d.Spec.Template.Spec)
	if !metav1.IsControlledBy(d, tcp) {
		return c, errNoConfiguration
	}
	for _, s := range projections(source) {
		raw, err := f.read(ctx, tcp.Namespace, s, file)
		if err != nil {
			return c, err
		}
		// A parse error may quote key material, so it is not passed on.
		if yaml.Unmarshal(raw, &c) == nil && len(c.Resources) > 0 {
			return c, nil
		}
	}
	return c, errNoConfiguration
}

// mountedConfiguration returns the volume that holds the API server's EncryptionConfiguration, and the file's path in it.
func mountedConfiguration(pod corev1.PodSpec) (source corev1.VolumeSource, file string) {
	i := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == "kube-apiserver" })
	if i < 0 {
		return source, ""
	}
	wanted := ""
	for j, arg := range pod.Containers[i].Args {
		if value, ok := strings.CutPrefix(arg, encryptionFlag+"="); ok {
			wanted = path.Clean(value)
		} else if j > 0 && pod.Containers[i].Args[j-1] == encryptionFlag {
			wanted = path.Clean(arg)
		}
	}
	longest := 0
	for _, m := range pod.Containers[i].VolumeMounts {
		rest, below := strings.CutPrefix(wanted+"/", path.Clean(m.MountPath)+"/")
		v := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
		if below && v >= 0 && len(m.MountPath) > longest {
			source, file, longest = pod.Volumes[v].VolumeSource, path.Join(m.SubPath, rest), len(m.MountPath)
		}
	}
	return source, file
}

// projections returns the Secrets and ConfigMaps of a volume in one form.
func projections(v corev1.VolumeSource) []corev1.VolumeProjection {
	switch {
	case v.Secret != nil:
		name := corev1.LocalObjectReference{Name: v.Secret.SecretName}
		return []corev1.VolumeProjection{{Secret: &corev1.SecretProjection{LocalObjectReference: name, Items: v.Secret.Items}}}
	case v.ConfigMap != nil:
		name := v.ConfigMap.LocalObjectReference
		return []corev1.VolumeProjection{{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: name, Items: v.ConfigMap.Items}}}
	case v.Projected != nil:
		return v.Projected.Sources
	}
	return nil
}

// read returns a file of a Secret or ConfigMap, or nothing if it has no such file.
func (f *Finder) read(ctx context.Context, namespace string, from corev1.VolumeProjection, file string) ([]byte, error) {
	switch {
	case from.Secret != nil:
		s := &corev1.Secret{}
		err := f.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: from.Secret.Name}, s)
		return s.Data[keyOf(from.Secret.Items, file)], client.IgnoreNotFound(err)
	case from.ConfigMap != nil:
		cm := &corev1.ConfigMap{}
		err := f.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: from.ConfigMap.Name}, cm)
		return []byte(cm.Data[keyOf(from.ConfigMap.Items, file)]), client.IgnoreNotFound(err)
	}
	return nil, nil
}

// keyOf returns the data key that is mounted as a file, or "".
func keyOf(items []corev1.KeyToPath, file string) string {
	if len(items) == 0 {
		return file
	}
	if i := slices.IndexFunc(items, func(item corev1.KeyToPath) bool { return path.Clean(item.Path) == file }); i >= 0 {
		return items[i].Key
	}
	return ""
}
