package preflight

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// removalDryRuns says which of the two writes that remove an object are tried. The controller lacks the RBAC permission
// for the others, except for the deletion of an EtcdMember. Newer charts of the operator have a policy that refuses
// that to the controller, but not to the garbage collector.
var removalDryRuns = map[string]struct{ delete, update bool }{
	"EtcdMember":            {update: true},
	"Pod":                   {delete: true},
	"PersistentVolumeClaim": {update: true},
}

// checkRemoval checks the objects that the restore waits for after it has deleted the cluster. The garbage collector
// must be able to delete each, and the owners of its finalizers must be able to update it.
func (r Recreation) checkRemoval(ctx context.Context, c *Checks) error {
	if r.skipsDryRuns() {
		return nil
	}
	objects, err := cozystack.Leftovers(ctx, c.Reader, client.ObjectKeyFromObject(r.Cluster))
	if err != nil {
		return err
	}
	for _, object := range objects {
		if err := c.tryRemoval(ctx, object); err != nil {
			return err
		}
	}
	return nil
}

func (c *Checks) tryRemoval(ctx context.Context, object *metav1.PartialObjectMetadata) error {
	tries := removalDryRuns[object.Kind]
	name := object.Kind + " " + object.Name

	if tries.delete && object.DeletionTimestamp == nil {
		response := c.Writer.Delete(ctx, object.DeepCopy(), client.DryRunAll)
		if err := c.judgeRemoval("the deletion of "+name, object, response); err != nil {
			return err
		}
	}
	if tries.update && len(object.Finalizers) > 0 {
		// The controller may not remove those finalizers, even in a dry run. Admission also judges an empty patch.
		response := c.Writer.Patch(ctx, object.DeepCopy(), client.RawPatch(types.MergePatchType, []byte("{}")),
			client.DryRunAll, fieldOwner)
		if claimOutsideLimitRange(response) {
			// Kubernetes exempts a claim that is being deleted.
			return nil
		}
		return c.judgeRemoval("the update that removes the finalizers of "+name, object, response)
	}
	return nil
}

// judgeRemoval ignores the chart's policies, because they apply only to the controller, which does not make this write.
func (c *Checks) judgeRemoval(subject string, object *metav1.PartialObjectMetadata, response error) error {
	if cozystack.DeniedByPolicy(response, writePolicy) || cozystack.DeniedByPolicy(response, ownPolicy) {
		return nil
	}
	remedy := fmt.Sprintf("Give this existing object what the policy requires "+
		"(kubectl -n %s label %s %s KEY=VALUE), or exempt it from that policy. "+
		"If the policy admits this from Kubernetes and the operator, or for objects that are being deleted, %s",
		object.Namespace, strings.ToLower(object.Kind), object.Name, skipDryRuns)
	write := plannedWrite{subject: subject, reason: backupsv1alpha1.ReasonRecreateRefused, remedy: remedy, byOthers: true}
	return c.judge(write, client.IgnoreNotFound(response))
}
