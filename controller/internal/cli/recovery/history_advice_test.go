package recovery

import (
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// followAdvice runs a command, and then a random one of the commands that it prints, until it succeeds.
func (h *history) followAdvice(line commandLine) {
	const maxRuns = 40
	for run := 1; ; run++ {
		if h.oneIn(5) {
			h.interruptAtCreate(1 + h.random.Int64N(10))
		}
		r := h.runAndCheck(line)
		if r.code == command.ExitOK {
			return
		}
		require.Less(h.t, run, maxRuns, "the advice leads nowhere\n%s", r.output)
		if r.code == command.ExitInterrupted {
			continue
		}
		if h.keyIsMissing {
			h.t.Log("the administrator finds the new key")
			h.addCurrentKey()
			continue
		}

		acceptable := slices.DeleteFunc(r.commands(), h.declines)
		require.NotEmpty(h.t, acceptable, "no acceptable advice\n%s", r.output)
		if advised := pick(h, acceptable); advised.isPlugin() {
			line = h.answerWith(advised, r)
		} else {
			h.runKubectl(advised)
		}
	}
}

// answerWith returns the command that the administrator runs for an advised one, and notes what that decides.
func (h *history) answerWith(advised commandLine, asked pluginRun) commandLine {
	for _, value := range advised.values("state") {
		subject, choice, _ := strings.Cut(value, "=")
		if _, name, found := strings.Cut(subject, ":"); found && choice != "latest" {
			h.wantsPrevious = append(h.wantsPrevious, name)
		}
	}
	if h.withoutCopy != "" && strings.Contains(asked.output, h.withoutCopy) {
		h.t.Log("the administrator learns of the Backup without a copy, and gives it up")
		h.records[parentTenant] = h.records[parentTenant][:len(h.records[parentTenant])-1]
		h.withoutCopy = ""
	}
	if strings.Contains(asked.output, "RestoreJob undo may have") {
		stateOfEtcd := regexp.MustCompile("^--(to|backup|state=" + parentTenant + "/etcd)=")
		if i := slices.IndexFunc(advised, stateOfEtcd.MatchString); i >= 0 {
			advised[i] = "--backup=" + h.restoredBackup
		}
	}
	return advised
}

func (h *history) interruptAtCreate(nth int64) {
	var creates atomic.Int64
	h.beforeCreate = func(client.Object) {
		if creates.Add(1) == nth {
			h.interrupt()
		}
	}
}

// declines reports whether a command says itself that it gives up newer data: it selects an earlier lineage or etcd,
// or keeps what an earlier run has restored. The administrator trusts all other advice that continues the recovery.
func (h *history) declines(line commandLine) bool {
	isOtherCommand := line.isPlugin() && line[2] != "recover"
	if isOtherCommand || strings.Contains(line.String(), childTenant+"/etcd:"+childTenant+"/prod=backup/") {
		return true
	}
	keepsCurrent := func(value string) bool { return strings.HasSuffix(value, "=current") }
	if slices.ContainsFunc(line.values("state"), keepsCurrent) {
		return true
	}
	for etcd, records := range h.records {
		for _, r := range records {
			if r.lineage != h.newest(etcd).lineage && slices.Contains(line.values("lineage"), r.lineage) {
				return true
			}
		}
	}
	return false
}

// runKubectl runs the only kubectl command that these histories need.
func (h *history) runKubectl(line commandLine) {
	require.Equal(h.t, "delete", line[1], "unexpected advice: %s", line)
	namespace := line[slices.Index(line, "-n")+1]
	for _, word := range line {
		if name, found := strings.CutPrefix(word, "tenantcontrolplane/"); found {
			h.deleteControlPlane(nameIn(namespace, name))
		}
	}
}

// repeat runs the command again after a recovery. Only what is left out has to be named again. Sometimes a recovered
// control plane was deleted meanwhile, and GitOps may have created it again.
func (h *history) repeat() {
	h.hasEarlierState = true
	exclusions := slices.DeleteFunc(slices.Clone(h.line), func(word string) bool {
		return !strings.HasPrefix(word, "--exclude")
	})
	h.line = h.recoverLine(exclusions...)

	var required []client.ObjectKey
	for _, want := range h.expectations() {
		if want.required {
			required = append(required, want.name)
		}
	}
	keepsAll := len(required) == 0 || h.etcdKeepsRunning()
	if keepsAll || h.oneIn(2) {
		r := h.runAndCheck(h.line)
		require.Zero(h.t, r.code, "a repeated command fails\n%s", r.output)
		return
	}

	name := pick(h, required)
	etcd := h.etcdOf(name)
	h.deleteControlPlane(name)
	if h.oneIn(3) {
		h.createFromGit(etcd, name)
	}
	h.followAdvice(h.line)
}

func TestARehearsalAcceptsNoLaterCopyThatCannotBeRead(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		h := newHistory(t, c, 0)
		name := nameIn(parentTenant, "main")
		h.install(parentTenant, withoutLog)
		h.create(parentTenant, name)
		require.Zero(t, h.runAndCheck(h.recoverLine("--rehearse", "--staging-class", "primary")).code)
		h.hasEarlierState = true
		h.rotateKey()
		h.write(parentTenant, name)
		h.backUp(parentTenant)

		r := h.runAndCheck(h.recoverLine())
		require.Equal(t, command.ExitFailed, r.code, r.output)
		require.True(t, h.mirrorIsReadOnly())
	})
}

