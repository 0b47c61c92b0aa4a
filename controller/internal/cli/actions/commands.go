// Package actions has the plugin's commands that create and follow operations.
package actions

import (
	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// Commands returns the commands of this package.
func Commands(*command.Env) []*cobra.Command { return nil }
