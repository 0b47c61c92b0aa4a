package rollout

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// finished adds a finished request with the label of an edit. Without an owner, it is one that a user created.
func (p *platform) finished(owner *etcdv1alpha2.EtcdCluster, name string, requestType opsv1alpha1.Type, phase opsv1alpha1.Phase) {
	p.now = p.now.Add(time.Hour)
	r := &opsv1alpha1.EtcdOpsRequest{}
	r.Namespace = "a"
	r.Name = name
	r.Labels = map[string]string{opsv1alpha1.LabelEdited: "a"}
	r.Spec.ClusterRef.Name = "a"
	r.Spec.Type = requestType
	if owner != nil {
		r.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))}
	}
	require.NoError(p, p.Create(p.Context(), r))
	p.end(*r, phase)
}

func TestOnlySupersededRequestsOfTheControllerLeaveTheHistory(t *testing.T) {
	for name, c := range map[string]struct {
		edit    func(*etcdv1alpha2.EtcdClusterSpec)
		deleted []string
	}{
		"all edits are rolled out": {edit: func(*etcdv1alpha2.EtcdClusterSpec) {}, deleted: []string{"resolved", "scaled-0", "scaled-1"}},
		"an edit is outstanding":   {edit: editAll},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlatform(t)
			cluster := p.cluster("a", opsv1alpha1.ChangesManual, c.edit)
			p.finished(nil, "of-a-user", opsv1alpha1.VerticalScaling, opsv1alpha1.Successful)
			p.finished(cluster, "unresolved", opsv1alpha1.RotateAuth, opsv1alpha1.Failed)
			p.finished(cluster, "resolved", opsv1alpha1.UpdateVersion, opsv1alpha1.Failed)
			p.finished(cluster, "last-of-its-type", opsv1alpha1.UpdateVersion, opsv1alpha1.Successful)
			p.finished(cluster, "stops-the-autoscaler", opsv1alpha1.VerticalScaling, opsv1alpha1.Failed)
			for i := range historyLimit + 2 {
				p.finished(cluster, fmt.Sprint("scaled-", i), opsv1alpha1.VerticalScaling, opsv1alpha1.Successful)
			}
			before := p.requests()
			p.reconcileCluster("a")
			left := map[string]bool{}
			for _, r := range p.requests() {
				left[r.Name] = true
			}
			var deleted []string
			for _, r := range before {
				if !left[r.Name] {
					deleted = append(deleted, r.Name)
				}
			}
			require.ElementsMatch(t, c.deleted, deleted)
		})
	}
}
