package process

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A full disk without root or mounts: a seccomp filter (Linux 5.5 or later) makes the kernel ask this process before
// the child runs one of the system calls by which etcd enlarges its database and its log. Plain write calls, which
// append to small files, are not limited.

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id         uint64
	pid, flags uint32
	call       int32
	arch       uint32
	address    uint64
	args       [6]uint64
}

// response is the kernel's struct seccomp_notif_resp.
type response struct {
	id    uint64
	value int64
	errno int32
	flags uint32
}

// limitSpace installs the filter on the calling thread, whose children inherit it, and answers for it until done is
// closed. The thread must be locked and never be used for anything else.
func limitSpace(free func() int64, done <-chan struct{}) error {
	const jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: jumpIfEqual, K: unix.SYS_PWRITE64, Jt: 3},
		{Code: jumpIfEqual, K: unix.SYS_FTRUNCATE, Jt: 2},
		{Code: jumpIfEqual, K: unix.SYS_FALLOCATE, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("limit the disk space: %w", err)
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return fmt.Errorf("limit the disk space with a seccomp listener: %w", errno)
	}
	go answer(listener, free, done)
	return nil
}

func answer(listener uintptr, free func() int64, done <-chan struct{}) {
	defer func() { _ = unix.Close(int(listener)) }()
	for {
		select {
		case <-done:
			return
		default:
		}
		waiting := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(waiting, 100); err != nil && !errors.Is(err, unix.EINTR) {
			return
		}
		if waiting[0].Revents&unix.POLLIN == 0 {
			continue
		}
		// Both ioctls fail if a signal has interrupted the child's call, which it then repeats.
		var n notification
		_, _, errno := unix.Syscall(
			unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
		if errno != 0 {
			continue
		}
		r := response{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		if growth := n.growth(); growth > 0 && growth > free() {
			r = response{id: n.id, errno: -int32(unix.ENOSPC)}
		}
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r)))
	}
}

// growth is the number of bytes by which the call would enlarge its file.
func (n *notification) growth() int64 {
	file, err := os.Stat(fmt.Sprintf("/proc/%d/fd/%d", n.pid, n.args[0]))
	if err != nil {
		return 0
	}
	end := n.args[2] + n.args[3] // offset and length, in either order
	if n.call == unix.SYS_FTRUNCATE {
		end = n.args[1]
	}
	return int64(end) - file.Size()
}
