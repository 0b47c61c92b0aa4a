//go:build !linux

package artifact

import "syscall"

// ChildAttributes is empty, because only Linux can kill a child when this process dies.
func ChildAttributes() *syscall.SysProcAttr { return nil }
