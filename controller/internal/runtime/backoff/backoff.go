// Package backoff paces the retries that no work queue schedules.
package backoff

import (
	"context"
	"time"
)

// Delay returns first, doubled for each earlier failure, but at most limit.
func Delay(first, limit time.Duration, failures int) time.Duration {
	for ; failures > 0 && first < limit; failures-- {
		first *= 2
	}
	return min(first, limit)
}

// Sleep waits for a delay, and reports whether it has elapsed before the context ended.
func Sleep(ctx context.Context, delay time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(delay):
		return true
	}
}
