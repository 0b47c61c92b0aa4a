// Package poll repeats a check that returns an error. Other conditions use testify's Eventually.
package poll

import (
	"testing"
	"time"
)

// Until repeats a check until it succeeds, and fails the test with its last error after the timeout. The check runs in
// the caller's goroutine, so it may fail the test itself. Until also works in a cleanup function.
func Until(t testing.TB, check func() error, timeout, interval time.Duration) {
	t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(interval) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %s: %v", timeout, err)
		}
	}
}
