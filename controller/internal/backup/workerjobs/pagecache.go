package workerjobs

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// +kubebuilder:rbac:groups="",resources=resourcequotas;limitranges,verbs=list

// allowPageCache raises a worker's memory limit by the size of its snapshot. The limit includes the page cache, and a
// worker reads its file several times. The request stays, because the kernel can take that memory back.
func (l *Launcher) allowPageCache(ctx context.Context, container *corev1.Container, needs worker.Needs) {
	// The limit of a test restore is larger already.
	if needs.TestRestore || l.mayRestrictMemoryLimits(ctx) {
		return
	}
	limit := min(BaseMemory+roundUpToMiB(needs.SnapshotBytes), l.MaxMemory)
	setResource(&container.Resources.Limits, corev1.ResourceMemory, limit)
}

// mayRestrictMemoryLimits reports whether a higher limit could keep a worker from starting in the workers' namespace.
// It is also true if that is unknown.
func (l *Launcher) mayRestrictMemoryLimits(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	quotas := &corev1.ResourceQuotaList{}
	err := l.Reader.List(ctx, quotas, client.InNamespace(l.Namespace))
	if err != nil || slices.ContainsFunc(quotas.Items, countsMemoryLimits) {
		return true
	}

	ranges := &corev1.LimitRangeList{}
	err = l.Reader.List(ctx, ranges, client.InNamespace(l.Namespace))
	return err != nil || slices.ContainsFunc(ranges.Items, capsMemoryLimits)
}

func countsMemoryLimits(quota corev1.ResourceQuota) bool {
	_, counts := quota.Spec.Hard[corev1.ResourceLimitsMemory]
	return counts
}

func capsMemoryLimits(limitRange corev1.LimitRange) bool {
	return slices.ContainsFunc(limitRange.Spec.Limits, func(item corev1.LimitRangeItem) bool {
		_, hasMaximum := item.Max[corev1.ResourceMemory]
		_, hasRatio := item.MaxLimitRequestRatio[corev1.ResourceMemory]
		return hasMaximum || hasRatio
	})
}
