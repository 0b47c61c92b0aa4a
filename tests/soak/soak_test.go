package soak

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

// The first tenant has three members, and the others start with one. The last is the bystander, which gets only harmless steps.
var tenantNames = []string{"soak-a", "soak-b", "soak-c"}

const failedFile = "failed.steps"

// run is one run of the test. Its methods end the test if they fail, so only the test's goroutine calls them.
type run struct {
	*testing.T
	env      environment
	ctx      context.Context
	dir      string        // for the steps and logs of a failure
	patience time.Duration // the deadline of each wait
	began    time.Time
	tenants  []*tenant
	done     script
	rand     *rand.Rand // of the current step

	faults    sync.WaitGroup
	lasting   []func() error // end the faults that have no timer
	mu        sync.Mutex
	faultErr  error
	baselines map[program]usage

	// controllerRestart is when the controller was last stopped or started, in Unix nanoseconds.
	controllerRestart atomic.Int64
}

func TestSoak(t *testing.T) {
	dir := os.Getenv("SOAK_DIR")
	if dir == "" {
		t.Skip("run it with make soak")
	}
	require.NoError(t, os.MkdirAll(dir, 0o700))
	r := &run{T: t, ctx: t.Context(), dir: dir, patience: duration(t, "SOAK_PATIENCE", "5m"), baselines: map[program]usage{}}
	var lines iter.Seq[line]
	source := os.Getenv("SOAK_STEPS")
	limit := time.Duration(0)
	if source != "" {
		lines = slices.Values(readScript(t, source).lines)
	} else {
		seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SOAK_SEED"), fmt.Sprint(rand.Uint32())), 10, 64)
		require.NoError(t, err, "SEED")
		source = fmt.Sprint("seed ", seed)
		lines = generate(seed)
		limit = duration(t, "SOAK_DURATION", "10m")
	}
	t.Log("running", source)
	defer r.report(source)
	r.began = time.Now()
	r.rand = rand.New(rand.NewPCG(0, 0))
	if os.Getenv("TEST_CLUSTER_KUBECONFIG") == "" {
		r.env = startLocal(t, dir)
	} else {
		r.env = connect(t, dir)
	}
	t.Cleanup(r.faults.Wait)
	r.installTenants()
	end := time.Now().Add(limit)
	settled := true
	for l := range lines {
		r.do(l)
		if settled = l.step == "settle"; settled && limit > 0 && time.Now().After(end) {
			break
		}
	}
	r.logf("the steps have ended")
	if !settled {
		r.settle()
	}
	r.checkQuiet()
}

// generate returns endless rounds: up to two faults, one or two other steps that the faults then disturb, and the step "settle".
// Some are followed by a round with an outage.
func generate(seed uint64) iter.Seq[line] {
	var faults, others []step
	for _, s := range steps {
		if s.effect >= fault {
			faults = append(faults, slices.Repeat([]step{s}, s.weight)...)
		} else {
			others = append(others, slices.Repeat([]step{s}, s.weight)...)
		}
	}
	return func(yield func(line) bool) {
		random := rand.New(rand.NewPCG(seed, 0))
		// Outages have their own source, so that they do not change the other rounds of a seed.
		outageRandom := rand.New(rand.NewPCG(seed, 1))
		for {
			var round []step
			for range random.IntN(3) {
				round = append(round, pick(random, faults))
			}
			for range 1 + random.IntN(2) {
				round = append(round, pick(random, others))
			}
			target := pick(random, tenantNames[:2])
			for _, s := range append(round, stepNamed("settle")) {
				l := line{s.name, target, random.Uint64N(1e6)}
				if s.effect == harmless && random.IntN(3) == 0 {
					l.tenant = tenantNames[2]
				}
				if variants[s.name] != "" && l.seed%2 == 1 && os.Getenv("SOAK_RELEASE") == "" {
					l.step = variants[s.name]
				}
				if !yield(l) {
					return
				}
			}
			for _, l := range outageRound(outageRandom) {
				if !yield(l) {
					return
				}
			}
		}
	}
}

// outageRound returns an outage and the step "settle" in one of five calls, and otherwise nothing.
func outageRound(random *rand.Rand) []line {
	if random.IntN(5) != 0 {
		return nil
	}
	target := pick(random, tenantNames[:2])
	return []line{
		{step: pick(random, outages), tenant: target, seed: random.Uint64N(1e6)},
		{step: "settle", tenant: target, seed: random.Uint64N(1e6)},
	}
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// do runs a step, and then the rules that hold at any time.
func (r *run) do(l line) {
	r.done.lines = append(r.done.lines, l)
	r.logf("step %d: %s", len(r.done.lines), l)
	s := stepNamed(l.step)
	t := r.tenants[slices.Index(tenantNames, l.tenant)]
	r.rand = rand.New(rand.NewPCG(l.seed, 0))
	r.apply(s, t)
	r.checkClients()
	r.checkHealth(t)
}

// apply runs a step, and tells the tenants that it affects what their rules must allow for.
func (r *run) apply(s step, t *tenant) {
	if s.effect == sharedFault {
		for _, affected := range r.tenants {
			affected.disrupt(s.effect)
		}
	} else if s.effect != harmless {
		t.disrupt(s.effect)
	}
	s.do(r, t)
}

func (r *run) logf(format string, args ...any) {
	r.Helper()
	r.Logf("%s +%s %s", time.Now().UTC().Format(time.TimeOnly), time.Since(r.began).Round(time.Second), fmt.Sprintf(format, args...))
}

// broke ends the run because the product broke a rule.
func (r *run) broke(broken rule, format string, args ...any) {
	r.Helper()
	r.done.broken = string(broken)
	r.Fatalf("BROKEN RULE: %s: %s", broken, fmt.Sprintf(format, args...))
}

// must ends the run if the test could not do its own part.
func (r *run) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatalf("TEST ERROR: %v", err)
	}
}

