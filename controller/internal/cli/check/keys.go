package check

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// checkControlPlaneKeys warns of Backups that lack the CA and service-account keys of their control planes. A restore
// does not need these keys, but the recovery from the loss of the management cluster does.
func (c *checker) checkControlPlaneKeys(_ context.Context, r *result) error {
	etcds, err := c.etcds()
	if err != nil {
		return err
	}

	checked := 0
	for _, e := range etcds {
		backup, sealed := e.KeysSealed()
		if backup == nil {
			continue
		}
		checked++
		// A mirror stores the keys with its copies, for recipients of its own.
		leftToMirror := sealed.Reason == backupsv1alpha1.ReasonNoRecipients && e.Mirror != nil
		if sealed.Status != metav1.ConditionTrue && !leftToMirror {
			r.warnf("%s/%s: Backup %s lacks keys of its control planes (%s). If this cluster is lost, "+
				"their nodes and kubeconfigs stop working. See %s",
				e.Namespace, e.Name, backup.Name, sealed.Message, manual.PrepareBucket)
		}
	}
	if checked == 0 {
		return errUnused
	}
	r.Summary = "the control planes' keys are stored with the Backups or the copies of " + text.Count(checked, "etcd")
	return nil
}
