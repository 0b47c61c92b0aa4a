package node

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// StorageClasses with special behaviour. Volumes of any other class are reachable from every Node and never fill up.
const (
	// PinnedClass has node-local volumes: a Pod can only run on the Node where its volume was created.
	PinnedClass = "pinned"
	// LimitedClass has volumes that can fill up: etcd gets ENOSPC when its files would exceed the claim's capacity.
	LimitedClass = "limited"
)

// InstallClasses creates PinnedClass and LimitedClass if they do not exist.
func (n *Node) InstallClasses(ctx context.Context) error {
	for name, mode := range map[string]storagev1.VolumeBindingMode{
		PinnedClass:  storagev1.VolumeBindingWaitForFirstConsumer,
		LimitedClass: storagev1.VolumeBindingImmediate,
	} {
		class := &storagev1.StorageClass{
			Name:                 name,
			Provisioner:          provisionedBy,
			VolumeBindingMode:    &mode,
			AllowVolumeExpansion: new(true),
		}
		if err := client.IgnoreAlreadyExists(n.client.Create(ctx, class)); err != nil {
			return fmt.Errorf("create StorageClass %s: %w", name, err)
		}
	}
	return nil
}

// nodeAffinity ties a volume to the Node that the scheduler selected for its claim, if it selected one.
func nodeAffinity(claim *corev1.PersistentVolumeClaim) *corev1.VolumeNodeAffinity {
	node := claim.Annotations[selectedNode]
	if node == "" {
		return nil
	}
	return &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
		MatchExpressions: []corev1.NodeSelectorRequirement{
			{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{node}},
		},
	}}}}
}

// dataClaim returns the claim of the Pod's data volume, or nil if it has none.
func (r *runner) dataClaim(ctx context.Context, reader client.Reader) (*corev1.PersistentVolumeClaim, error) {
	for _, v := range r.pod.Spec.Volumes {
		if v.Name != dataVolume || v.PersistentVolumeClaim == nil {
			continue
		}
		claim := &corev1.PersistentVolumeClaim{}
		key := client.ObjectKey{Namespace: r.key.Namespace, Name: v.PersistentVolumeClaim.ClaimName}
		if err := reader.Get(ctx, key, claim); err != nil {
			return nil, err
		}
		return claim, nil
	}
	return nil, nil
}

// spaceLimit returns a function that reports the free bytes of the Pod's data volume, or nil if the volume is
// unlimited.
func (r *runner) spaceLimit() (func() int64, error) {
	claim, err := r.dataClaim(r.ctx, r.client)
	if claim == nil || deref(claim.Spec.StorageClassName) != LimitedClass {
		return nil, err
	}
	capacity := claim.Status.Capacity.Storage().Value()
	dir := r.volumePath(claim.Spec.VolumeName)
	return func() int64 {
		if now, _ := r.dataClaim(r.ctx, r.manager.GetClient()); now != nil { // the volume may have been expanded
			capacity = max(capacity, now.Status.Capacity.Storage().Value())
		}
		return capacity - usedBytes(dir)
	}, nil
}

// usedBytes sums the sizes of the files below dir. It does not count blocks, so that the result is the same on every
// file system. A defragmentation therefore needs 16 MiB more than on a real volume: etcd extends its copy by that much
// without writing to it.
func usedBytes(dir string) (used int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				used += info.Size()
			}
		}
		return nil // files come and go while etcd runs
	})
	return used
}

// Fill fills a claim of LimitedClass with a sparse file, leaving the given number of bytes free. If that much is not
// available, it frees all the space that it took before.
func (n *Node) Fill(ctx context.Context, key client.ObjectKey, free int64) error {
	claim := &corev1.PersistentVolumeClaim{}
	if err := n.client.Get(ctx, key, claim); err != nil {
		return fmt.Errorf("fill claim %s: %w", key, err)
	}
	if deref(claim.Spec.StorageClassName) != LimitedClass || claim.Spec.VolumeName == "" {
		return fmt.Errorf("fill claim %s: it must be bound and of class %q", key, LimitedClass)
	}
	dir := n.volumePath(claim.Spec.VolumeName)
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, nil, 0o600); err != nil {
		return err
	}
	return os.Truncate(filler, max(0, claim.Status.Capacity.Storage().Value()-usedBytes(dir)-free))
}
