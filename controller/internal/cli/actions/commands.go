// Package actions has the plugin's commands that create, follow and explain operations. An operation is a BackupJob, a
// RestoreJob or an EtcdOpsRequest. The last is called a request for short.
package actions

import (
	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// Commands returns the commands of this package.
func Commands(env *command.Env) []*cobra.Command {
	return []*cobra.Command{
		backupCommand(env),
		verifyCommand(env),
		restoreCommand(env),
		undeleteCommand(env),
		opsCommand(env),
		followCommand(env),
		whyCommand(env),
	}
}
