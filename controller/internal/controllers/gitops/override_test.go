package gitops

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

const grownValues = "8Gi 3072 768Mi/512Mi"

// autoscaled returns a platform whose cluster has grownValues. It has no members, so nothing has to be rolled out.
func autoscaled(t *testing.T) (*fakePlatform, *autoscalingv1alpha1.EtcdAutoscaler) {
	e := newEtcd(0, map[string]string{autoscalingv1alpha1.AnnotationAutoscaling: "storage,compute"})
	e.Spec.Resources = corev1.ResourceRequirements{Limits: memory("512Mi"), Requests: memory("256Mi")}
	p := running(t, e)
	a := &autoscalingv1alpha1.EtcdAutoscaler{Namespace: e.Namespace, Name: "grow", Annotations: e.Annotations}
	a.Spec.EtcdRef.Name = e.Name
	a.Spec.Storage = &autoscalingv1alpha1.StorageSpec{}
	a.Spec.Compute = &autoscalingv1alpha1.ComputeSpec{}
	a.Status.Size = new(resource.MustParse("8Gi"))
	a.Status.Quota = new(resource.MustParse("3Gi"))
	a.Status.Memory = new(resource.MustParse("768Mi"))
	require.NoError(t, p.Create(t.Context(), a))
	require.Equal(t, gitopsv1alpha1.ReasonCurrent, p.settle().Reason)
	require.Equal(t, grownValues, p.values())
	return p, a
}

func (p *fakePlatform) values() string {
	s := p.cluster().Spec
	return fmt.Sprintf("%s %d %s/%s", &s.Storage.Size, rolloutdiff.Quota(s.Options)>>20,
		s.Resources.Limits.Memory(), s.Resources.Requests.Memory())
}

func TestTheAutoscalerWinsAndItsValuesStayUntilTheNextCommit(t *testing.T) {
	p, a := autoscaled(t)
	stored, err := os.ReadFile("testdata/overridden.json")
	require.NoError(t, err)
	require.JSONEq(t, string(stored), p.cluster().Annotations[gitopsv1alpha1.AnnotationOverridden], "the format is stored")

	ready := p.commit(func(e *gitopsv1alpha1.Etcd) {
		e.Spec.Storage.Size = resource.MustParse("20Gi")
		e.Spec.Resources.Limits = memory("300Mi")
		e.Spec.Resources.Limits[corev1.ResourceCPU] = resource.MustParse("2")
		e.Spec.Options = &etcdv1alpha2.EtcdOptions{SnapshotCount: new(int64(500))}
	})
	require.Contains(t, ready.Message, `spec.storage.size is 8Gi instead of the committed 20Gi: EtcdAutoscaler "grow" owns it`)
	require.Equal(t, grownValues, p.values())
	require.Equal(t, "2", p.cluster().Spec.Resources.Limits.Cpu().String(), "the fields beside them are still committed")
	require.EqualValues(t, 500, *p.cluster().Spec.Options.SnapshotCount)

	require.NoError(t, p.Delete(t.Context(), a))
	require.Contains(t, p.settle().Message, "stays until a commit changes that field")
	require.Equal(t, grownValues, p.values())
	p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Resources.Limits = memory("400Mi") })
	require.Equal(t, "8Gi 3072 400Mi/256Mi", p.values())
	ready = p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Storage.Size = resource.MustParse("5Gi") })
	require.Equal(t, gitopsv1alpha1.ReasonVolumeShrinks, ready.Reason)
}

func TestACommitCanTurnOneSectionOffAndChangeItsValue(t *testing.T) {
	p, _ := autoscaled(t)
	p.commit(func(e *gitopsv1alpha1.Etcd) {
		e.Annotations[autoscalingv1alpha1.AnnotationAutoscaling] = "storage"
		e.Spec.Storage.Size = resource.MustParse("20Gi")
		e.Spec.Resources.Limits = memory("300Mi")
	})
	require.Equal(t, "8Gi 3072 300Mi/256Mi", p.values())
}

func TestGrownValuesOutliveEitherRecordOfThem(t *testing.T) {
	p, a := autoscaled(t)
	require.NoError(t, p.Delete(t.Context(), a))
	restored := p.cluster()
	restored.Annotations = nil // as after a restore from the spec in a Backup
	require.NoError(t, p.Update(t.Context(), restored))
	require.Equal(t, gitopsv1alpha1.ReasonCurrent, p.settle().Reason)
	require.Equal(t, grownValues, p.values())

	e := &gitopsv1alpha1.Etcd{}
	require.NoError(t, p.Get(t.Context(), etcdKey, e))
	require.NoError(t, p.Delete(t.Context(), e))
	p.settle()
	require.NoError(t, p.Create(t.Context(), &gitopsv1alpha1.Etcd{ObjectMeta: newEtcd(0, nil).ObjectMeta, Spec: e.Spec}))
	require.Equal(t, gitopsv1alpha1.ReasonCurrent, p.settle().Reason)
	require.Equal(t, grownValues, p.values())
}
