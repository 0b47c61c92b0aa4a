// Package poll repeats a check that returns an error. Other conditions use testify's Eventually.
package poll

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// PermanentError is an error that waiting cannot resolve.
type PermanentError struct{ Err error }

func (e PermanentError) Error() string { return e.Err.Error() }
func (e PermanentError) Unwrap() error { return e.Err }

// Within repeats a check until it succeeds, returns a PermanentError, or the timeout is reached. The result has the
// check's last error. The check runs in the caller's goroutine, so it may fail a test itself.
func Within(ctx context.Context, check func() error, timeout, interval time.Duration) error {
	var last error
	err := wait.PollUntilContextTimeout(ctx, interval, timeout, true, func(context.Context) (bool, error) {
		last = check()
		return last == nil || errors.As(last, &PermanentError{}), nil
	})
	if err != nil {
		return fmt.Errorf("%w (timeout %s): %w", err, timeout, last)
	}
	return last
}

// Until is like Within, but fails the test. It also works in a cleanup function.
func Until(t testing.TB, check func() error, timeout, interval time.Duration) {
	t.Helper()
	if err := Within(context.Background(), check, timeout, interval); err != nil {
		t.Fatal(err)
	}
}
