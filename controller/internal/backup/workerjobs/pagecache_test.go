package workerjobs

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

func TestAWorkerMayCacheItsSnapshot(t *testing.T) {
	f := newFixture(t, "")
	container := f.begin(t).job.Spec.Template.Spec.Containers[0]
	require.Equal(t, "612Mi", container.Resources.Limits.Memory().String())
	require.Equal(t, "128Mi", container.Resources.Requests.Memory().String())
	require.Contains(t, container.Env, corev1.EnvVar{Name: "GOMEMLIMIT", Value: "352321536"})
}

func TestThePageCacheRespectsOtherLimits(t *testing.T) {
	f := newFixture(t, "")
	limitOf := func(needs worker.Needs) string {
		container := &f.newJob(needs).Spec.Template.Spec.Containers[0]
		f.allowPageCache(t.Context(), container, needs)
		return container.Resources.Limits.Memory().String()
	}
	require.Equal(t, "4Gi", limitOf(worker.Needs{SnapshotBytes: 8 << 30}), "workers.maxMemory")
	require.Equal(t, "768Mi", limitOf(worker.Needs{SnapshotBytes: 64 << 20, TestRestore: true}))

	meta := metav1.ObjectMeta{Namespace: f.Namespace, Name: "limits"}
	quota := func(name corev1.ResourceName) client.Object {
		hard := corev1.ResourceList{name: resource.MustParse("8Gi")}
		return &corev1.ResourceQuota{ObjectMeta: meta, Spec: corev1.ResourceQuotaSpec{Hard: hard}}
	}
	limitRange := func(item corev1.LimitRangeItem) client.Object {
		item.Type = corev1.LimitTypeContainer
		return &corev1.LimitRange{ObjectMeta: meta, Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{item}}}
	}
	memory := func(quantity string) corev1.ResourceList {
		return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(quantity)}
	}
	for name, c := range map[string]struct {
		object client.Object
		want   string
	}{
		"a quota on limits":   {quota(corev1.ResourceLimitsMemory), "512Mi"},
		"a quota on requests": {quota(corev1.ResourceRequestsMemory), "612Mi"},
		"a maximum":           {limitRange(corev1.LimitRangeItem{Max: memory("8Gi")}), "512Mi"},
		"a ratio":             {limitRange(corev1.LimitRangeItem{MaxLimitRequestRatio: memory("4")}), "512Mi"},
		"a default":           {limitRange(corev1.LimitRangeItem{Default: memory("1Gi")}), "612Mi"},
	} {
		require.NoError(t, f.admin.Create(t.Context(), c.object))
		require.Equal(t, c.want, limitOf(needs), name)
		require.NoError(t, f.admin.Delete(t.Context(), c.object))
	}

	f.Reader = interceptor.NewClient(f.controller, interceptor.Funcs{
		List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error {
			return errors.New("no answer")
		},
	})
	require.Equal(t, "512Mi", limitOf(needs), "the limits are unknown")
}
