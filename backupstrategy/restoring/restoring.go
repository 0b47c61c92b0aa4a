// Package restoring reads from the parameters of BackupClasses how their Backups are restored.
package restoring

import (
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// ParameterMethod is how RestoreJobs restore that do not say it themselves: Replace or Live.
const ParameterMethod = "restore.method"

// Check says what is wrong with the parameters of a row.
func Check(parameters map[string]string) error {
	for name, value := range parameters {
		method := strings.TrimSpace(value)
		switch {
		case !strings.HasPrefix(name, "restore."):
		case name != ParameterMethod:
			return fmt.Errorf("parameter %q of the BackupClass is not known: there is %s", name, ParameterMethod)
		case !strings.EqualFold(method, "Replace") && !strings.EqualFold(method, "Live"):
			return fmt.Errorf("parameter %q of the BackupClass is %q: give Replace or Live", name, value)
		}
	}
	return nil
}

// Method is what all rows say that lead to a strategy; empty where they do not agree. If a row asks for Live under a misspelled name,
// the result is no valid method, so that a restore is refused instead of replacing the cluster.
func Method(rows []map[string]string) string {
	for _, parameters := range rows {
		for _, mistake := range spelling.Parameters(parameters) {
			if strings.EqualFold(strings.TrimSpace(parameters[mistake.Name]), "Live") {
				return "misspelled as " + mistake.Name
			}
		}
	}
	method := ""
	for i, parameters := range rows {
		says := strings.TrimSpace(parameters[ParameterMethod])
		if i > 0 && !strings.EqualFold(says, method) {
			return ""
		}
		method = says
	}
	return method
}