// await repeats a check until it passes. A slow machine can cause a timeout too, so that is reported differently from a wrong result.
func (r *run) await(expected rule, check func() error) {
	r.Helper()
	logged := time.Now()
	attempt := func() error {
		err := check()
		if err == nil {
			return nil
		}
		r.checkClients()
		if time.Since(logged) > 30*time.Second {
			r.logf("waiting: %v", err)
			logged = time.Now()
		}
		return err
	}
	if err := poll.Within(context.Background(), attempt, r.patience, time.Second); err != nil {
		r.timedOut(expected, err)
	}
}

func (r *run) timedOut(expected rule, err error) {
	r.Helper()
	r.done.broken = string(expected) + " (timeout)"
	r.Fatalf("TIMEOUT after %s: %s: %v", r.patience, expected, err)
}

// endLater ends a fault after 5 to 25 seconds. The following steps run meanwhile.
func (r *run) endLater(end func() error) { r.after(5*time.Second+r.upTo(20*time.Second), end) }

func (r *run) upTo(d time.Duration) time.Duration { return time.Duration(r.rand.Int64N(int64(d))) }

// after calls f in the background. The next settle waits for it.
func (r *run) after(delay time.Duration, f func() error) {
	r.faults.Go(func() {
		select {
		case <-r.ctx.Done():
		case <-time.After(delay):
			err := f()
			r.mu.Lock()
			defer r.mu.Unlock()
			r.faultErr = cmp.Or(r.faultErr, err)
		}
	})
}

func (r *run) awaitFaults() {
	r.faults.Wait()
	r.must(r.faultErr)
	for _, end := range r.lasting {
		r.must(end())
	}
	r.lasting = nil
}

func (r *run) report(source string) {
	if !r.Failed() {
		return
	}
	file := filepath.Join(r.dir, failedFile)
	require.NoError(r, os.WriteFile(file, fmt.Appendf(nil, "# from %s\n%s", source, r.done), 0o600))
	r.Logf("%s failed after these steps:\n%s\nThe logs are in %s. Replay with: make soak STEPS=%s", source, r.done, r.dir, file)
}

func duration(t *testing.T, variable, fallback string) time.Duration {
	d, err := time.ParseDuration(cmp.Or(os.Getenv(variable), fallback))
	require.NoError(t, err, variable)
	require.Positive(t, d, variable)
	return d
}

func readScript(t *testing.T, file string) script {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	s, err := parseScript(string(text))
	require.NoError(t, err, file)
	for _, l := range s.lines {
		require.NotNil(t, stepNamed(l.step).do, "%s: unknown step %q", file, l.step)
		require.Contains(t, tenantNames, l.tenant, file)
	}
	return s
}

// TestShorten replays parts of a file of steps, each in a process of its own, and keeps the shortest that breaks the same rule.
func TestShorten(t *testing.T) {
	dir := os.Getenv("SOAK_DIR")
	file := os.Getenv("SOAK_STEPS")
	if dir == "" {
		t.Skip("run it with make soak-shorten")
	}
	require.NotEmpty(t, file, "name the file with STEPS=…")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	original := readScript(t, file)
	shortest := filepath.Join(dir, "shortest.steps")
	require.NotEmpty(t, original.broken, "%s names no broken rule", file)
	fails := func(lines []line) bool {
		scratch := t.TempDir()
		text := []byte(script{original.broken, lines}.String())
		candidate := filepath.Join(scratch, "candidate.steps")
		require.NoError(t, os.WriteFile(candidate, text, 0o600))
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSoak$")
		cmd.Env = append(os.Environ(), "SOAK_DIR="+scratch, "SOAK_STEPS="+candidate)
		same := cmd.Run() != nil && readScript(t, filepath.Join(scratch, failedFile)).broken == original.broken
		t.Logf("%d steps break the rule: %t", len(lines), same)
		if same {
			require.NoError(t, os.WriteFile(shortest, text, 0o600))
		}
		return same
	}
	require.True(t, fails(original.lines), "the steps did not break the rule again")
	t.Logf("%s has:\n%s", shortest, script{original.broken, shorten(original.lines, fails)})
}

func TestASeedFixesTheStepsAndSparesTheBystander(t *testing.T) {
	first := func(seed uint64) (lines []line) {
		for l := range generate(seed) {
			if lines = append(lines, l); len(lines) == 2000 {
				break
			}
		}
		return lines
	}
	require.Equal(t, first(1), first(1))
	require.NotEqual(t, first(1), first(2))
	chosen := map[string]bool{}
	for _, l := range first(1) {
		chosen[l.step] = true
		require.True(t, l.tenant != tenantNames[2] || stepNamed(l.step).effect == harmless, l)
	}
	ofUpgrade := []string{"upgrade", "switch-to-private-store", "restore-released-log", "restore-released-backup"}
	for _, s := range steps {
		require.Equal(t, !slices.Contains(ofUpgrade, s.name), chosen[s.name], s.name)
	}
}

// .ci/run relies on this round.
func TestTheSeedOfTheShortRunRestoresAndAppliesRetention(t *testing.T) {
	var round []string
	for l := range generate(3346) {
		round = append(round, l.step)
		if l.step == "settle" {
			break
		}
	}
	require.Equal(t, []string{"restore-replace", "pass-days", "settle"}, round)
}
