package hack

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// checkout is a directory with the release scripts. Its make, gh and cosign are fakes that print their arguments.
type checkout struct {
	t          *testing.T
	dir, fakes string
}

func newCheckout(t *testing.T) checkout {
	c := checkout{t, t.TempDir(), t.TempDir()}
	here, err := os.Getwd()
	require.NoError(t, err)
	c.must(`mkdir hack && cp "$1/version.sh" "$1/publish.sh" hack &&
		for name in make gh cosign; do printf '#!/bin/sh\necho %s "$@"\n' $name >"$2/$name"; chmod +x "$2/$name"; done`, here, c.fakes)
	return c
}

func (c checkout) run(script string, args ...string) (string, error) {
	cmd := exec.CommandContext(c.t.Context(), "bash", append([]string{"-ec", script, "bash"}, args...)...)
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + c.fakes + ":" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1", "TZ=Asia/Tokyo", "EMAIL=test@example.com",
		"GIT_AUTHOR_NAME=test", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_DATE=2024-03-04T05:06:07Z"}
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (c checkout) must(script string, args ...string) string {
	out, err := c.run(script, args...)
	require.NoError(c.t, err, out)
	return out
}

const (
	firstCommit = "git init -q -b main; git add -A; git commit -qm first"
	nextCommit  = "git commit -q --allow-empty -m next"
)

func TestVersionFollowsTheTags(t *testing.T) {
	c, hash := newCheckout(t), regexp.MustCompile(`[0-9a-f]{12}(\+dirty)?$`)
	for _, step := range []struct{ action, want string }{
		{"true", "v0.0.0-dev"},
		{firstCommit, "v0.0.0-20240304050607-HASH"},
		{"git tag nightly; git tag v2", "v0.0.0-20240304050607-HASH"},
		{"git tag v1.9.0-rc.1", "v1.9.0-rc.1"},
		{nextCommit, "v1.9.0-rc.1.0.20240304050607-HASH"},
		{"git tag v1.10.0-rc.1; git tag -m release v1.10.0", "v1.10.0"},
		{"touch new", "v1.10.1-0.20240304050607-HASH+dirty"},
		{"rm new; " + nextCommit, "v1.10.1-0.20240304050607-HASH"},
		{"git tag v1.10.1+vendor-1", "v1.10.1+vendor-1"},
		{nextCommit, "v1.10.2-0.20240304050607-HASH"},
	} {
		c.must(step.action)
		assert.Equal(t, step.want, hash.ReplaceAllString(c.must("hack/version.sh"), "HASH$1"), step.action)
	}
	assert.Equal(t, "v3.0.0", c.must("VERSION=3.0.0 hack/version.sh"))
	out, err := c.run("VERSION=latest hack/version.sh")
	require.Error(t, err)
	assert.Contains(t, out, "VERSION=latest is not a semantic version")
}

func TestOnlyACleanTaggedCommitIsPublished(t *testing.T) {
	const publish = "REGISTRY=localhost:5000 hack/publish.sh"
	c := newCheckout(t)
	refused := func(script, reason string) {
		out, err := c.run(script)
		require.Error(t, err)
		assert.Regexp(t, "^publish: .*"+reason+".*nothing was published$", out)
	}
	c.must(firstCommit)
	refused(publish, "is not a tag of this commit")
	c.must("git tag v1.0.0-rc.1")
	refused("VERSION=v1.0.0 "+publish, "v1.0.0 is not a tag of this commit")
	refused("hack/publish.sh", "REGISTRY is not set")
	assert.Regexp(t, `^make dist\nmake push\ngh release create v1.0.0-rc.1 .*--prerelease=true`, c.must(publish))
	assert.Regexp(t, `gh release create v1.0.0 .*--prerelease=false`, c.must("git tag v1.0.0; "+publish))
	assert.Regexp(t, `^make dist\ncosign sign-blob .* dist/checksums.txt\nmake push\ngh `, c.must("SIGN=1 "+publish))
	refused("touch new; VERSION=v1.0.0 "+publish, "uncommitted changes")
}

func TestWorkflowsOnlyCallMakeTargets(t *testing.T) {
	makefile, err := os.ReadFile("../Makefile")
	require.NoError(t, err)
	workflows, err := filepath.Glob("../.github/workflows/*")
	require.NoError(t, err)
	var commands []string
	for _, workflow := range workflows {
		text, err := os.ReadFile(workflow)
		require.NoError(t, err)
		for _, match := range regexp.MustCompile(`(?m)^[ -]+run: (.*)$`).FindAllStringSubmatch(string(text), -1) {
			commands = append(commands, match[1])
			require.Regexp(t, `^make [a-z0-9-]+$`, match[1], workflow)
			assert.Contains(t, string(makefile), "\n"+strings.TrimPrefix(match[1], "make ")+":", workflow)
		}
	}
	assert.Subset(t, commands, []string{"make ci", "make publish", "make test-e2e", "make test-race"})
}
