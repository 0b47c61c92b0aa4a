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
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get;list

// CheckStorageClass looks for the class that new claims name. Without the class a volume that somebody made for it by hand will do. Keep tells that the volumes of
// the running members are to outlive them.
func (c *Checks) CheckStorageClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, keep bool) error {
	storage := cluster.Spec.Storage
	if storage.StorageClassName == nil || storage.Medium != "" {
		return nil
	}
	return c.checkClass(ctx, cluster, *storage.StorageClassName, keep)
}

func (c *Checks) checkClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, name string, keep bool) error {
	class := &storagev1.StorageClass{}
	if name == "" { // which is not the default class, but none
		return c.checkStaticVolumes(ctx, cluster, name, keep)
	}
	err := c.Reader.Get(ctx, types.NamespacedName{Name: name}, class)
	switch {
	case apierrors.IsForbidden(err): // the right is younger than the others: a role without it stops no restore
		return nil
	case err == nil && class.Provisioner == NoProvisioner:
		return c.checkStaticVolumes(ctx, cluster, name, keep)
	case err == nil:
		return nil
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read StorageClass %q: %w", name, err)
	}
	if free, err := c.freeVolume(ctx, name); free || err != nil {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonStorageClassNotFound,
		"spec.storage.storageClassName is %q, and there is neither such a StorageClass nor a free volume of it: new members would wait for their volumes for ever; create the class again", name)
}

// NoProvisioner is what a StorageClass has whose volumes somebody makes by hand, or finds on the nodes' disks.
const NoProvisioner = "kubernetes.io/no-provisioner"

// checkStaticVolumes counts the volumes that new members can get where nobody makes any for them. Those of the running members come back once they are cleaned,
// unless they are retained.
func (c *Checks) checkStaticVolumes(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, name string, keep bool) error {
	claims, err := c.memberClaims(ctx, cluster)
	if err != nil {
		return err
	}
	volumes := &corev1.PersistentVolumeList{}
	if err := c.Reader.List(ctx, volumes); err != nil {
		return fmt.Errorf("list PersistentVolumes: %w", err)
	}
	wanted, there := etcdv1alpha2.DefaultReplicas, 0
	switch {
	case len(claims) == 0: // there is nothing to lose, and one member serves already
		wanted = 1
	case cluster.Spec.Replicas != nil:
		wanted = int(*cluster.Spec.Replicas)
	}
	for i := range volumes.Items {
		v := &volumes.Items[i]
		returns := !keep && v.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain &&
			slices.ContainsFunc(claims, func(c corev1.PersistentVolumeClaim) bool { return c.Spec.VolumeName == v.Name })
		if v.Spec.StorageClassName == name && (v.Status.Phase == corev1.VolumeAvailable || returns) {
			there++
		}
	}
	if there >= wanted {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonVolumesMissing,
		"nobody makes volumes of class %q, and %d would be free where %d are needed: those of the running members are retained; make others, "+
			"or, where somebody cleans them, have them reclaimed and leave out spec.options.keepOldVolumes", name, there, wanted)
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

// CheckDefaultClass looks for the class of claims that name none. Those of the running members got theirs when they were made, and there may be no default any
// more. Where they have none either, volumes come another way.
func (c *Checks) CheckDefaultClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, keep bool) error {
	if cluster.Spec.Storage.StorageClassName != nil || cluster.Spec.Storage.Medium != "" {
		return nil
	}
	former, err := c.givenClass(ctx, cluster)
	if former == "" || err != nil {
		return err
	}
	class, err := c.defaultClass(ctx, former)
	if err != nil {
		return err
	}
	if class != "" {
		return c.checkClass(ctx, cluster, class, keep)
	}
	if free, err := c.freeVolume(ctx, ""); free || err != nil {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonStorageClassNotFound,
		"spec.storage.storageClassName is not set, and no StorageClass is the default any more: new members would wait for their volumes for ever; "+
			"mark one as the default, as %q was when the present volumes were made", former)
}

// defaultClass is what a claim gets that names none: the newest of the default ones. Former stands in where classes may not be read.
func (c *Checks) defaultClass(ctx context.Context, former string) (string, error) {
	classes := &metav1.PartialObjectMetadataList{}
	classes.SetGroupVersionKind(storagev1.SchemeGroupVersion.WithKind("StorageClassList"))
	if err := c.Reader.List(ctx, classes); apierrors.IsForbidden(err) {
		return former, nil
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

// givenClass is what the claims of the running members have; empty where they have none, or where no member is there.
func (c *Checks) givenClass(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) (string, error) {
	claims, err := c.memberClaims(ctx, cluster)
	return classOf(claims), err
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
	if err := c.Reader.List(ctx, list, client.InNamespace(cluster.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.Name}); err != nil {
		return nil, fmt.Errorf("list PersistentVolumeClaims: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(c corev1.PersistentVolumeClaim) bool {
		owner := metav1.GetControllerOf(&c)
		return owner == nil || owner.Kind != "EtcdMember"
	}), nil
}
