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
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// An outage of some minutes is followed by a try within half a minute, not after as long again.
func TestPausesStayShort(t *testing.T) {
	now := time.Now()
	p, failing := newPauses(func() time.Time { return now }), reconcile.Request{}
	require.Less(t, p.When(failing), time.Second)
	for range 100 {
		require.LessOrEqual(t, p.When(failing), longest)
	}
	p.Forget(failing)
	require.Equal(t, longest, p.When(failing), "one pass in between without a failure is no end of the trouble")
	now = now.Add(2 * longest)
	p.Forget(failing)
	require.Zero(t, p.NumRequeues(failing))
	require.Less(t, p.When(failing), time.Second)
}

// An attempt that fails may make events of its own, for itself and for its neighbours. None of them shortens a pause.
func TestNoEventShortensAPause(t *testing.T) {
	now := time.Now()
	p := newPauses(func() time.Time { return now })
	attempts := map[string]int{}
	kept := p.keep(reconcile.Func(func(_ context.Context, r reconcile.Request) (reconcile.Result, error) {
		attempts[r.Name]++
		return reconcile.Result{}, errors.New("exceeded quota")
	}))
	jobs := []reconcile.Request{{NamespacedName: types.NamespacedName{Name: "a"}}, {NamespacedName: types.NamespacedName{Name: "b"}}}
	for range 60_000 { // an event for each job in each millisecond of a minute
		now = now.Add(time.Millisecond)
		for _, job := range jobs {
			result, err := kept.Reconcile(t.Context(), job)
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

func TestWhatNoLongerFailsIsForgotten(t *testing.T) {
	now := time.Now()
	p := newPauses(func() time.Time { return now })
	for i := range 100 * leastSweep {
		p.When(reconcile.Request{NamespacedName: types.NamespacedName{Name: time.Duration(i).String()}})
		now = now.Add(time.Second)
	}
	require.LessOrEqual(t, len(p.ends), 2*leastSweep)
}

// The guard alone does without: it makes no change that could fail.
func TestEveryControllerKeepsItsPauses(t *testing.T) {
	controllers := 0
	require.NoError(t, filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "guard") {
			return err
		}
		source, err := os.ReadFile(path)
		made := strings.Count(string(source), "ctrl.NewControllerManagedBy(")
		require.Equal(t, made, strings.Count(string(source), "retry.Complete("), path)
		controllers += made
		return err
	}))
	require.Positive(t, controllers)
}
