package retention

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=patch

// maxFingerprints keeps the annotation well below the 256 KiB that the API server allows for all annotations.
const maxFingerprints = 3000

// announcedExceptions are the exceptions with which a Plan's policy was announced.
type announcedExceptions struct {
	// digest is empty if there were none.
	digest string
	// fingerprints is empty if they are unknown.
	fingerprints []string
}

// announcedExceptionsOf reads the digest from the Plan's status, and the fingerprints from the line of the annotation
// that has this digest. So an annotation that is outdated or was edited counts as missing.
func announcedExceptionsOf(plan *backupsv1alpha1.Plan) announcedExceptions {
	condition := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionRetentionExceptions)
	for line := range strings.Lines(plan.Annotations[backupsv1alpha1.AnnotationRetentionExceptions]) {
		if fingerprints := strings.Fields(line); retentionpolicy.Digest(fingerprints) == condition.Reason {
			return announcedExceptions{digest: condition.Reason, fingerprints: fingerprints}
		}
	}
	return announcedExceptions{digest: condition.Reason}
}

// annotationWith returns the annotation for the current exceptions. The annotation is written before the status, so it
// keeps the announced exceptions in a line of their own until the status has the new digest.
func (a announcedExceptions) annotationWith(current []string) string {
	var lines []string
	if len(a.fingerprints) > 0 && a.digest != retentionpolicy.Digest(current) {
		lines = append(lines, strings.Join(a.fingerprints, " "))
	}
	if len(current) > 0 && len(current) <= maxFingerprints {
		lines = append(lines, strings.Join(current, " "))
	}
	return strings.Join(lines, "\n")
}

// saveFingerprints sets or removes the Plan's annotation.
func (rc *reconcileContext) saveFingerprints(ctx context.Context) error {
	const name = backupsv1alpha1.AnnotationRetentionExceptions
	plan := rc.plan.DeepCopy()
	if rc.fingerprints == "" {
		delete(plan.Annotations, name)
	} else {
		metav1.SetMetaDataAnnotation(&plan.ObjectMeta, name, rc.fingerprints)
	}
	patch := client.MergeFromWithOptions(rc.plan, client.MergeFromWithOptimisticLock{})
	if err := rc.Patch(ctx, plan, patch); err != nil {
		return fmt.Errorf("write annotation %s of Plan %q: %w", name, plan.Name, err)
	}
	return nil
}
