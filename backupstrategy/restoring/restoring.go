// Package restoring parses the BackupClass parameters that control restores.
package restoring

import (
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// ParameterMethod is the default method for RestoreJobs that set none: Replace or Live.
const ParameterMethod = "restore.method"

// Check validates the restore parameters of a BackupClass entry.
func Check(parameters map[string]string) error {
	for name, value := range parameters {
		if !strings.HasPrefix(name, "restore.") {
			continue
		}
		if name != ParameterMethod {
			return fmt.Errorf("parameter %q of the BackupClass is unknown: the only valid name is %s",
				name, ParameterMethod)
		}
		method := strings.TrimSpace(value)
		if !strings.EqualFold(method, "Replace") && !strings.EqualFold(method, "Live") {
			return fmt.Errorf("parameter %q of the BackupClass is %q: use Replace or Live", name, value)
		}
	}
	return nil
}

// Method takes the parameters of each BackupClass entry that uses a strategy. It returns the method that all entries
// agree on, or "" if they differ. If an entry sets Live under a misspelled name, Method returns an invalid method on
// purpose. The restore is then rejected. Otherwise it would fall back on replacing the cluster.
func Method(entries []map[string]string) string {
	for _, parameters := range entries {
		for _, mistake := range spelling.Parameters(parameters) {
			if strings.EqualFold(strings.TrimSpace(parameters[mistake.Name]), "Live") {
				return "misspelled as " + mistake.Name
			}
		}
	}

	method := ""
	for i, parameters := range entries {
		value := strings.TrimSpace(parameters[ParameterMethod])
		if i > 0 && !strings.EqualFold(value, method) {
			return ""
		}
		method = value
	}
	return method
}
