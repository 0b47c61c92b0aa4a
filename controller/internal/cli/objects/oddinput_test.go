package objects_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

func TestAKeyCannotAddALineToAnError(t *testing.T) {
	path := fakeSnapshot(t, defaultNamespace("/a\nforged/"), defaultNamespace("/b/"),
		write{"/b/configmaps/x\nforged/c", "{}"}, write{"/b/configmaps/y/c", "{}"})
	for _, args := range []string{"cm/c", "cm/c --control-plane b"} {
		stderr := run(t, command.ExitUsage, append([]string{"get", path}, strings.Fields(args)...)...).stderr
		assert.Contains(t, stderr, `\nforged`)
		assert.NotContains(t, stderr, "\nforged")
	}
}

// countingContext counts the checks for an interruption. A command makes one for each key that it visits.
type countingContext struct {
	context.Context
	checks atomic.Int64
}

func (c *countingContext) Err() error {
	c.checks.Add(1)
	return c.Context.Err()
}

func TestGetVisitsEachKeyOnceHoweverManyAreNamed(t *testing.T) {
	const count = 200
	writes := []write{defaultNamespace("/a/")}
	var names []string
	for i := range count {
		names = append(names, fmt.Sprint("c", i))
		writes = append(writes, configMap("/a/configmaps/shop/"+names[i], "x"))
	}
	ctx := &countingContext{Context: t.Context()}
	env := command.NewEnv(terminal.New(strings.NewReader(""), io.Discard, io.Discard))

	require.Zero(t, cli.Run(ctx, env, append([]string{"get", fakeSnapshot(t, writes...), "cm"}, names...)))

	require.GreaterOrEqual(t, ctx.checks.Load(), int64(count))
	require.Less(t, ctx.checks.Load(), int64(10*count))
}
