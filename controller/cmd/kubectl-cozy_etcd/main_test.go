package main

import (
	"os/signal"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAHangupEndsACommandInOrderUnlessItIsIgnored(t *testing.T) {
	// The tests may run under nohup themselves.
	if !signal.Ignored(syscall.SIGHUP) {
		require.Contains(t, endingSignals(), syscall.SIGHUP)
	}
	signal.Ignore(syscall.SIGHUP)
	require.NotContains(t, endingSignals(), syscall.SIGHUP)
}
