package workerjobs

import (
	"context"
	"errors"
	"math"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// evictionPercents are a kubelet's default thresholds: it evicts Pods when less than this share of a disk is free. The
// first applies normally, and the second if images have a disk of their own.
var evictionPercents = []int64{15, 10}

const (
	// evictionMargin covers what a node writes during one diskPoll.
	evictionMargin = 512 << 20
	// diskPoll is how often a worker checks the free space.
	diskPoll = 250 * time.Millisecond
	// maxFullNodes is how many nodes one launch tries.
	maxFullNodes = 16

	diskAdvice = "Free some, or give workers a volume with scratch.volume of the controller's chart"
)

var errDiskFull = errors.New("the node has run out of disk space to spare. " + diskAdvice)

// diskReader returns the size of a file system and its free space, in bytes.
type diskReader func() (capacity, free int64)

// diskOf returns the diskReader for the file system of a directory.
func diskOf(dir string) diskReader {
	return func() (capacity, free int64) {
		var stats syscall.Statfs_t
		if err := syscall.Statfs(dir, &stats); err != nil {
			// All space counts as free. The scratch folder runs into the same error, and reports it.
			return 0, math.MaxInt64
		}
		blockSize := int64(stats.Bsize) //nolint:unconvert // the type differs by platform
		return int64(stats.Blocks) * blockSize, int64(stats.Bavail) * blockSize
	}
}

// diskGuard ends a worker before it causes evictions. The scheduler counts requests and not files, so it may put a
// worker on a full node. The kubelet would then first evict the Pods without a request, such as etcd members.
type diskGuard struct {
	read diskReader
	// limit is the maximum size of the worker's files.
	limit int64
	// end ends the worker.
	end context.CancelCauseFunc
}

// start returns how many bytes the worker may write. It then watches the disk, and ends the worker when that space is
// used up, whether by the worker or by other Pods.
func (g diskGuard) start(ctx context.Context) (spare int64) {
	capacity, free := g.read()
	minFree := evictionThreshold(capacity, free) + evictionMargin
	if free <= minFree {
		return 0
	}

	go wait.UntilWithContext(ctx, func(context.Context) {
		if _, freeNow := g.read(); freeNow < minFree {
			g.end(errDiskFull)
		}
	}, diskPoll)
	return free - minFree
}

// SpareBytesOf returns a function that reports how much the controller can write to its scratch directory before Pods
// are evicted. It returns nil if the workers get volumes of their own, because the controller then has one too.
func SpareBytesOf(dir string, template corev1.PodTemplateSpec) func() int64 {
	if template.Spec.Volumes[0].Ephemeral != nil {
		return nil
	}
	return diskOf(dir).spareBytes
}

// spareBytes returns how much can be written to the disk before it comes close to the eviction threshold.
func (read diskReader) spareBytes() int64 {
	capacity, free := read()
	return max(free-evictionThreshold(capacity, free)-evictionMargin, 0)
}

// evictionThreshold estimates the free space below which the node's kubelet evicts Pods. If the disk is already below
// one of the default thresholds, the kubelet does not use that threshold, or it would not have admitted this Pod.
func evictionThreshold(capacity, free int64) int64 {
	for _, percent := range evictionPercents {
		if threshold := capacity / 100 * percent; free >= threshold {
			return threshold
		}
	}
	return 0
}

// taskFailed ends the worker if a task ran out of space, and the node's disk may be the cause. The controller then sees
// a lost worker and tries again, whereas the task's own error would be terminal.
func (g diskGuard) taskFailed(err error) {
	_, free := g.read()
	// With more free space than the worker's limit, the task can only have run into that limit.
	nodeMayBeTheCause := free < g.limit
	outOfSpace := fault.ReasonOf(err, "") == backupsv1alpha1.ReasonScratchTooSmall
	if outOfSpace && nodeMayBeTheCause {
		g.end(errDiskFull)
	}
}

// excludeNode keeps a Pod off a node. It uses a required affinity, because the spreading of workers over the nodes
// would outweigh a preferred affinity.
func excludeNode(spec *corev1.PodSpec, name string) {
	if spec.Affinity == nil {
		spec.Affinity = &corev1.Affinity{}
	}
	if spec.Affinity.NodeAffinity == nil {
		spec.Affinity.NodeAffinity = &corev1.NodeAffinity{}
	}
	affinity := spec.Affinity.NodeAffinity
	if affinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		// The loop below fills in this one empty term.
		affinity.RequiredDuringSchedulingIgnoredDuringExecution = &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{}},
		}
	}

	// The terms are alternatives, so each of them has to exclude the node.
	terms := affinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	for i := range terms {
		terms[i].MatchFields = append(terms[i].MatchFields, corev1.NodeSelectorRequirement{
			Key:      metav1.ObjectNameField,
			Operator: corev1.NodeSelectorOpNotIn,
			Values:   []string{name},
		})
	}
}
