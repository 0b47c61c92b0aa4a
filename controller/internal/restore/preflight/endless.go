package preflight

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/pods"
)

// CheckEnds looks for members whose Pods would outlive the deletion, as those on a dead node do until a person has made sure of it. The recreation has to wait for
// them, and the others may well serve until then.
func (c *Checks) CheckEnds(ctx context.Context, namespace, cluster string, now time.Time) error {
	list := &corev1.PodList{}
	if err := c.Reader.List(ctx, list, client.InNamespace(namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster}); err != nil {
		return fmt.Errorf("list member Pods: %w", err)
	}
	for i := range list.Items {
		pod := &list.Items[i]
		if c := metav1.GetControllerOf(pod); c == nil || c.Kind != "EtcdMember" {
			continue
		}
		why, err := pods.StuckTerminating(ctx, c.Reader, pod, now)
		if err != nil {
			return err
		}
		if why != "" {
			return fault.Transientf(backupsv1alpha1.ReasonMemberPodStuck,
				"Pod %s would keep the cluster from being recreated, as %s. Bring the node back, or make sure that it is off and run "+
					"\"kubectl -n %s delete pod %s --force\"", pod.Name, why, namespace, pod.Name)
		}
	}
	return nil
}
