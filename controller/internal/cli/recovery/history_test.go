package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

var (
	recoverAllArgs = []string{"-A", "--full", "--yes", "--mirror=offsite"}
	rehearseArgs   = slices.Concat(recoverAllArgs, []string{"--rehearse", "--staging-class=primary"})
)

// A platform with a random history is lost. An administrator who follows the command's advice must reach exit code 0,
// and each control plane must then hold what a simple model says. RECOVERY_SEEDS sets the number of histories.
func TestRandomPlatformHistories(t *testing.T) {
	seeds, err := strconv.ParseUint(cmp.Or(os.Getenv("RECOVERY_SEEDS"), "40"), 10, 64)
	require.NoError(t, err, "RECOVERY_SEEDS")
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withStandby(t, func(_ *testing.T, c *fakeStandby) {
				h := &history{fakeStandby: c, random: rand.New(rand.NewPCG(seed, 0)), chosen: map[string]decision{}}
				h.play()
			})
		})
	}
}

// decision is an older state that the administrator has chosen. It holds until the etcd gets a newer record.
type decision struct {
	state record
	at    time.Time
}

type history struct {
	*fakeStandby
	random *rand.Rand
	// excluded has the namespaces of the etcds that the administrator has given up.
	excluded []string
	// chosen is by the etcd's namespace.
	chosen map[string]decision
	// flags are those of the last advice that was followed.
	flags planning.FlagValues
	// copied means that the standby's own copies are the newest in the mirror.
	copied bool
}

func (h *history) oneIn(n int) bool {
	return h.random.IntN(n) == 0
}

func pick[T any](h *history, from []T) T {
	return from[h.random.IntN(len(from))]
}

func (h *history) play() {
	h.operate(6 + h.random.IntN(20))
	if h.oneIn(2) {
		h.followAdvice(rehearseArgs)
		require.True(h.t, h.mirrorIsReadOnly())
		h.operate(h.random.IntN(10))
	}
	h.flags = nil
	h.excluded = nil
	h.followAdvice(recoverAllArgs)
	require.False(h.t, h.mirrorIsReadOnly())
	h.copied = true

	// The chosen states stay accepted without their flags.
	h.flags = planning.FlagValues{"exclude": h.flags["exclude"]}
	plain := slices.Concat(recoverAllArgs, h.flags.Args())
	if h.oneIn(2) {
		h.loseControlPlane()
		h.followAdvice(plain)
		return
	}
	r := h.runCommand("", plain)
	require.Zero(h.t, r.code, r.output)
	h.check(r)
}

// operate lets random things happen in production.
func (h *history) operate(events int) {
	for range events {
		etcd := pick(h, []string{"a", "a", "a", "b", "b", "a" + childSuffix})
		switch {
		case h.etcds[etcd] == nil:
			h.install(etcd, h.oneIn(2))
		case h.oneIn(25):
			h.tick("delete etcd", etcd)
			delete(h.etcds, etcd)
		case h.oneIn(25):
			h.hour += 3 * 24
		case h.oneIn(5):
			h.backUp(etcd)
		default:
			h.changeControlPlane(etcd)
		}
	}
}

func (h *history) changeControlPlane(etcd string) {
	planes := maps.Clone(h.etcds[etcd].planes)
	maps.DeleteFunc(planes, func(_ client.ObjectKey, plane fakePlane) bool { return plane.moved })
	if len(planes) == 0 || h.oneIn(4) {
		// The name "main" is used again after a deletion.
		name := nameIn(etcd, "main")
		if _, taken := planes[name]; taken || h.oneIn(2) {
			name = nameIn(strings.TrimSuffix(etcd, childSuffix)+childSuffix, fmt.Sprint("kube-", h.hour))
		}
		h.create(etcd, name)
		return
	}

	name := pick(h, sortedNames(planes))
	canMove := name.Namespace != etcd && h.etcds[name.Namespace] != nil
	switch {
	case canMove && h.oneIn(2):
		h.move(etcd, name)
	case h.oneIn(3):
		h.remove(etcd, name)
	default:
		h.write(etcd, name)
	}
}

// loseControlPlane deletes a recovered control plane, which GitOps sometimes creates again.
func (h *history) loseControlPlane() {
	names := sortedNames(h.expected())
	if len(names) == 0 {
		return
	}
	name := pick(h, names)
	etcd := h.etcdOf(name)
	h.deleteControlPlane(name)
	if h.oneIn(3) {
		h.createFromGit(etcd, name)
	}
}

