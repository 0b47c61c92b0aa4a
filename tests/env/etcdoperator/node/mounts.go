package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// current is the symlink in a Secret's directory. It is swapped atomically, so that a key always matches its
// certificate.
const current = "current"

func (r *runner) mountsSecret(name string) bool {
	for _, v := range r.pod.Spec.Volumes {
		if v.Secret != nil && v.Secret.SecretName == name {
			return true
		}
	}
	return false
}

// cached reads an object of the Pod's namespace from the node's cache, as a kubelet does.
func (r *runner) cached(ctx context.Context, name string, o client.Object) error {
	return r.manager.GetCache().Get(ctx, types.NamespacedName{Namespace: r.key.Namespace, Name: name}, o)
}

// mount fails until each claim is bound and each Secret exists.
func (r *runner) mount(ctx context.Context) error {
	for _, v := range r.pod.Spec.Volumes {
		if _, err := r.source(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// refreshSecrets updates the mounted Secrets of a running Pod. A deleted Secret keeps its last content.
func (r *runner) refreshSecrets(ctx context.Context) error {
	r.mu.Lock()
	mounted := r.mounted
	r.mu.Unlock()
	if !mounted {
		return nil
	}
	for _, v := range r.pod.Spec.Volumes {
		if v.Secret == nil {
			continue
		}
		secret := &corev1.Secret{}
		if err := r.cached(ctx, v.Secret.SecretName, secret); err != nil {
			continue
		}
		if _, err := r.writeSecret(v.Name, secret); err != nil {
			return err
		}
	}
	return nil
}

// source returns the directory behind a volume.
func (r *runner) source(ctx context.Context, v corev1.Volume) (string, error) {
	switch {
	case v.Secret != nil:
		secret := &corev1.Secret{}
		if err := r.cached(ctx, v.Secret.SecretName, secret); err != nil {
			return "", err
		}
		return r.writeSecret(v.Name, secret)
	case v.ConfigMap != nil:
		return r.writeConfigMap(ctx, v)
	case v.PersistentVolumeClaim != nil:
		claim := &corev1.PersistentVolumeClaim{}
		if err := r.cached(ctx, v.PersistentVolumeClaim.ClaimName, claim); err != nil {
			return "", err
		}
		if claim.Status.Phase != corev1.ClaimBound {
			return "", fmt.Errorf("claim %s is not bound", claim.Name)
		}
		return r.remember(v.Name, r.volumePath(claim.Spec.VolumeName)), nil
	default:
		dir := filepath.Join(r.podDir(), "volumes", v.Name)
		return r.remember(v.Name, dir), os.MkdirAll(dir, 0o700)
	}
}

// writeConfigMap mounts a ConfigMap as it is when the Pod starts. An optional one that is missing is an empty
// directory.
func (r *runner) writeConfigMap(ctx context.Context, v corev1.Volume) (string, error) {
	configMap := &corev1.ConfigMap{}
	err := r.client.Get(ctx, types.NamespacedName{Namespace: r.key.Namespace, Name: v.ConfigMap.Name}, configMap)
	missingButOptional := apierrors.IsNotFound(err) && deref(v.ConfigMap.Optional)
	if err != nil && !missingButOptional {
		return "", err
	}
	files := &corev1.Secret{ObjectMeta: configMap.ObjectMeta, Data: map[string][]byte{}}
	for name, content := range configMap.Data {
		files.Data[name] = []byte(content)
	}
	return r.writeSecret(v.Name, files)
}

func (r *runner) remember(volume, dir string) string {
	r.change(func() { r.secrets[volume] = dir })
	return dir
}

func (r *runner) writeSecret(volume string, secret *corev1.Secret) (string, error) {
	root := filepath.Join(r.podDir(), "volumes", volume)
	next := filepath.Join(root, "v"+secret.ResourceVersion)
	link := filepath.Join(root, current)
	if target, err := os.Readlink(link); err == nil && target == next {
		return link, nil
	}
	if err := os.MkdirAll(next, 0o700); err != nil {
		return "", err
	}
	for name, content := range secret.Data {
		if err := os.WriteFile(filepath.Join(next, name), content, 0o600); err != nil {
			return "", err
		}
	}

	temporary := link + strconv.FormatInt(time.Now().UnixNano(), 36)
	if err := os.Symlink(next, temporary); err != nil {
		return "", err
	}
	if err := os.Rename(temporary, link); err != nil {
		return "", err
	}
	return r.remember(volume, link), nil
}

// dataBytes returns the size of the member's data volume, or "" if it has no claim.
func (r *runner) dataBytes() string {
	claim, _ := r.dataClaim(r.ctx, r.client)
	if claim == nil {
		return ""
	}
	return strconv.FormatInt(claim.Status.Capacity.Storage().Value(), 10)
}

// hostPath translates a container path to a host path.
func (r *runner) hostPath(c corev1.Container, path string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range c.VolumeMounts {
		rest, hasPrefix := strings.CutPrefix(path, m.MountPath)
		atBoundary := rest == "" || rest[0] == '/'
		if hasPrefix && atBoundary {
			dir := r.secrets[m.Name]
			if m.Name == dataVolume {
				dir = filepath.Join(dir, "etcd")
			}
			return dir + rest
		}
	}
	return path
}

// dataVolume is the name of a member's volume. etcd gets a subdirectory of it, because it must own and replace its data
// directory.
const dataVolume = "data"
