package handler

import (
	"context"
	"errors"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// Keeper puts control planes to sleep for the request.
func (w *Context) Keeper() kamaji.Keeper {
	return kamaji.Keeper{Client: w.Client, Reader: w.Reader, Job: w.Request.UID}
}

// LookAtPlanes reads the control planes that have their data in this etcd.
func (w *Context) LookAtPlanes(ctx context.Context) error {
	finder := &kamaji.Finder{Reader: w.Reader}
	_, all, err := finder.ControlPlanes(ctx, w.Request.Namespace, w.Request.Spec.ClusterRef.Name)
	if err != nil {
		return err
	}
	planes, errs := make([]*kamaji.Plane, len(all)), make([]error, len(all))
	members.Each(len(all), func(i int) { planes[i], errs[i] = w.Keeper().Look(ctx, all[i].Namespace+"/"+all[i].Name) })
	for _, p := range planes {
		if p != nil {
			w.Planes = append(w.Planes, p)
		}
	}
	return errors.Join(errs...)
}

// Asleep tells that the request still keeps control planes from having their API servers.
func (w *Context) Asleep() bool {
	for _, p := range w.Planes {
		if p.Seen.Marked || p.Seen.OwnerMarked {
			return true
		}
	}
	return false
}

// Kept tells that the EtcdCluster has what the control planes have stored: it is that of before, or a restore has made it.
func (w *Context) Kept() bool {
	began := w.Request.Status.StartedAt
	if w.Cluster == nil || began == nil {
		return false
	}
	return !w.Cluster.CreationTimestamp.After(began.Time) || w.Cluster.Status.ClusterID != "" && w.Cluster.Annotations[backupsv1alpha1.AnnotationRestoredBy] != ""
}

// Wake gives them back.
func (w *Context) Wake(ctx context.Context) error {
	var all error
	for _, p := range w.Planes {
		if p.Seen.OwnerMarked {
			all = errors.Join(all, w.Keeper().ReleaseOwner(ctx, p))
		}
		if p.Seen.Marked {
			all = errors.Join(all, w.Keeper().Wake(ctx, p))
		}
	}
	return all
}
