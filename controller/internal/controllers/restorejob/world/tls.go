package world

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=create

// The admission policy that checks the author of a TLS change, and the name of the RestoreJob that it always refuses in a dry run.
const (
	authorityPolicy = "etcd-authority.cozy-etcd.io"
	authorityProbe  = "authority-probe"
)

// tlsRefusal returns why the options may not change spec.tls of a cluster; nil if they may, or leave it unchanged.
func (w *World) tlsRefusal(ctx context.Context, cluster map[string]any, options checkpoint.Options) (*observed.Problem, error) {
	if options.TLS == "" {
		return nil, nil
	}
	dropped := clusterspec.DroppedTLS(cluster, clusterspec.Changed(&checkpoint.Checkpoint{Cluster: cluster, Options: options}))
	confirmation, _, _ := unstructured.NestedString(cluster, "metadata", "annotations", backupsv1alpha1.AnnotationAllowTLSDowngrade)
	if len(dropped) > 0 && !strings.EqualFold(confirmation, "true") {
		return &observed.Problem{Reason: backupsv1alpha1.ReasonTLSDowngrade, Message: fmt.Sprintf(
			"the new tls replaces spec.tls as a whole, and would turn off %s. Nothing was changed. Add what is missing, "+
				"or confirm the downgrade and try again: kubectl -n %s annotate etcdcluster %s %s=true",
			strings.Join(dropped, " and "), w.Job.Namespace, w.Application(), backupsv1alpha1.AnnotationAllowTLSDowngrade)}, nil
	}
	probe := &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{Namespace: w.Job.Namespace, Name: authorityProbe}}
	probe.Spec.BackupRef.Name = authorityProbe
	switch err := w.Client.Create(ctx, probe, client.DryRunAll); {
	case cozystack.RefusedBy(err, authorityPolicy):
		return nil, nil
	case err != nil && !apierrors.IsAlreadyExists(err):
		return nil, fmt.Errorf("check ValidatingAdmissionPolicy %s: %w", authorityPolicy, err)
	}
	return &observed.Problem{Reason: backupsv1alpha1.ReasonAuthorityPolicyMissing, Message: fmt.Sprintf(
		"spec.tls cannot be changed, because the API server does not check who asks for it. Nothing was changed. "+
			"Install ValidatingAdmissionPolicy and ValidatingAdmissionPolicyBinding %s of the chart etcd-controller", authorityPolicy)}, nil
}