func TestARehearsalAcceptsNoLaterSegmentThatCannotBeRead(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		h := newHistory(t, c, 0)
		name := nameIn(parentTenant, "main")
		h.install(parentTenant, withLog)
		h.create(parentTenant, name)
		require.Zero(t, h.runAndCheck(h.recoverLine("--rehearse", "--staging-class", "primary")).code)
		h.hasEarlierState = true
		h.rotateKey()
		h.write(parentTenant, name)

		r := h.runAndCheck(h.recoverLine())
		require.Equal(t, command.ExitFailed, r.code, r.output)
		require.True(t, h.mirrorIsReadOnly())

		keepsRehearsal := r.commands()[0]
		require.Equal(t, []string{parentTenant + "/etcd=current"}, keepsRehearsal.values("state"))
		require.Zero(t, h.runPlugin(keepsRehearsal).code)
	})
}

func TestARehearsalWithoutTheUnreadableLogIsKeptByTheSameFlag(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		h := newHistory(t, c, 0)
		name := nameIn(parentTenant, "main")
		h.install(parentTenant, withLog)
		h.create(parentTenant, name)
		h.rotateKey()
		h.write(parentTenant, name)
		rehearsal := h.runPlugin(h.recoverLine("--to", "snapshot", "--rehearse", "--staging-class", "primary"))
		require.Zero(t, rehearsal.code, rehearsal.output)

		r := h.runPlugin(h.recoverLine("--to", "snapshot"))

		require.Zero(t, r.code, r.output)
	})
}

func TestOnePrintedCommandAnswersAllQuestions(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		h := newHistory(t, c, 0)
		for _, former := range []string{"tenant-old", "tenant-older"} {
			h.install(former, withoutLog)
			h.create(former, nameIn(former, "main"))
		}
		h.hour += 30 * 24
		for _, etcd := range []string{parentTenant, otherTenant} {
			h.install(etcd, withLog)
			h.create(etcd, nameIn(etcd, "main"))
			h.create(etcd, nameIn(etcd, "trial"))
			h.removeRunning(etcd, nameIn(etcd, "trial"), true)
			h.write(etcd, nameIn(etcd, "main"))
		}

		asked := h.runPlugin(h.recoverLine("--dry-run"))
		require.Equal(t, command.ExitFailed, asked.code, asked.output)
		answersAll := func(line commandLine) bool { return h.runPlugin(line).code == command.ExitOK }
		i := slices.IndexFunc(asked.commands(), answersAll)
		require.NotEqual(t, -1, i, asked.output)

		r := h.runAndCheck(append(asked.commands()[i], "--dry-run=false"))
		require.Zero(t, r.code, r.output)
	})
}
