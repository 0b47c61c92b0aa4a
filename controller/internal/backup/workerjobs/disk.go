package workerjobs

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// evictionPercents are the free shares of a disk below which a kubelet evicts Pods: by default the first, or the second if images have
// a disk of their own. A kubelet that has admitted a Pod below one of them does not apply it.
var evictionPercents = []int64{15, 10}

const (
	// evictionMargin covers what a node writes in one diskPoll.
	evictionMargin = 512 << 20
	diskPoll       = 250 * time.Millisecond
	// maxFullNodes is how many nodes one launch tries.
	maxFullNodes = 16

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

// diskGuard ends a worker before it causes evictions. The scheduler counts requests and not files, so it may put workers on a full node.
// The kubelet would then first evict the Pods without a request, such as etcd members.
type diskGuard struct {
	read  disk
	limit int64 // of the worker's files
	end   context.CancelCauseFunc
}

// start returns how much the worker may write. It ends the worker when that is used up, which others may do too.
func (g diskGuard) start(ctx context.Context) (spare int64) {
	capacity, free := g.read()
	floor := int64(evictionMargin)
	if i := slices.IndexFunc(evictionPercents, func(percent int64) bool { return free >= capacity/100*percent }); i >= 0 {
		floor += capacity / 100 * evictionPercents[i]
	}
	if free <= floor {
		return 0
	}
	go wait.UntilWithContext(ctx, func(context.Context) {
		if _, free := g.read(); free < floor {
			g.end(errDiskFull)
		}
	}, diskPoll)
	return free - floor
}

// taskFailed keeps a lack of space from being final if the node may be the cause.
func (g diskGuard) taskFailed(err error) {
	if _, free := g.read(); free < g.limit && fault.ReasonOf(err, "") == backupsv1alpha1.ReasonScratchTooSmall {
		g.end(errDiskFull)
	}
}

// excludeNode adds a requirement, because the spreading of workers would outweigh a preference.
func excludeNode(spec *corev1.PodSpec, name string) {
	spec.Affinity = cmp.Or(spec.Affinity, &corev1.Affinity{})
	spec.Affinity.NodeAffinity = cmp.Or(spec.Affinity.NodeAffinity, &corev1.NodeAffinity{})
	required := &spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	*required = cmp.Or(*required, &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{}}})
	terms := (*required).NodeSelectorTerms
	for i := range terms {
		terms[i].MatchFields = append(terms[i].MatchFields, corev1.NodeSelectorRequirement{
			Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{name},
		})
	}
}
