package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// completionScript returns the executable that kubectl looks for in PATH to complete this plugin's arguments.
func completionScript(goos string) (name, content string) {
	if goos == "windows" {
		return "kubectl_complete-cozy_etcd.cmd", "@kubectl-cozy_etcd __complete %*\n"
	}
	return "kubectl_complete-cozy_etcd", "#!/bin/sh\nexec kubectl-cozy_etcd __complete \"$@\"\n"
}

func completionCommand(env *command.Env) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "completion",
		Short: "Print or install the script for shell completion",
		Long: "kubectl completes the plugin's commands, flags and object names " +
			"through an executable named kubectl_complete-cozy_etcd in PATH. " +
			"This works in every shell for which kubectl's own completion is set up.",
		Example:           "  kubectl cozy-etcd completion --install ~/.local/bin",
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			name, content := completionScript(runtime.GOOS)
			if dir == "" {
				env.Printf("%s", terminal.Lines(content))
				return nil
			}

			path := filepath.Join(dir, name)
			if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
				return fmt.Errorf("install the completion script: %w", err)
			}
			env.Printf("Installed %s. Its directory must be in PATH.\n", path)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "install", "", "Write the script into this `directory`")
	cobra.CheckErr(cmd.MarkFlagDirname("install"))
	return cmd
}
