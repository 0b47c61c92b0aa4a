package restorejob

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// observeRelease reads the HelmRelease that the cluster belongs to. After the end, only a job that lost its checkpoint may still hold it.
func (rc *reconcileContext) observeRelease(ctx context.Context) error {
	if rc.Checkpoint != nil && state.Terminal(rc.State) {
		return nil
	}
	name, elsewhere := rc.releaseName()
	if elsewhere != "" {
		if held, err := rc.suspendedElsewhere(ctx, elsewhere); err != nil || !held {
			rc.State.Release = &observed.Release{Name: name, ForeignRelease: elsewhere}
			return err
		}
	}
	u := fluxv2.WholeRelease()
	err := rc.Reader.Get(ctx, rc.key(name), u)
	recorded := rc.Checkpoint != nil && rc.Checkpoint.Release != nil
	if gone := apierrors.IsNotFound(err) && !kindNotServed(err); gone || (kindNotServed(err) && !recorded) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the HelmRelease: %w", err)
	}
	rc.Release = &flux.Release{Object: u}
	if rc.Release.Typed, err = flux.TypedRelease(u); err != nil {
		return err
	}
	rc.State.Release = flux.Observe(rc.Release, rc.Cluster, rc.Job.UID)
	if rc.Checkpoint != nil {
		rc.State.Release.Busy = flux.IsBusy(rc.Release.Typed, rc.Checkpoint.Steps[checkpoint.StepSuspend].Time, rc.State.Now)
	}
	return nil
}

// releaseName returns the recorded HelmRelease, else the one in the cluster's Flux labels, else the application's name. Tenants can edit
// the labels, so a release in another namespace is only returned as elsewhere.
func (rc *reconcileContext) releaseName() (name, elsewhere string) {
	if rc.Checkpoint != nil && rc.Checkpoint.Release != nil {
		return rc.Checkpoint.Release.Name, ""
	}
	name = rc.application()
	if rc.Cluster == nil || rc.State.Ours() {
		return name, ""
	}
	labels := rc.Cluster.GetLabels()
	labelled, namespace := labels[fluxv2.LabelName], labels[fluxv2.LabelNamespace]
	switch {
	case labelled == "":
		return name, ""
	case namespace != rc.Job.Namespace:
		return name, namespace + "/" + labelled
	}
	return labelled, ""
}

// suspendedElsewhere reports whether a release in another namespace installs into this one, is suspended, and would leave the restored
// cluster alone. Such a release is never changed.
func (rc *reconcileContext) suspendedElsewhere(ctx context.Context, elsewhere string) (bool, error) {
	namespace, name, _ := strings.Cut(elsewhere, "/")
	u := fluxv2.WholeRelease()
	if err := rc.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, u); err != nil {
		if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
			return false, nil
		}
		return false, fmt.Errorf("read HelmRelease %s: %w", elsewhere, err)
	}
	hr, err := flux.TypedRelease(u)
	if err != nil {
		return false, err
	}
	safe := flux.Observe(&flux.Release{Object: u, Typed: hr}, rc.Cluster, rc.Job.UID).Unsafe == ""
	return safe && hr.Spec.Suspend && hr.Spec.TargetNamespace == rc.Job.Namespace && !flux.IsBusy(hr, time.Time{}, rc.State.Now), nil
}

// kindNotServed reports whether the API server does not serve the kind. Discovery may be incomplete, so the object may still exist.
func kindNotServed(err error) bool {
	return meta.IsNoMatchError(err) || (apierrors.IsNotFound(err) &&
		apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse))
}
