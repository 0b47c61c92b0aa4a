package preflight

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get;list

// NoProvisioner is the provisioner of a StorageClass whose volumes are created manually or discovered on the nodes.
const NoProvisioner = "kubernetes.io/no-provisioner"

// CheckStorageClass checks that new members could get volumes, either from their StorageClass or from manually created
// volumes. retain is true if the volumes of the running members will be retained.
func (c *Checks) CheckStorageClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, retain bool) error {
	storage := cluster.Spec.Storage
	if !usesVolumes(storage) {
		return nil
	}
	if storage.StorageClassName == nil {
		return c.checkDefaultClass(ctx, cluster, retain)
	}
	return c.checkClass(ctx, cluster, *storage.StorageClassName, retain)
}

// checkClass checks that new members could get volumes of the named class.
func (c *Checks) checkClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, name string, retain bool) error {
	if name == "" {
		// An empty name asks for volumes without a class. It does not stand for the default class.
		return c.checkStaticVolumes(ctx, cluster, name, retain)
	}

	class := &storagev1.StorageClass{}
	err := c.Reader.Get(ctx, types.NamespacedName{Name: name}, class)
	if apierrors.IsForbidden(err) {
		// An older RBAC role lacks this permission, which must not block a restore.
		return nil
	}
	if apierrors.IsNotFound(err) {
		return c.checkMissingClass(ctx, name)
	}
	if err != nil {
		return fmt.Errorf("read StorageClass %q: %w", name, err)
	}

	if class.Provisioner == NoProvisioner {
		return c.checkStaticVolumes(ctx, cluster, name, retain)
	}
	return nil
}

// checkMissingClass handles a StorageClass that does not exist. It returns an error unless a volume of that class is
// available.
func (c *Checks) checkMissingClass(ctx context.Context, name string) error {
	available, err := c.hasAvailableVolume(ctx, name)
	if err != nil {
		return err
	}
	if available {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonStorageClassNotFound,
		"spec.storage.storageClassName is %q, but neither that StorageClass nor an available volume of it exists: "+
			"new members would wait for their volumes forever; recreate the class", name)
}

// checkStaticVolumes checks that a class without dynamic provisioning has enough volumes for the new members. The
// volumes of the running members become available again after their cleanup, unless they are retained.
func (c *Checks) checkStaticVolumes(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, class string, retain bool,
) error {
	claims, err := c.memberClaims(ctx, cluster)
	if err != nil {
		return err
	}
	volumes := &corev1.PersistentVolumeList{}
	if err := c.Reader.List(ctx, volumes); err != nil {
		return fmt.Errorf("list PersistentVolumes: %w", err)
	}

	needed := rolloutdiff.Replicas(cluster.Spec)
	if len(claims) == 0 {
		// No data can be lost, and one member is enough to serve.
		needed = 1
	}

	available := 0
	for i := range volumes.Items {
		volume := &volumes.Items[i]
		if volume.Spec.StorageClassName != class {
			continue
		}
		retained := retain || volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
		freedByDeletion := !retained && isBoundToAny(volume, claims)
		if volume.Status.Phase == corev1.VolumeAvailable || freedByDeletion {
			available++
		}
	}
	if available >= needed {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonVolumesMissing,
		"volumes of class %q are not provisioned dynamically, and %d would be available where %d are needed: "+
			"those of the running members are retained; create more, or, if released volumes are cleaned up, "+
			"have them reclaimed, without spec.options.keepOldVolumes", class, available, needed)
}

func isBoundToAny(volume *corev1.PersistentVolume, claims []corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claims, func(claim corev1.PersistentVolumeClaim) bool {
		return claim.Spec.VolumeName == volume.Name
	})
}

func (c *Checks) hasAvailableVolume(ctx context.Context, class string) (bool, error) {
	volumes := &corev1.PersistentVolumeList{}
	if err := c.Reader.List(ctx, volumes); err != nil {
		return false, fmt.Errorf("list PersistentVolumes: %w", err)
	}
	for i := range volumes.Items {
		volume := &volumes.Items[i]
		if volume.Spec.StorageClassName == class && volume.Status.Phase == corev1.VolumeAvailable {
			return true, nil
		}
	}
	return false, nil
}

