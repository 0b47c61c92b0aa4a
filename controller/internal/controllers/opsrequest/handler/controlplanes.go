package handler

import (
	"context"
	"errors"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// Scaler returns a scaler that scales control planes down and up on behalf of the request.
func (h *Context) Scaler() kamaji.Scaler {
	return kamaji.Scaler{Client: h.Client, Reader: h.Uncached, Job: h.Request.UID}
}

// LoadControlPlanes reads the control planes that store their data in this etcd, and sets h.ControlPlanes. If some
// cannot be read, it keeps the others and also returns an error.
func (h *Context) LoadControlPlanes(ctx context.Context) error {
	finder := &kamaji.Finder{Reader: h.Uncached}
	_, found, err := finder.ControlPlanes(ctx, h.Request.Namespace, h.Request.Spec.ClusterRef.Name)
	if err != nil {
		return err
	}

	loaded := make([]*kamaji.ControlPlane, len(found))
	errs := make([]error, len(found))
	members.InParallel(len(found), func(i int) {
		loaded[i], errs[i] = h.Scaler().Get(ctx, found[i].Namespace+"/"+found[i].Name)
	})

	// An entry is nil if its control plane has been deleted in the meantime, or could not be read.
	h.ControlPlanes = slices.DeleteFunc(loaded, func(p *kamaji.ControlPlane) bool { return p == nil })
	return errors.Join(errs...)
}

// ScaledDown reports whether the request still has to undo something for a control plane: either it is scaled to zero,
// or its owner is suspended. The owner is the object that sets the control plane's replicas. It was suspended so that
// it would not scale the control plane back up.
func (h *Context) ScaledDown() bool {
	for _, controlPlane := range h.ControlPlanes {
		if controlPlane.Observed.ScaledDownByJob || controlPlane.Observed.OwnerSuspendedByJob {
			return true
		}
	}
	return false
}

// HasData reports whether the EtcdCluster has the data of the control planes. That is so if the cluster existed when
// the request started, or if a restore created the cluster and etcd has started. fenced means that the request's
// restore has kept its fence, as it does if it has found wrong data and could not roll back.
func (h *Context) HasData(fenced bool) bool {
	started := h.Request.Status.StartedAt
	if h.Cluster == nil || started == nil {
		return false
	}
	if original := !h.Cluster.CreationTimestamp.After(started.Time); original {
		return true
	}

	restored := h.Cluster.Annotations[backupsv1alpha1.AnnotationRestoredBy] != ""
	formed := h.Cluster.Status.ClusterID != ""
	return restored && formed && !fenced
}

// ScaleUp scales the control planes back up. An error for one control plane does not keep the others down.
func (h *Context) ScaleUp(ctx context.Context) error {
	var errs error
	for _, controlPlane := range h.ControlPlanes {
		if controlPlane.Observed.OwnerSuspendedByJob {
			errs = errors.Join(errs, h.Scaler().ResumeOwner(ctx, controlPlane))
		}
		if controlPlane.Observed.ScaledDownByJob {
			errs = errors.Join(errs, h.Scaler().ScaleUp(ctx, controlPlane))
		}
	}
	return errs
}
