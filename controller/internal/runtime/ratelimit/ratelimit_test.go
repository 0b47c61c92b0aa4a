package ratelimit

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// After an outage of several minutes, the next attempt comes within 30 seconds.
func TestDelayIsCapped(t *testing.T) {
	now := time.Now()
	p := newBackoff(func() time.Time { return now })
	failing := reconcile.Request{}
	require.Less(t, p.When(failing), time.Second)
	for range 100 {
		require.LessOrEqual(t, p.When(failing), maxDelay)
	}
	p.Forget(failing)
	require.Equal(t, maxDelay, p.When(failing), "a single success does not reset the delay")
	now = now.Add(2 * maxDelay)
	p.Forget(failing)
	require.Zero(t, p.NumRequeues(failing))
	require.Less(t, p.When(failing), time.Second)
}

// A failed attempt may itself cause events, for its own object and for others.
func TestEventsDoNotShortenTheDelay(t *testing.T) {
	now := time.Now()
	p := newBackoff(func() time.Time { return now })
	attempts := map[string]int{}
	enforced := p.enforce(reconcile.Func(func(_ context.Context, r reconcile.Request) (reconcile.Result, error) {
		attempts[r.Name]++
		return reconcile.Result{}, errors.New("exceeded quota")
	}))
	jobs := []reconcile.Request{{Name: "a"}, {Name: "b"}}
	for range 60_000 { // an event for each job in each millisecond of a minute
		now = now.Add(time.Millisecond)
		for _, job := range jobs {
			result, err := enforced.Reconcile(t.Context(), job)
			if err != nil {
				p.When(job)
				continue
			}
			require.Positive(t, result.RequeueAfter)
			p.Forget(job)
		}
	}
	require.Equal(t, map[string]int{"a": 14, "b": 14}, attempts)
}

func TestOldFailuresAreForgotten(t *testing.T) {
	now := time.Now()
	p := newBackoff(func() time.Time { return now })
	for i := range 100 * minSweep {
		p.When(reconcile.Request{Name: time.Duration(i).String()})
		now = now.Add(time.Second)
	}
	require.LessOrEqual(t, len(p.ends), 2*minSweep)
}

// The guard in platform/cozystack is exempt: it makes no change that could fail.
func TestEveryControllerUsesTheBackoff(t *testing.T) {
	controllers := 0
	require.NoError(t, filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		exempt := strings.HasSuffix(path, "_test.go") || strings.Contains(path, "platform/cozystack")
		isSource := err == nil && !entry.IsDir() && strings.HasSuffix(path, ".go")
		if !isSource || exempt {
			return err
		}
		source, err := os.ReadFile(path)
		made := strings.Count(string(source), "ctrl.NewControllerManagedBy(")
		require.Equal(t, made, strings.Count(string(source), "ratelimit.Complete("), path)
		controllers += made
		return err
	}))
	require.Positive(t, controllers)
}
