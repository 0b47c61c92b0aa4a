package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// documented is a command of the plugin that users are told to run.
type documented struct {
	source string
	// line follows the plugin's name, and may continue with more shell syntax.
	line string
	// inSentence means that it may only name a command or a flag, without the required arguments.
	inSentence bool
}

var (
	codeBlock       = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	commandOfScript = regexp.MustCompile(`(?m)(?:^|\$ |\$\(|\| |: ) *kubectl cozy-etcd (.+)`)
	commandInText   = regexp.MustCompile("`kubectl cozy-etcd ([^`]+)`")
	commandOfRemedy = regexp.MustCompile(`Command: +"cozy-etcd ([^"]+)"`)

	// shellToken matches a word with its quotes, or else one character of an operator or a comment.
	shellToken  = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|<[\w-]+>|[^\s"'|&;<>#)\\])+|\S`)
	placeholder = regexp.MustCompile(`(?:\$\{?)?\b[A-Z][A-Z_]+\b\}?|<[\w-]+>`)
)

// sampleValues replace the placeholders that stand for something else than a name.
var sampleValues = map[string]string{
	"DURATION": "1h",
	"FILE":     "snapshot.db",
	"KIND":     "backupjob",
	"MOMENT":   "2026-12-24T14:02:00Z",
	"REVISION": "1",
	"SIZE":     "8Gi",
	"STATE":    "snapshot",
	"TIME":     "2026-12-24T14:02:00Z",
	"URL":      "http://store.example",
	"UTC":      "UTC",
}

// Each command runs until it needs a cluster, so it has passed all checks of its flags and arguments.
func TestTheCommandsOfTheManualAndTheRemediesAreAccepted(t *testing.T) {
	commands := slices.Concat(commandsOfManual(t), commandsOfRemedies(t), examplesOf(Root(offline(&strings.Builder{}))))
	require.Greater(t, len(commands), 150)

	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("AWS_CA_BUNDLE", "")
	dir := t.TempDir()
	t.Chdir(dir)
	files := writeKeyFiles(t)

	for _, c := range commands {
		args := argumentsOf(c.line, dir, files)
		if refusal := refusalOf(t, args, c.inSentence); refusal != "" {
			t.Errorf("%s: the plugin refuses this command:\n  kubectl cozy-etcd %s\nIt was run with %q:\n%s\n"+
				"Correct the command. If a placeholder is the cause, add a value for it to sampleValues.",
				c.source, c.line, args, refusal)
		}
	}
}

func TestAWrongCommandInTheManualIsFound(t *testing.T) {
	page := "Run `kubectl cozy-etcd restore --dry-run`, and not `kubectl cozy-etcd restore --no-such-flag`.\n" +
		"```sh\nkubectl cozy-etcd status -n \"$NAMESPACE\" && kubectl cozy-etcd restore \\\n  -n tenant-a\n```\n"
	var refused []string
	for _, c := range commandsOfPage("page", page) {
		args := argumentsOf(c.line, t.TempDir(), nil)
		if refusalOf(t, args, c.inSentence) != "" {
			refused = append(refused, strings.Join(args, " "))
		}
	}
	assert.ElementsMatch(t, []string{"restore --no-such-flag", "restore -n tenant-a"}, refused)
}

func commandsOfManual(t *testing.T) []documented {
	var commands []documented
	for _, path := range filesOf(t, "README.md", "docs/*.md", "docs/*/*.md", "charts/*/README.md", "examples/*.md") {
		// This page is generated from the help texts, and also has their syntax lines.
		if filepath.Base(path) != "plugin.md" {
			commands = append(commands, commandsOfPage(path, readFile(t, path))...)
		}
	}
	return commands
}

func commandsOfPage(path, page string) []documented {
	var commands []documented
	for _, block := range codeBlock.FindAllString(page, -1) {
		commands = append(commands, commandsOfScript(path, block)...)
	}
	for _, match := range commandInText.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		commands = append(commands, documented{source: path, line: match[1], inSentence: true})
	}
	return commands
}

