package contract

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func defragWaitsForMembers(ctx context.Context, l *fixture) error {
	c, m, err := l.crashOnlyMember(ctx)
	if err != nil {
		return err
	}
	if err := l.waitQuorumLost(ctx, c); err != nil {
		return err
	}
	defrag := &unstructured.Unstructured{Object: map[string]any{
		"metadata": map[string]any{"namespace": l.ns, "name": "weekly"},
		"spec":     map[string]any{"clusterRef": map[string]any{"name": clusterName}, "rule": map[string]any{"all": true}},
	}}
	defrag.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag"))
	if err := l.Client.Create(ctx, defrag); err != nil {
		return err
	}
	if err := l.waitDefrag(ctx, defrag, "Pending", "ClusterNotHealthy"); err != nil {
		return err
	}

	// A run on small members is too short to fail one of them meanwhile, so this one is marked as started.
	const status = `{"status":{"phase":"Running","startedAt":%q,"conditions":null}}`
	started := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, status, time.Now().UTC().Format(time.RFC3339)))
	if err := l.Client.Status().Patch(ctx, defrag, started); err != nil {
		return err
	}
	if err := l.waitDefrag(ctx, defrag, "Running", "ClusterNotHealthy"); err != nil {
		return err
	}
	if err := l.repair(ctx, c, m); err != nil {
		return err
	}
	return l.waitDefrag(ctx, defrag, "Complete", "Complete")
}

// waitDefrag waits for a phase, and for a reason of the only condition, DefragChecked.
func (l *fixture) waitDefrag(ctx context.Context, defrag *unstructured.Unstructured, phase, reason string) error {
	return l.until(ctx, "an EtcdDefrag that is "+phase, func() error {
		if err := l.Client.Get(ctx, client.ObjectKeyFromObject(defrag), defrag); err != nil {
			return err
		}
		got, _, _ := unstructured.NestedString(defrag.Object, "status", "phase")
		conditions, _, _ := unstructured.NestedSlice(defrag.Object, "status", "conditions")
		if got == phase && len(conditions) == 1 {
			if c, _ := conditions[0].(map[string]any); c["type"] == "DefragChecked" && c["reason"] == reason {
				return nil
			}
		}
		return fmt.Errorf("its status is %v", defrag.Object["status"])
	})
}
