package recovery

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
)

// optOutForRehearsal keeps the controller from giving a rehearsal's etcd a default Plan, which would write to the source.
func (s *session) optOutForRehearsal(ctx context.Context, t *execution.Etcd) error {
	if !s.Rehearse {
		return nil
	}
	value := fmt.Sprintf("%q", backupsv1alpha1.UnprotectedForRehearsal)
	return s.annotateOptOut(ctx, t.Name.Namespace, value, func(namespace *corev1.Namespace) bool {
		return !backupsv1alpha1.AllowsUnprotected(namespace)
	})
}

// endOptOutOfRehearsal removes that opt-out from each namespace whose etcds this run has all recovered.
func (s *session) endOptOutOfRehearsal(ctx context.Context, etcds []*execution.Etcd) {
	if s.Rehearse || ctx.Err() != nil {
		return
	}
	isOfRehearsal := func(namespace *corev1.Namespace) bool {
		return namespace.Annotations[backupsv1alpha1.AnnotationAllowUnprotected] == backupsv1alpha1.UnprotectedForRehearsal
	}
	for _, t := range etcds {
		failedBeside := func(other *execution.Etcd) bool {
			return other.Name.Namespace == t.Name.Namespace && !other.Recoverable()
		}
		if !slices.ContainsFunc(etcds, failedBeside) {
			t.Err = s.annotateOptOut(ctx, t.Name.Namespace, "null", isOfRehearsal)
		}
	}
}

// annotateOptOut sets the opt-out of a namespace to a JSON value, if the namespace needs that.
func (s *session) annotateOptOut(ctx context.Context, name, value string, needsIt func(*corev1.Namespace) bool) error {
	namespace := &corev1.Namespace{}
	if exists, err := s.GetIfExists(ctx, client.ObjectKey{Name: name}, namespace); !exists || !needsIt(namespace) {
		return err
	}
	const annotation = backupsv1alpha1.AnnotationAllowUnprotected
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, annotation, value)
	if err := s.client.Patch(ctx, namespace, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return fmt.Errorf("change annotation %s of Namespace %s: %w", annotation, name, err)
	}
	return nil
}
