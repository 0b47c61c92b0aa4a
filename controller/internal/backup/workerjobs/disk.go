package workerjobs

import (
	"cmp"
	"context"
	"errors"
	"math"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
)

// The scheduler counts requests and not files, so it may put a worker on a full node. The kubelet would then first evict the Pods without
// a request, such as etcd members.
const (
	// evictionPercent is the free share of a node's disk below which a kubelet with default settings evicts Pods.
	evictionPercent = 15
	// evictionMargin covers what a node writes in one diskPoll.
	evictionMargin = 512 << 20
	diskPoll       = 250 * time.Millisecond
	// New workers avoid a full node for fullNodeLifetime.
	fullNodeLifetime = 10 * time.Minute
	maxFullNodes     = 32

	diskAdvice = "Free some, or give workers a volume with scratch.volume of the controller's chart"
)

var errDiskFull = errors.New("the node has run out of disk space to spare. " + diskAdvice)

// disk returns the size of a file system and its free space, in bytes.
type disk func() (capacity, free int64)

func diskOf(dir string) disk {
	return func() (capacity, free int64) {
		var s syscall.Statfs_t
		if syscall.Statfs(dir, &s) != nil {
			return 0, math.MaxInt64 // the scratch folder reports the error
		}
		block := int64(s.Bsize) //nolint:unconvert // the type differs by platform
		return int64(s.Blocks) * block, int64(s.Bavail) * block
	}
}

// guardDisk returns how much a worker may write to its node's disk. It calls end when that is used up, which others may do too.
func guardDisk(ctx context.Context, read disk, end context.CancelCauseFunc) (spare int64) {
	capacity, free := read()
	threshold := capacity / 100 * evictionPercent
	if free < threshold { // the kubelet has admitted this Pod, so it has another threshold
		return free
	}
	if spare = free - threshold - evictionMargin; spare <= 0 {
		return 0
	}
	go wait.UntilWithContext(ctx, func(context.Context) {
		if _, free := read(); free < threshold+evictionMargin {
			end(errDiskFull)
		}
	}, diskPoll)
	return spare
}

// avoidFullNodes sets only a preference, because space may have been freed.
func (l *Launcher) avoidFullNodes(spec *corev1.PodSpec) {
	term := corev1.PreferredSchedulingTerm{Weight: 100}
	for _, key := range l.fullNodes.Keys() {
		name, _ := key.(string)
		term.Preference.MatchFields = append(term.Preference.MatchFields, corev1.NodeSelectorRequirement{
			Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{name},
		})
	}
	if term.Preference.MatchFields == nil {
		return
	}
	spec.Affinity = cmp.Or(spec.Affinity, &corev1.Affinity{})
	spec.Affinity.NodeAffinity = cmp.Or(spec.Affinity.NodeAffinity, &corev1.NodeAffinity{})
	preferred := &spec.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution
	*preferred = append(*preferred, term)
}
