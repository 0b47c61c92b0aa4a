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

// Application returns the stored assessment of a Kubernetes application. The application's tenant cannot read the
// objects behind that assessment, so the plugin cannot compute it. Both verdicts are therefore Unknown unless the
// controller's Lease shows that the stored assessment is current.
func (s Source) Application(
	ctx context.Context, key client.ObjectKey,
) (protectionv1alpha1.ApplicationAssessment, error) {
	const noVerdict = "the controller has no verdict on this application. Write its name without \"kubernetes-\", " +
		"and wait until it is installed. If it is, ask an administrator to check the controller"
	// A Get with an invalid name would fail with another error than NotFound.
	if !backupsv1alpha1.PossibleName(key.Name) {
		return unknownBecause(noVerdict), nil
	}

	stored := &protectionv1alpha1.KubernetesProtection{}
	err := s.Reader.Get(ctx, key, stored)
	switch {
	case meta.IsNoMatchError(err):
		return unknownBecause("the kind KubernetesProtection is not installed. " +
			"Ask an administrator to upgrade the chart etcd-controller, with crds.ops=true"), nil
	case apierrors.IsForbidden(err):
		return unknownBecause("you may not get kubernetesprotections." + protectionv1alpha1.Group +
			". Ask an administrator for that"), nil
	case apierrors.IsNotFound(err):
		return unknownBecause(noVerdict), nil
	case err != nil:
		return protectionv1alpha1.ApplicationAssessment{}, fmt.Errorf("read KubernetesProtection %s: %w", key, err)
	}

	// The controller writes its namespace into each KubernetesProtection. An object without one has no verdict yet.
	createdByUser := !backupsv1alpha1.PossibleName(stored.Status.ControllerNamespace)
	if createdByUser {
		return unknownBecause(noVerdict), nil
	}

	cause, err := s.whyNotCurrent(ctx, stored)
	if err != nil {
		return protectionv1alpha1.ApplicationAssessment{}, err
	}
	if cause != "" {
		return unknownBecause(cause + ". Ask an administrator to check the controller"), nil
	}
	return stored.Status.ApplicationAssessment, nil
}

// whyNotCurrent says why a KubernetesProtection may be out of date. It returns "" if the controller's Lease shows that
// the object is current.
func (s Source) whyNotCurrent(ctx context.Context, stored *protectionv1alpha1.KubernetesProtection) (string, error) {
	lease, err := s.currentLease(ctx, stored.Status.ControllerNamespace)
	switch {
	case errors.Is(err, ErrStale):
		return "the controller does not renew Lease " + protectionv1alpha1.LeaseName, nil
	case apierrors.IsForbidden(err):
		return "you may not get Lease " + protectionv1alpha1.LeaseName, nil
	case err != nil:
		return "", err
	}

	outdatedUIDs := lease.Annotations[protectionv1alpha1.AnnotationOutdatedKubernetes]
	if slices.Contains(strings.Fields(outdatedUIDs), string(stored.UID)) {
		return "the controller cannot update the verdict on this application or its etcd", nil
	}
	return "", nil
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
