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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get;list

// CheckStorageClass checks that the class of new claims exists, or else a manually created volume of that class. retain is true if
// the volumes of the running members will be retained.
func (c *Checks) CheckStorageClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, retain bool) error {
	switch storage := cluster.Spec.Storage; {
	case storage.Medium != "":
		return nil
	case storage.StorageClassName != nil:
		return c.checkClass(ctx, cluster, *storage.StorageClassName, retain)
	}
	return c.checkDefaultClass(ctx, cluster, retain)
}

func (c *Checks) checkClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, name string, retain bool) error {
	class := &storagev1.StorageClass{}
	if name == "" { // no class, as opposed to the default class
		return c.checkStaticVolumes(ctx, cluster, name, retain)
	}
	err := c.Reader.Get(ctx, types.NamespacedName{Name: name}, class)
	switch {
	case apierrors.IsForbidden(err): // an older RBAC role must not block a restore
		return nil
	case err == nil && class.Provisioner == NoProvisioner:
		return c.checkStaticVolumes(ctx, cluster, name, retain)
	case err == nil:
		return nil
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read StorageClass %q: %w", name, err)
	}
	if free, err := c.freeVolume(ctx, name); free || err != nil {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonStorageClassNotFound,
		"spec.storage.storageClassName is %q, but neither that StorageClass nor an available volume of it exists: "+
			"new members would wait for their volumes forever; recreate the class", name)
}

// NoProvisioner is the provisioner of a StorageClass whose volumes are created manually or discovered on the nodes.
const NoProvisioner = "kubernetes.io/no-provisioner"

// checkStaticVolumes counts the volumes available to new members without dynamic provisioning. Those of the running members become
// available again after cleanup, unless they are retained.
func (c *Checks) checkStaticVolumes(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, name string, retain bool) error {
	claims, err := c.memberClaims(ctx, cluster)
	if err != nil {
		return err
	}
	volumes := &corev1.PersistentVolumeList{}
	if err := c.Reader.List(ctx, volumes); err != nil {
		return fmt.Errorf("list PersistentVolumes: %w", err)
	}
	wanted, available := specdiff.Replicas(cluster.Spec), 0
	if len(claims) == 0 { // no data can be lost, and one member is enough to serve
		wanted = 1
	}
	for i := range volumes.Items {
		v := &volumes.Items[i]
		reclaimed := !retain && v.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain &&
			slices.ContainsFunc(claims, func(c corev1.PersistentVolumeClaim) bool { return c.Spec.VolumeName == v.Name })
		if v.Spec.StorageClassName == name && (v.Status.Phase == corev1.VolumeAvailable || reclaimed) {
			available++
		}
	}
	if available >= wanted {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonVolumesMissing,
		"volumes of class %q are not provisioned dynamically, and %d would be available where %d are needed: "+
			"those of the running members are retained; create more, or, if released volumes are cleaned up, "+
			"have them reclaimed and remove spec.options.keepOldVolumes", name, available, wanted)
}

func (c *Checks) freeVolume(ctx context.Context, class string) (bool, error) {
	volumes := &corev1.PersistentVolumeList{}
	if err := c.Reader.List(ctx, volumes); err != nil {
		return false, fmt.Errorf("list PersistentVolumes: %w", err)
	}
	return slices.ContainsFunc(volumes.Items, func(v corev1.PersistentVolume) bool {
		return v.Spec.StorageClassName == class && v.Status.Phase == corev1.VolumeAvailable
	}), nil
}

// defaultClassKeys are the annotations that make a StorageClass the default one.
var defaultClassKeys = []string{"storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"}

// checkDefaultClass checks that claims without a class still get one. The default class of the running members' claims may no longer
// be the default. If those claims have no class either, volumes are provided in another way.
func (c *Checks) checkDefaultClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, retain bool) error {
	claims, err := c.memberClaims(ctx, cluster)
	previous := classOf(claims)
	if previous == "" || err != nil {
		return err
	}
	class, err := c.defaultClass(ctx, previous)
	if err != nil {
		return err
	}
	if class != "" {
		return c.checkClass(ctx, cluster, class, retain)
	}
	if free, err := c.freeVolume(ctx, ""); free || err != nil {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonStorageClassNotFound,
		"spec.storage.storageClassName is not set, and no StorageClass is the default any more: new members would wait for their "+
			"volumes forever; mark one as the default, as %q was when the current volumes were created", previous)
}

// defaultClass returns the newest default StorageClass, or previous if listing classes is forbidden.
func (c *Checks) defaultClass(ctx context.Context, previous string) (string, error) {
	classes := apis.MetadataList(storagev1.SchemeGroupVersion.WithKind("StorageClass"))
	if err := c.Reader.List(ctx, classes); apierrors.IsForbidden(err) {
		return previous, nil
	} else if err != nil {
		return "", fmt.Errorf("list StorageClasses: %w", err)
	}
	var newest *metav1.PartialObjectMetadata
	for i := range classes.Items {
		class := &classes.Items[i]
		isDefault := slices.ContainsFunc(defaultClassKeys, func(key string) bool { return class.Annotations[key] == "true" })
		if isDefault && (newest == nil || newest.CreationTimestamp.Before(&class.CreationTimestamp)) {
			newest = class
		}
	}
	if newest == nil {
		return "", nil
	}
	return newest.Name, nil
}

func classOf(claims []corev1.PersistentVolumeClaim) string {
	for i := range claims {
		if class := claims[i].Spec.StorageClassName; class != nil {
			return *class
		}
	}
	return ""
}

func (c *Checks) memberClaims(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) ([]corev1.PersistentVolumeClaim, error) {
	list := &corev1.PersistentVolumeClaimList{}
	if err := c.Reader.List(ctx, list, inCluster(cluster.Namespace, cluster.Name)...); err != nil {
		return nil, fmt.Errorf("list PersistentVolumeClaims: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(c corev1.PersistentVolumeClaim) bool { return !ownedByMember(&c, cluster.Name) }), nil
}

// NotExpandable explains why a volume cannot be expanded, or returns an empty string.
func NotExpandable(ctx context.Context, reader client.Reader, claim *corev1.PersistentVolumeClaim) (string, error) {
	if ptr.Deref(claim.Spec.StorageClassName, "") == "" {
		return fmt.Sprintf("PersistentVolumeClaim %s has no StorageClass, so its volume cannot be expanded", claim.Name), nil
	}
	name, class := *claim.Spec.StorageClassName, &storagev1.StorageClass{}
	err := reader.Get(ctx, client.ObjectKey{Name: name}, class)
	switch {
	case apierrors.IsNotFound(err):
		return fmt.Sprintf("StorageClass %q of PersistentVolumeClaim %s does not exist, so its volume cannot be expanded", name, claim.Name), nil
	case err != nil:
		return "", fmt.Errorf("read StorageClass %q: %w", name, err)
	case !ptr.Deref(class.AllowVolumeExpansion, false):
		return fmt.Sprintf("StorageClass %q does not allow volume expansion (allowVolumeExpansion)", name), nil
	case class.Provisioner == NoProvisioner: // even with allowVolumeExpansion
		return fmt.Sprintf("volumes of StorageClass %q are provisioned manually (%s) and cannot be expanded", name, NoProvisioner), nil
	}
	return "", nil
}
