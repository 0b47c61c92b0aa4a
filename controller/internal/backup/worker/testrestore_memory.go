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

// These constants estimate the memory that etcd needs for a snapshot.
const (
	// emptyEtcdBytes is the memory of an empty etcd.
	emptyEtcdBytes = 48 << 20
	// indexBytesPerKey is the size of a key's entry in etcd's index, without the key's name.
	indexBytesPerKey = 256
	// indexBytesPerRevision is what each revision adds to the index.
	indexBytesPerRevision = 32
	// keyNameCopies is how often etcd holds a key's name while it builds the index: once in the index, and once in the
	// cache in front of the index.
	keyNameCopies = 2
)

// memorySampleInterval is how often the memory of the running etcd is measured.
const memorySampleInterval = 10 * time.Millisecond

// checkMemory refuses a snapshot whose index would not fit into the memory limit. It looks at all revisions, because
// etcd also indexes deleted keys until they are compacted.
func (t TestRestore) checkMemory(ctx context.Context, file artifact.File) error {
	if t.Memory == 0 {
		return nil
	}

	need := int64(emptyEtcdBytes)
	seed := maphash.MakeSeed()
	indexedKeys := map[uint64]struct{}{} // by the hash of the key
	addRevision := func(revision database.Revision) error {
		need += indexBytesPerRevision
		hash := maphash.Bytes(seed, revision.Key)
		if _, indexed := indexedKeys[hash]; !indexed {
			indexedKeys[hash] = struct{}{}
			need += indexBytesPerKey + keyNameCopies*int64(len(revision.Key))
		}

		// Stopping at the limit also bounds the size of the map.
		if need > t.Memory {
			return tooLittleMemory("was skipped: the index of the snapshot's keys needs", t.Memory)
		}
		return nil
	}

	if err := database.Revisions(ctx, file.Path, file.Sums.DatabaseSize(), addRevision); err != nil {
		return fmt.Errorf("estimate the memory of etcd: %w", err)
	}
	return nil
}

func tooLittleMemory(outcome string, limit int64) error {
	return fault.Terminalf(backupsv1alpha1.ReasonMemoryTooSmall,
		"the test restore %s more than the %d MiB of memory that it may use. The Backup is not affected. "+
			"Raise the memory limit of workers in the controller's chart, or without them its resources.limits.memory",
		outcome, limit>>20)
}

// memoryLimit stops an etcd that needs more memory than was estimated. That etcd may share the controller's container,
// and with cgroup v2 the kernel kills all processes of a container that runs out of memory.
type memoryLimit struct {
	bytes      int64 // 0 means no limit
	onExceeded context.CancelCauseFunc
}

// enforce watches the memory of a process until the process exceeds the limit or the context ends.
func (l memoryLimit) enforce(ctx context.Context, pid int) {
	if l.bytes <= 0 {
		return
	}
	const sampleAtOnce = false
	_ = wait.PollUntilContextCancel(ctx, memorySampleInterval, sampleAtOnce, func(context.Context) (bool, error) {
		exceeded := anonymousMemory(pid) > l.bytes
		if exceeded {
			l.onExceeded(tooLittleMemory("was stopped: its etcd used", l.bytes))
		}
		return exceeded, nil
	})
}

// anonymousMemory returns the resident memory of a process in bytes, or 0 if that is unknown. It leaves out mapped
// files, which the kernel can reclaim.
func anonymousMemory(pid int) int64 {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}
	var totalPages, residentPages, sharedPages int64
	if _, err := fmt.Sscan(string(statm), &totalPages, &residentPages, &sharedPages); err != nil {
		return 0
	}
	return (residentPages - sharedPages) * int64(os.Getpagesize())
}
