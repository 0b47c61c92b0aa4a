package handler

import (
	"context"
	"errors"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// Scaler scales control planes down and up on behalf of the request.
func (h *Context) Scaler() kamaji.Scaler {
	return kamaji.Scaler{Client: h.Client, Reader: h.Reader, Job: h.Request.UID}
}

// LoadControlPlanes reads the control planes that store their data in this etcd.
func (h *Context) LoadControlPlanes(ctx context.Context) error {
	finder := &kamaji.Finder{Reader: h.Reader}
	_, all, err := finder.ControlPlanes(ctx, h.Request.Namespace, h.Request.Spec.ClusterRef.Name)
	if err != nil {
		return err
	}
	loaded, errs := make([]*kamaji.ControlPlane, len(all)), make([]error, len(all))
	members.InParallel(len(all), func(i int) { loaded[i], errs[i] = h.Scaler().Get(ctx, all[i].Namespace+"/"+all[i].Name) })
	h.ControlPlanes = slices.DeleteFunc(loaded, func(p *kamaji.ControlPlane) bool { return p == nil })
	return errors.Join(errs...)
}

// ScaledDown reports whether any control plane is still scaled to zero for the request.
func (h *Context) ScaledDown() bool {
	return slices.ContainsFunc(h.ControlPlanes, func(p *kamaji.ControlPlane) bool {
		return p.Observed.ScaledDownByJob || p.Observed.OwnerSuspendedByJob
	})
}

// HasData reports whether the EtcdCluster has the control planes' data: it predates the request, or a restore created it.
func (h *Context) HasData() bool {
	started := h.Request.Status.StartedAt
	if h.Cluster == nil || started == nil {
		return false
	}
	return !h.Cluster.CreationTimestamp.After(started.Time) ||
		h.Cluster.Status.ClusterID != "" && h.Cluster.Annotations[backupsv1alpha1.AnnotationRestoredBy] != ""
}

// ScaleUp scales the control planes back up.
func (h *Context) ScaleUp(ctx context.Context) error {
	var all error
	for _, p := range h.ControlPlanes {
		if p.Observed.OwnerSuspendedByJob {
			all = errors.Join(all, h.Scaler().ResumeOwner(ctx, p))
		}
		if p.Observed.ScaledDownByJob {
			all = errors.Join(all, h.Scaler().ScaleUp(ctx, p))
		}
	}
	return all
}
