//go:build linux

// Command batch runs a command, and all that it starts, with Linux's batch scheduling and long time slices. The tests' servers wake each
// other for every request. By default each wake-up can preempt another server, which then has to fill the CPU's caches again.
//
// usage: batch COMMAND [ARGUMENT...]
package main

import (
	"log"
	"os"
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// slice is far below etcd's election timeout of one second. Kernels before 6.12 ignore it.
	slice = 20 * time.Millisecond
	// timerSlack merges the timers of the Go runtimes, which each wake up every 20 µs while they are busy.
	timerSlack = 500 * time.Microsecond
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 {
		log.Fatal("usage: batch COMMAND [ARGUMENT...]")
	}
	path, err := exec.LookPath(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	runtime.LockOSThread() // the settings belong to a thread
	// They only save time, so it is no error if a sandbox refuses them.
	if attributes, err := unix.SchedGetAttr(0, 0); err == nil {
		attributes.Policy, attributes.Runtime = unix.SCHED_BATCH, uint64(slice)
		_ = unix.SchedSetAttr(0, attributes, 0)
	}
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0)
	log.Fatal(unix.Exec(path, os.Args[1:], os.Environ()))
}