// followAdvice runs the command, and then a random one of the commands that it advises, until it succeeds.
func (h *history) followAdvice(args []string) {
	const maxRuns = 40
	for run := 1; ; run++ {
		if h.oneIn(4) {
			h.interruptAtCreate(1 + h.random.Int64N(10))
		}
		wasReadOnly := h.mirrorIsReadOnly()
		r := h.runCommand("", args)
		h.check(r)
		if wasReadOnly && !h.mirrorIsReadOnly() {
			h.checkData(r)
		}
		if r.code == command.ExitOK {
			return
		}
		require.Less(h.t, run, maxRuns, "the advice leads nowhere\n%s", r.output)
		if r.code == command.ExitInterrupted {
			continue
		}

		acceptable := slices.DeleteFunc(r.advice, h.declines)
		require.NotEmpty(h.t, acceptable, "no advice\n%s", r.output)
		a := pick(h, acceptable)
		h.follow(a)
		if a.Flags != nil {
			args = a.Flags.Args()
		}
	}
}

func (h *history) interruptAtCreate(nth int64) {
	var creates atomic.Int64
	h.beforeCreate = func(client.Object) {
		if creates.Add(1) == nth {
			h.interrupt()
		}
	}
}

// declines reports whether advice would give up newer data that the administrator wants.
func (h *history) declines(a planning.Advice) bool {
	if a.Purpose == state.UseLineage {
		return !slices.Contains(a.Flags["lineage"], h.newest(a.About.Namespace).lineage)
	}
	return a.Purpose == state.KeepCurrent || a.Purpose == state.UseFlawed || a.Purpose == state.WithoutLog
}

// follow notes a decision in the model, for only the etcd that the advice is about.
func (h *history) follow(a planning.Advice) {
	if a.Flags == nil {
		require.Equal(h.t, planning.DeleteControlPlane, a.Purpose)
		h.deleteControlPlane(a.About)
		return
	}
	h.flags = a.Flags
	if a.Purpose == planning.ExcludeEtcd {
		h.excluded = append(h.excluded, a.About.Namespace)
	}
	if a.Purpose != state.UndoDeletion {
		return
	}

	states := a.Flags["state"]
	require.NotEmpty(h.t, states, "the advice names no etcd")
	choice, err := state.ParseChoice(strings.TrimPrefix(states[len(states)-1], a.About.String()+"="), h.now())
	require.NoError(h.t, err)
	chosen := h.lastRecord(a.About.Namespace, func(r record) bool {
		if choice.Backup != "" {
			return r.backup == choice.Backup
		}
		return !r.at.After(choice.Target.Time)
	})
	h.chosen[a.About.Namespace] = decision{state: chosen, at: h.now()}
}

// expected is the model. Each control plane has its newest data in the newest or chosen states of all etcds.
func (h *history) expected() map[client.ObjectKey]fakePlane {
	want := map[client.ObjectKey]fakePlane{}
	for etcd := range h.records {
		r := h.newest(etcd)
		if chosen := h.chosen[etcd]; chosen.at.After(r.at) {
			r = chosen.state
		}
		for name, plane := range r.planes {
			if !slices.Contains(h.excluded, etcd) && plane.data > want[name].data {
				want[name] = fakePlane{uid: plane.uid, data: plane.data}
			}
		}
	}
	return want
}

func (h *history) check(r result) {
	for _, etcd := range h.overwritten {
		require.Contains(h.t, h.flags["overwrite-etcd"], etcd+"/etcd", "it was rewound unasked\n%s", r.output)
	}
	if r.code == command.ExitOK {
		h.checkData(r)
	}
}

func (h *history) checkData(r result) {
	for name, want := range h.expected() {
		require.Equal(h.t, want, h.holds(name), "control plane %s\n%s", name, r.output)
	}
	for etcd, records := range h.records {
		for _, name := range h.users(etcd) {
			if !slices.Contains(h.excluded, etcd) {
				require.NotZero(h.t, h.holds(name).data, "%s serves without data\n%s", name, r.output)
			}
		}
		if h.copied {
			continue
		}
		for name := range records[len(records)-1].planes {
			line := "(?m)^" + name.Namespace + ": .*control plane " + name.Name + " (serves|is left out, because)"
			require.Regexp(h.t, line, r.output)
		}
	}
}
