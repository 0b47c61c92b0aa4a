package recovery

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// stateQuestion is a situation in which the command doubts the state of the etcd in namespace "a".
type stateQuestion struct {
	name string
	// text is a part of the question, and of the warning that can take its place.
	text  string
	flags []string
	// arrange returns the newest readable state, and the Backup that it starts from.
	arrange func(*fakeStandby) (newest, base record)
}

// newestReadable returns the last record of the etcd, and its last Backup.
func (c *fakeStandby) newestReadable() (newest, base record) {
	isAny := func(record) bool { return true }
	return c.lastRecord("a", isAny), c.lastRecord("a", func(r record) bool { return r.backup != "" })
}

// withAnotherKey makes what an event adds to the mirror unreadable.
func (c *fakeStandby) withAnotherKey(event func()) {
	known := c.identity
	c.rotateKey()
	event()
	c.identity = known
}

var stateQuestions = []stateQuestion{
	{
		name: "newer",
		text: "is newer than its state",
		arrange: func(c *fakeStandby) (newest, base record) {
			c.startProd()
			newest, base = c.newestReadable()
			c.backUpWithoutCopy("a")
			return newest, base
		},
	},
	{
		name: "unreadable",
		text: "encrypted for another key",
		arrange: func(c *fakeStandby) (newest, base record) {
			c.startProd()
			newest, base = c.newestReadable()
			c.withAnotherKey(func() { c.backUp("a") })
			return newest, base
		},
	},
	{
		name: "empty",
		text: "no snapshot to recover",
		arrange: func(c *fakeStandby) (newest, base record) {
			c.install("a", withLog)
			newest, base = c.newestReadable()
			c.etcds["a"].log = nil
			c.arrive("a", prod, "uid")
			c.takeSafetySnapshot("a", "undo")
			return newest, base
		},
	},
	{
		name: "deleted",
		text: "it was deleted",
		arrange: func(c *fakeStandby) (newest, base record) {
			c.deleteTrial(withLog)
			c.backUp("a")
			c.write("a", prod)
			return c.newestReadable()
		},
	},
	{
		name: "recreated",
		text: "empty replacement",
		arrange: func(c *fakeStandby) (newest, base record) {
			c.deleteTrial(withLog)
			c.create("a", trial)
			c.write("a", prod)
			return c.newestReadable()
		},
	},
	{
		name:  "last-writes",
		text:  "a/trial: its change log cannot be used",
		flags: []string{"--include-control-planes=a/trial"},
		arrange: func(c *fakeStandby) (newest, base record) {
			c.startProd()
			c.create("a", trial)
			c.mirrorLags = true
			c.write("a", trial)
			c.backlog = nil
			c.catchUp()
			c.remove("a", trial)
			c.backUp("a")
			c.write("a", prod)
			return c.newestReadable()
		},
	},
	{
		name:  "rehearsed",
		text:  "only a rehearsal has restored it",
		flags: []string{"--overwrite"},
		arrange: func(c *fakeStandby) (newest, base record) {
			c.startProd()
			newest, base = c.newestReadable()
			c.mustRun(0, rehearseArgs)
			c.withAnotherKey(func() { c.write("a", prod) })
			return newest, base
		},
	},
}

// outcomeWith returns what becomes of a question if some flags name the newest readable state.
func (q stateQuestion) outcomeWith(c *fakeStandby, flags []string) string {
	newest, base := q.arrange(c)
	args := slices.Concat(childArgs, q.flags)
	needsEarlierRun := slices.Contains(flags, "--state=a/etcd=current")
	if needsEarlierRun && len(c.restored) == 0 {
		rehearsal := []string{"--rehearse", "--staging-class=primary", "--backup=" + base.backup}
		r := c.runCommand("a", slices.Concat(args, rehearsal))
		require.Zero(c.t, r.code, r.output)
	}
	values := strings.NewReplacer("TIME", state.FormatSecond(newest.at), "NAME", base.backup, "ID", base.lineage)
	for _, flag := range flags {
		args = append(args, values.Replace(flag))
	}

	r := c.runCommand("a", append(args, "--dry-run"))
	c.t.Log(r.output)
	mentioned := strings.Contains(r.output, q.text)
	switch {
	case r.code == 0 && mentioned:
		return "warns"
	case r.code == 0:
		return "passes"
	case mentioned:
		return "asks"
	}
	return "refused"
}

// The section "Questions" of docs/reference/recover.md summarizes this table.
func TestWhichFlagsAnswerWhichQuestions(t *testing.T) {
	for flags, outcomes := range map[string]string{
		//                           newer  unreadable empty  deleted recreated last-writes rehearsed
		"":                          "asks   asks       asks   asks    asks      asks        asks",
		"--lineage=ID":              "warns  asks       asks   asks    asks      asks        asks",
		"--to=latest":               "asks   asks       asks   warns   passes    asks        asks",
		"--to=snapshot":             "warns  asks       asks   warns   passes    passes      passes",
		"--to=TIME":                 "passes warns      asks   warns   passes    warns       passes",
		"--backup=NAME":             "passes warns      passes warns   passes    warns       passes",
		"--backup=NAME --to=latest": "warns  asks       passes warns   passes    asks        asks",
		"--state=a/etcd=current":    "passes warns      passes asks    asks      warns       passes",
	} {
		for i, q := range stateQuestions {
			t.Run(flags+" "+q.name, func(t *testing.T) {
				withStandby(t, func(t *testing.T, c *fakeStandby) {
					require.Equal(t, strings.Fields(outcomes)[i], q.outcomeWith(c, strings.Fields(flags)))
				})
			})
		}
	}
}
