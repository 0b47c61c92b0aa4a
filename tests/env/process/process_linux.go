package process

import "syscall"

// childAttributes give the child its own process group, and make the kernel kill it when the test process dies.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
