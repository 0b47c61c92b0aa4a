// Package hint builds the commands that the plugin suggests to the user.
package hint

import (
	"slices"
	"strings"

	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// Scope is the cluster and namespace of a run. A suggested command names both, so that it cannot act on a namesake elsewhere.
type Scope struct {
	Namespace  string
	connection []string
}

// NewScope returns the scope that the flags select. Flags that hold credentials are left out.
func NewScope(flags *genericclioptions.ConfigFlags, namespace string) Scope {
	s := Scope{Namespace: namespace}
	for _, f := range []struct {
		name  string
		value *string
	}{
		{"--kubeconfig", flags.KubeConfig}, {"--context", flags.Context}, {"--cluster", flags.ClusterName}, {"--server", flags.APIServer},
		{"--user", flags.AuthInfoName}, {"--as", flags.Impersonate},
	} {
		if value := ptr.Deref(f.value, ""); value != "" {
			s.connection = append(s.connection, f.name, value)
		}
	}
	for _, group := range ptr.Deref(flags.ImpersonateGroup, nil) {
		s.connection = append(s.connection, "--as-group", group)
	}
	return s
}

// In returns the scope of another namespace in the same cluster.
func (s Scope) In(namespace string) Scope {
	s.Namespace = namespace
	return s
}

// Kubectl returns a kubectl command for a POSIX shell. The flags come last, because kubectl accepts none before a plugin's name.
func (s Scope) Kubectl(args ...string) string {
	words := slices.Concat([]string{"kubectl"}, args, []string{"-n", s.Namespace}, s.connection)
	for i, word := range words {
		words[i] = terminal.ShellQuote(word)
	}
	return strings.Join(words, " ")
}

// Plugin returns a command of this plugin.
func (s Scope) Plugin(args ...string) string {
	return s.Kubectl(append([]string{"cozy-etcd"}, args...)...)
}

// Step is something that the user can do.
type Step struct {
	Text    string `json:"text"`
	Command string `json:"command,omitempty"`
}

// Print prints the step, with the command on a line of its own so that it can be copied.
func (s Step) Print(printf func(format string, args ...any), indent string) {
	printf("%s%s\n", indent, s.Text)
	if s.Command != "" {
		printf("%s  %s\n", indent, s.Command)
	}
}
