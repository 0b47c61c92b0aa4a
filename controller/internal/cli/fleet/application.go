package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// Application returns the stored assessment of a Kubernetes application. Its tenant cannot read what that follows from, so both verdicts
// are Unknown unless the controller's Lease shows that it is current.
func (s Source) Application(ctx context.Context, key client.ObjectKey) (protectionv1alpha1.ApplicationAssessment, error) {
	const notFound = "the controller has no verdict on this application. Write its name without \"kubernetes-\", and wait until it is " +
		"installed. If it is, ask an administrator to check the controller"
	if !backupsv1alpha1.PossibleName(key.Name) {
		return unknownBecause(notFound), nil
	}
	stored := &protectionv1alpha1.KubernetesProtection{}
	switch err := s.Reader.Get(ctx, key, stored); {
	case meta.IsNoMatchError(err):
		return unknownBecause("the kind KubernetesProtection is not installed. Ask an administrator to upgrade the chart etcd-controller, " +
			"with crds.ops=true"), nil
	case apierrors.IsForbidden(err):
		return unknownBecause("you may not get kubernetesprotections." + protectionv1alpha1.Group + ". Ask an administrator for that"), nil
	case apierrors.IsNotFound(err):
		return unknownBecause(notFound), nil
	case err != nil:
		return protectionv1alpha1.ApplicationAssessment{}, fmt.Errorf("read KubernetesProtection %s: %w", key, err)
	case !backupsv1alpha1.PossibleName(stored.Status.ControllerNamespace): // a user has created it
		return unknownBecause(notFound), nil
	}

	const askAdministrator = ". Ask an administrator to check the controller"
	lease, err := s.currentLease(ctx, stored.Status.ControllerNamespace)
	switch {
	case errors.Is(err, ErrStale):
		return unknownBecause("the controller does not renew Lease " + protectionv1alpha1.LeaseName + askAdministrator), nil
	case apierrors.IsForbidden(err):
		return unknownBecause("you may not get Lease " + protectionv1alpha1.LeaseName + askAdministrator), nil
	case err != nil:
		return protectionv1alpha1.ApplicationAssessment{}, err
	}
	outdated, maintained := lease.Annotations[protectionv1alpha1.AnnotationOutdatedKubernetes]
	if !maintained {
		return unknownBecause("the running controller does not update KubernetesProtections" + askAdministrator), nil
	}
	if slices.Contains(strings.Fields(outdated), string(stored.UID)) {
		return unknownBecause("the controller cannot update the verdict on this application or its etcd" + askAdministrator), nil
	}
	return stored.Status.ApplicationAssessment, nil
}

func unknownBecause(cause string) protectionv1alpha1.ApplicationAssessment {
	return protectionv1alpha1.ApplicationAssessment{
		Health:     protectionv1alpha1.HealthUnknown,
		Protection: protectionv1alpha1.ProtectionUnknown,
		Attention: []protectionv1alpha1.Problem{{
			Area:    protectionv1alpha1.AreaService,
			Reason:  string(protectionv1alpha1.HealthUnknown),
			Message: "Its health and protection are unknown, because " + cause + ".",
		}},
	}
}
