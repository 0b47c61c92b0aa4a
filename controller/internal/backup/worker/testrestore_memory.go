package worker

import (
	"context"
	"fmt"
	"hash/maphash"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	// emptyEtcdMemory is the memory of an empty etcd.
	emptyEtcdMemory = 48 << 20
	// perKey is the size of a key's entry in etcd's index without its name, and perRevision what each revision adds.
	perKey      = 256
	perRevision = 32
	// nameCopies is how often etcd holds a key's name while it builds the index: in the index, and in the cache in front of it.
	nameCopies = 2
	// sampleEvery is how often the memory of the running etcd is measured.
	sampleEvery = 10 * time.Millisecond
)

// checkMemory refuses a snapshot whose index would not fit. etcd also indexes deleted keys until they are compacted.
func (d TestRestore) checkMemory(ctx context.Context, file artifact.File) error {
	if d.Memory == 0 {
		return nil
	}
	need, seed, known := int64(emptyEtcdMemory), maphash.MakeSeed(), map[uint64]struct{}{}
	err := database.Revisions(ctx, file.Path, file.Sums.DatabaseSize(), func(r database.Revision) error {
		need += perRevision
		hash := maphash.Bytes(seed, r.Key)
		if _, indexed := known[hash]; !indexed {
			known[hash] = struct{}{}
			need += perKey + nameCopies*int64(len(r.Key))
		}
		if need > d.Memory { // stopping here also bounds the size of the map
			return tooLittleMemory("was skipped: the index of the snapshot's keys needs", d.Memory)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("estimate the memory of etcd: %w", err)
	}
	return nil
}

func tooLittleMemory(outcome string, limit int64) error {
	return fault.Terminalf(backupsv1alpha1.ReasonMemoryTooSmall, "the test restore %s more than the %d MiB of memory that it may use. "+
		"The Backup is not affected. Raise the memory limit of workers in the controller's chart, or without them its resources.limits.memory", outcome, limit>>20)
}

// memoryLimit stops an etcd that needs more than was estimated. It shares the controller's container, and with cgroup v2 the kernel
// kills all processes of a container that runs out of memory.
type memoryLimit struct {
	bytes    int64 // 0 means no limit
	exceeded context.CancelCauseFunc
}

// enforce watches a process until the context ends.
func (l memoryLimit) enforce(ctx context.Context, pid int) {
	if l.bytes <= 0 {
		return
	}
	_ = wait.PollUntilContextCancel(ctx, sampleEvery, false, func(context.Context) (bool, error) {
		exceeded := anonymousMemory(pid) > l.bytes
		if exceeded {
			l.exceeded(tooLittleMemory("was stopped: its etcd used", l.bytes))
		}
		return exceeded, nil
	})
}

// anonymousMemory returns the resident memory of a process without mapped files, which the kernel can reclaim. It is 0 if unknown.
func anonymousMemory(pid int) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}
	var size, resident, shared int64
	if _, err := fmt.Sscan(string(text), &size, &resident, &shared); err != nil {
		return 0
	}
	return (resident - shared) * int64(os.Getpagesize())
}
