package preflight

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

const (
	skipDryRuns = "set spec.options.skipAdmissionChecks to true for one restore, " +
		"or annotate the EtcdCluster with " + opsv1alpha1.AnnotationSkipPodDryRun + "=true. " +
		"If the policy refuses everyone, the etcd or control plane then stays down"
	// A dry run comes from the controller, so its denial does not show whether the real write would be denied too.
	skipRemedy          = "If the policy admits this from Kubernetes or the operator, but not from the controller, " + skipDryRuns
	operatorWriteRemedy = "Add any required metadata to spec.additionalMetadata of the EtcdCluster " +
		"(chart values podLabels and podAnnotations), " +
		"or exempt objects labeled app.kubernetes.io/managed-by=etcd-operator from that policy. " + skipRemedy
	ownWriteRemedy = "Change the object, or exempt the controller's ServiceAccount from the policy that causes this"

	// writePolicy confines the controller's writes. Its denials name their own remedy.
	writePolicy = "etcd-controller-writes.cozy-etcd.io"

	fieldOwner = client.FieldOwner(backupsv1alpha1.RestoreFieldManager)
)

// plannedWrite describes a write that is tried in a dry run.
type plannedWrite struct {
	// subject completes the sentence "the API server would refuse".
	subject string
	// reason and remedy are those of a refusal.
	reason string
	remedy string
	// byOthers means that Kubernetes or the operator makes the real write.
	byOthers bool
}

// inconclusiveError is the denial of a dry run whose real write may be admitted, because another program makes it.
type inconclusiveError struct{ error }

func (e inconclusiveError) Unwrap() error { return e.error }

// IsInconclusive reports whether a refused operation may succeed without its dry runs.
func IsInconclusive(err error) bool { return errors.As(err, &inconclusiveError{}) }

// judge interprets the API server's response to a dry run. It returns a terminal error for a refusal, and a transient
// error if the cause may end without any change, as with a webhook that does not respond.
func (c *Checks) judge(write plannedWrite, response error) error {
	switch {
	// The API server checks names and quotas after everything else. The old objects still hold both, and
	// checkAdmission counts the quotas without them.
	case response == nil, apierrors.IsAlreadyExists(response), RefusedByQuota(response):
		return nil
	case LacksPermission(response):
		if c.Warn != nil {
			c.Warn(fmt.Sprintf("skipped the dry run of %s: %v. Upgrade the chart etcd-controller, or grant that permission",
				write.subject, response))
		}
		return nil
	case isTemporaryDenial(response):
		return fault.Transientf(write.reason, "the API server would refuse %s now: %w", write.subject, response)
	case cozystack.DeniedByPolicy(response, writePolicy):
		return fault.Terminalf(write.reason, "the API server would refuse %s: %w", write.subject, response)
	case isDenial(response):
		if write.byOthers {
			response = inconclusiveError{response}
		}
		return fault.Terminalf(write.reason,
			"the API server would refuse %s: %w. %s", write.subject, response, write.remedy)
	default:
		return fmt.Errorf("try %s in a dry run: %w", write.subject, response)
	}
}

// tryOperatorCreate creates an object of the operator in a dry run. It does so as the controller.
func (c *Checks) tryOperatorCreate(ctx context.Context, subject string, object client.Object) error {
	if c.Writer == nil {
		return nil
	}
	write := plannedWrite{
		subject:  subject,
		reason:   backupsv1alpha1.ReasonMembersNotAdmitted,
		remedy:   operatorWriteRemedy,
		byOthers: true,
	}
	return c.judge(write, c.Writer.Create(ctx, object, client.DryRunAll))
}

// tryClaim creates the claim of a new member in a dry run, unless the claim is nil.
func (c *Checks) tryClaim(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	if claim == nil {
		return nil
	}
	return c.tryOperatorCreate(ctx, "the PersistentVolumeClaim of a new member", claim.DeepCopy())
}

// tryPatch patches an object in a dry run. The response overwrites the object. An object that is gone needs no patch.
func (c *Checks) tryPatch(ctx context.Context, reason, kind string, object client.Object, patch client.Patch) error {
	if c.Writer == nil {
		return nil
	}
	write := plannedWrite{subject: "a change of " + actionlog.Object(kind, object), reason: reason, remedy: ownWriteRemedy}
	return c.judge(write, client.IgnoreNotFound(c.Writer.Patch(ctx, object, patch, client.DryRunAll, fieldOwner)))
}

// tryMergePatch is tryPatch for a merge patch. It returns the patched object, which has only its name if the API server
// has returned none.
func (c *Checks) tryMergePatch(
	ctx context.Context, reason string, object *unstructured.Unstructured, change map[string]any,
) (*unstructured.Unstructured, error) {
	raw, err := json.Marshal(change)
	if err != nil {
		return nil, err
	}
	patched := apis.Unstructured(object.GroupVersionKind())
	patched.SetNamespace(object.GetNamespace())
	patched.SetName(object.GetName())
	return patched, c.tryPatch(ctx, reason, object.GetKind(), patched, client.RawPatch(types.MergePatchType, raw))
}

// CheckHistory checks that a restore could add itself to the history in the EtcdCluster's annotation.
func (c *Checks) CheckHistory(ctx context.Context, cluster *unstructured.Unstructured) error {
	annotations := map[string]any{backupsv1alpha1.AnnotationRestored: "[]"}
	change := map[string]any{"metadata": map[string]any{"annotations": annotations}}
	_, err := c.tryMergePatch(ctx, backupsv1alpha1.ReasonRecreateRefused, cluster, change)
	return err
}

// CheckCreation checks that the controller could create one of the objects with which it recreates a cluster.
func (c *Checks) CheckCreation(ctx context.Context, subject string, object client.Object) error {
	if c.Writer == nil {
		return nil
	}
	write := plannedWrite{
		subject: subject,
		reason:  backupsv1alpha1.ReasonRecreateRefused,
		remedy:  "Exempt the controller's ServiceAccount from that policy",
	}
	return c.judge(write, c.Writer.Create(ctx, object, client.DryRunAll))
}

// CheckSafetySnapshot checks that the controller could create the objects of a safety snapshot. A restore needs no such
// dry run, because it creates them before it stops anything.
func (c *Checks) CheckSafetySnapshot(ctx context.Context, snapshot, backup client.Object) error {
	if c.Writer == nil {
		return nil
	}
	try := func(kind string, object client.Object) error {
		write := plannedWrite{
			subject: "the " + kind + " of the safety snapshot",
			reason:  backupsv1alpha1.ReasonSafetySnapshotFailed,
			remedy:  "Exempt the controller's ServiceAccount from that policy, or restore with safetySnapshot: false",
		}
		return c.judge(write, c.Writer.Create(ctx, object, client.DryRunAll))
	}
	if err := try("EtcdSnapshot", snapshot); err != nil {
		return err
	}
	return try("Backup", backup)
}