func commandsOfScript(source, script string) []documented {
	script = strings.ReplaceAll(script, "\\\n", " ")
	script = strings.ReplaceAll(script, "&&", "\n")
	var commands []documented
	for _, match := range commandOfScript.FindAllStringSubmatch(script, -1) {
		commands = append(commands, documented{source: source, line: match[1]})
	}
	return commands
}

func commandsOfRemedies(t *testing.T) []documented {
	var commands []documented
	for _, path := range filesOf(t, "controller/internal/domain/remedies/*.go") {
		for _, match := range commandOfRemedy.FindAllStringSubmatch(readFile(t, path), -1) {
			// The plugin adds the namespace when it prints a remedy.
			commands = append(commands, documented{source: path, line: match[1] + " -n tenant-a"})
		}
	}
	require.NotEmpty(t, commands)
	return commands
}

func examplesOf(cmd *cobra.Command) []documented {
	commands := commandsOfScript("the help of "+cmd.CommandPath(), cmd.Example)
	for _, child := range cmd.Commands() {
		commands = append(commands, examplesOf(child)...)
	}
	return commands
}

// filesOf returns the files that match patterns, which are relative to the repository.
func filesOf(t *testing.T, patterns ...string) []string {
	var paths []string
	for _, pattern := range patterns {
		found, err := filepath.Glob("../../../" + pattern)
		require.NoError(t, err)
		paths = append(paths, found...)
	}
	return paths
}

func readFile(t *testing.T, path string) string {
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(content)
}

// writeKeyFiles returns a valid file for each flag whose file is read before the plugin connects.
func writeKeyFiles(t *testing.T) map[string]string {
	identity, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("identity", []byte(identity.String()), 0o600))
	require.NoError(t, os.WriteFile("signing-keys", changelogtest.Signer().PublicPEM(), 0o600))
	return map[string]string{"--identity": "identity", "--signing-keys": "signing-keys", "--ca-bundle": ""}
}

// argumentsOf splits a line as a shell would, and fills in its placeholders. It moves absolute paths into dir.
func argumentsOf(line, dir string, files map[string]string) []string {
	var args []string
	previous := ""
	for _, word := range shellToken.FindAllString(line, -1) {
		if len(word) == 1 && strings.Contains(`|&;<>#)\`, word) {
			break
		}
		word = strings.NewReplacer(`"`, "", "'", "", "...", "").Replace(word)
		word = placeholder.ReplaceAllStringFunc(word, sampleValue)
		if strings.HasPrefix(word, "/") {
			word = dir + word
		}

		flag, _, hasValue := strings.Cut(word, "=")
		if file, takesFile := files[flag]; takesFile && hasValue {
			word = flag + "=" + file
		}
		if file, takesFile := files[previous]; takesFile {
			word = file
		}
		args = append(args, word)
		previous = word
	}
	return args
}

func sampleValue(placeholder string) string {
	name := strings.Trim(placeholder, "${}<>")
	asName := strings.ReplaceAll(strings.ToLower(name), "_", "-")
	return cmp.Or(sampleValues[strings.ToUpper(name)], asName)
}

// refusalOf runs the plugin without a cluster. It returns the output if the usage is wrong, and otherwise "".
func refusalOf(t *testing.T, args []string, inSentence bool) string {
	if inSentence && isFragment(args) {
		// The flags and their values are still checked.
		args = append(slices.Clone(args), "--help")
	}

	var out strings.Builder
	env := offline(&out)
	env.Now = func() time.Time { return time.Date(2100, time.January, 1, 23, 0, 0, 0, time.UTC) }
	if Run(t.Context(), env, append(slices.Clone(args), "--kubeconfig", os.DevNull)) != command.ExitUsage {
		return ""
	}
	return out.String()
}

// isFragment reports whether something is left out. A whole command selects a namespace, or all of them.
func isFragment(args []string) bool {
	selectsNamespace := slices.Contains(args, "-n") || slices.Contains(args, "-A")
	return !selectsNamespace || slices.Contains(args, "…")
}
