package artifact

import "syscall"

// ChildAttributes has the kernel kill a child when this process dies.
func ChildAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
