package world

import (
	"context"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// ObserveRelease reads the HelmRelease that the cluster belongs to.
func (w *World) ObserveRelease(ctx context.Context) error {
	name, elsewhere := w.releaseName()
	if elsewhere != "" {
		if held, err := w.heldElsewhere(ctx, elsewhere); err != nil || !held {
			w.Seen.Release = &observed.Release{Name: name, Elsewhere: elsewhere}
			return err
		}
	}
	u := fluxv2.WholeRelease()
	err := w.Reader.Get(ctx, types.NamespacedName{Namespace: w.Job.Namespace, Name: name}, u)
	recorded := w.Checkpoint != nil && w.Checkpoint.Release != nil
	if gone := apierrors.IsNotFound(err) && !noKind(err); gone || (noKind(err) && !recorded) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the HelmRelease: %w", err)
	}
	w.Release = &flux.Release{Object: u}
	if w.Release.Typed, err = flux.TypedRelease(u); err != nil {
		return err
	}
	w.Seen.Release = flux.ReleaseFacts(w.Release, w.Cluster, w.Job.UID)
	if w.Checkpoint != nil {
		w.Seen.Release.Busy = flux.BusyRelease(w.Release.Typed, w.Checkpoint.Steps[checkpoint.StepSuspend].Time, w.Seen.Now)
	}
	return nil
}

// heldElsewhere tells that a person has suspended a release of another namespace that installs into this one, and that it would leave the restored cluster alone. It is only read: the
// labels that lead there are the tenant's to edit.
func (w *World) heldElsewhere(ctx context.Context, elsewhere string) (bool, error) {
	namespace, name, _ := strings.Cut(elsewhere, "/")
	u := fluxv2.WholeRelease()
	if err := w.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, u); err != nil {
		if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
			return false, nil
		}
		return false, fmt.Errorf("read HelmRelease %s: %w", elsewhere, err)
	}
	hr, err := flux.TypedRelease(u)
	if err != nil {
		return false, err
	}
	safe := flux.ReleaseFacts(&flux.Release{Object: u, Typed: hr}, w.Cluster, w.Job.UID).Unsafe == ""
	return safe && hr.Spec.Suspend && hr.Spec.TargetNamespace == w.Job.Namespace && !flux.BusyRelease(hr, time.Time{}, w.Seen.Now), nil
}

// noKind tells that the API server does not serve the kind, which says nothing of an object that was seen before: its discovery may only be incomplete.
func noKind(err error) bool {
	return meta.IsNoMatchError(err) || (apierrors.IsNotFound(err) && apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse))
}

// releaseName is the HelmRelease that the cluster belongs to: the recorded one, else the one that Flux's labels on the cluster name, else the one with the
// application's name. The labels are the tenant's to edit, so they are never followed into another namespace.
func (w *World) releaseName() (name, elsewhere string) {
	if w.Checkpoint != nil && w.Checkpoint.Release != nil {
		return w.Checkpoint.Release.Name, ""
	}
	name = w.Application()
	if w.Cluster == nil || w.Seen.Ours() {
		return name, ""
	}
	labels := w.Cluster.GetLabels()
	labelled, namespace := labels[fluxv2.LabelName], labels[fluxv2.LabelNamespace]
	switch {
	case labelled == "":
		return name, ""
	case namespace != w.Job.Namespace:
		return name, namespace + "/" + labelled
	}
	return labelled, ""
}
