//go:build !linux

package process

import (
	"errors"
	"syscall"
)

func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func limitSpace(func() int64, <-chan struct{}) error {
	return errors.New("limiting the disk space needs Linux")
}
