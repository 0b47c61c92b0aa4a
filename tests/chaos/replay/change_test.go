package replay

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// request is a drama with an EtcdOpsRequest, which may follow an edit of the release.
func request(name string, values, edit map[string]any, spec opsv1alpha1.EtcdOpsRequestSpec) drama {
	values["changes"] = "Off" // nothing is proposed meanwhile
	return drama{
		name: name, values: values,
		prepare: func(ctx context.Context, s *scenario) {
			if edit == nil {
				return
			}
			before, err := s.tenant.Cluster(ctx)
			require.NoError(s.t, err)
			edited := maps.Clone(values)
			maps.Copy(edited, edit)
			require.NoError(s.t, s.tenant.SetValues(ctx, edited))
			require.Eventually(s.t, func() bool {
				cluster, err := s.tenant.Cluster(ctx)
				return err == nil && cluster.Generation > before.Generation
			}, time.Minute, 100*time.Millisecond)
		},
		create: func(ctx context.Context, s *scenario) error {
			r := &opsv1alpha1.EtcdOpsRequest{ObjectMeta: metav1.ObjectMeta{Namespace: s.tenant.Namespace, Name: "c"}, Spec: spec}
			r.Spec.ClusterRef.Name, r.Spec.Confirm = harness.ReleaseName, s.word
			if spec.Type == opsv1alpha1.ReplaceMember {
				list := &etcdv1alpha2.EtcdMemberList{}
				if err := s.tenant.Client.List(ctx, list, client.InNamespace(s.tenant.Namespace)); err != nil {
					return err
				}
				// The same one in each run: names are random, and each member's spec tells how many came before it.
				seed := slices.IndexFunc(list.Items, func(m etcdv1alpha2.EtcdMember) bool { return m.Spec.Bootstrap })
				require.NotEqual(s.t, -1, seed)
				r.Spec.Member = list.Items[seed].Name
			}
			return s.tenant.Client.Create(ctx, r)
		},
		await: func(ctx context.Context, s *scenario) error {
			r := &opsv1alpha1.EtcdOpsRequest{}
			err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
				err := s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "c"}, r)
				return r.Status.Phase.Terminal(), err
			})
			if err == nil && r.Status.Phase != opsv1alpha1.Successful {
				err = fmt.Errorf("%+v", r.Status)
			}
			return err
		},
	}
}

// grows is a StorageClass that allows larger volumes.
const grows = "crash-grows"

func onGrowingVolumes() map[string]any {
	values := harness.Quick(1)
	values["storageClass"], values["size"] = grows, "4Gi"
	return values
}

var (
	change  = request("change", harness.Quick(1), map[string]any{"resources": map[string]any{"memory": "600Mi"}}, opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.VerticalScaling, AllowDowntime: true})
	grow    = request("grow", onGrowingVolumes(), map[string]any{"size": "6Gi"}, opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.VolumeExpansion})
	more    = request("more", harness.Quick(1), nil, opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.HorizontalScaling, HorizontalScaling: &opsv1alpha1.HorizontalScalingSpec{Replicas: 3}})
	another = request("another", harness.Quick(3), nil, opsv1alpha1.EtcdOpsRequestSpec{Type: opsv1alpha1.ReplaceMember})
)

// A change that is disturbed at any write ends like one that is not: the member has its new memory, and nothing is left on it.
func TestChangeDisturbedAtEachWrite(t *testing.T) { replay(t, change, 2) }

// So does a volume that grows.
func TestGrowthDisturbedAtEachWrite(t *testing.T) {
	require.NoError(t, platform.Client.Create(t.Context(), &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: grows}, Provisioner: "cozy-etcd.test/loopback", AllowVolumeExpansion: ptr.To(true),
	}))
	replay(t, grow, 1)
}

// So does one member that becomes three.
func TestScalingDisturbedAtEachWrite(t *testing.T) {
	if !everyWrite() {
		t.Skip("three members for each run take long: make crash-replay has them")
	}
	replay(t, more, 1)
}

// And a member that is made anew: one goes, and one comes.
func TestReplacementDisturbedAtEachWrite(t *testing.T) {
	if !everyWrite() {
		t.Skip("three members for each run take long: make crash-replay has them")
	}
	replay(t, another, 1)
}