// checkDefaultClass checks that new claims without a class still get a volume. The class that was the default when the
// running members got their claims may no longer be the default.
func (c *Checks) checkDefaultClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, retain bool) error {
	claims, err := c.memberClaims(ctx, cluster)
	if err != nil {
		return err
	}
	previous := storageClassOf(claims)
	if previous == "" {
		// No current claim has a class either, so volumes are provided in another way.
		return nil
	}

	class, err := c.defaultClass(ctx, previous)
	if err != nil {
		return err
	}
	if class != "" {
		return c.checkClass(ctx, cluster, class, retain)
	}

	// Without a default class, a claim can bind only to a volume that has no class.
	const noClass = ""
	available, err := c.hasAvailableVolume(ctx, noClass)
	if err != nil {
		return err
	}
	if available {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonStorageClassNotFound,
		"spec.storage.storageClassName is not set, and no StorageClass is the default any more: "+
			"new members would wait for their volumes forever; "+
			"mark one as the default, as %q was when the current volumes were created", previous)
}

// defaultClass returns the name of the newest default StorageClass, or "" if there is none. It returns previous if the
// controller may not list classes.
func (c *Checks) defaultClass(ctx context.Context, previous string) (string, error) {
	classes := apis.MetadataList(storagev1.SchemeGroupVersion.WithKind("StorageClass"))
	err := c.Reader.List(ctx, classes)
	if apierrors.IsForbidden(err) {
		return previous, nil
	}
	if err != nil {
		return "", fmt.Errorf("list StorageClasses: %w", err)
	}

	var newest *metav1.PartialObjectMetadata
	for i := range classes.Items {
		class := &classes.Items[i]
		if !isDefaultClass(class) {
			continue
		}
		if newest == nil || newest.CreationTimestamp.Before(&class.CreationTimestamp) {
			newest = class
		}
	}
	if newest == nil {
		return "", nil
	}
	return newest.Name, nil
}

// Either of these annotations makes a StorageClass the default.
const (
	defaultClassAnnotation     = "storageclass.kubernetes.io/is-default-class"
	betaDefaultClassAnnotation = "storageclass.beta.kubernetes.io/is-default-class"
)

func isDefaultClass(class *metav1.PartialObjectMetadata) bool {
	annotations := class.Annotations
	return annotations[defaultClassAnnotation] == "true" || annotations[betaDefaultClassAnnotation] == "true"
}

// storageClassOf returns the class of the first claim that has the field set, or "".
func storageClassOf(claims []corev1.PersistentVolumeClaim) string {
	for i := range claims {
		if class := claims[i].Spec.StorageClassName; class != nil {
			return *class
		}
	}
	return ""
}

func (c *Checks) memberClaims(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster,
) ([]corev1.PersistentVolumeClaim, error) {
	list := &corev1.PersistentVolumeClaimList{}
	if err := c.Reader.List(ctx, list, inCluster(cluster.Namespace, cluster.Name)...); err != nil {
		return nil, fmt.Errorf("list PersistentVolumeClaims: %w", err)
	}
	return keepMemberClaims(list.Items, cluster.Name), nil
}

// NotExpandable explains why a volume cannot be expanded, or returns an empty string.
func NotExpandable(ctx context.Context, reader client.Reader, claim *corev1.PersistentVolumeClaim) (string, error) {
	name := ptr.Deref(claim.Spec.StorageClassName, "")
	if name == "" {
		return fmt.Sprintf("PersistentVolumeClaim %s has no StorageClass, so its volume cannot be expanded",
			claim.Name), nil
	}

	class := &storagev1.StorageClass{}
	err := reader.Get(ctx, client.ObjectKey{Name: name}, class)
	if apierrors.IsNotFound(err) {
		return fmt.Sprintf("StorageClass %q of PersistentVolumeClaim %s does not exist, "+
			"so its volume cannot be expanded", name, claim.Name), nil
	}
	if err != nil {
		return "", fmt.Errorf("read StorageClass %q: %w", name, err)
	}

	if !ptr.Deref(class.AllowVolumeExpansion, false) {
		return fmt.Sprintf("StorageClass %q does not allow volume expansion (allowVolumeExpansion)", name), nil
	}
	if class.Provisioner == NoProvisioner {
		// Such a class may set allowVolumeExpansion, but nothing would expand its volumes.
		return fmt.Sprintf("volumes of StorageClass %q are provisioned manually (%s) and cannot be expanded",
			name, NoProvisioner), nil
	}
	return "", nil
}
