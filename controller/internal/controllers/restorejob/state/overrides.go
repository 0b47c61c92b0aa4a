package state

import (
	"encoding/json"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// ParseIncludedControlPlanes reads OptionIncludeControlPlanes: a list of names, or one string with names separated by commas.
func ParseIncludedControlPlanes(o *checkpoint.Overrides, fields map[string]json.RawMessage) *observed.Problem {
	raw, given := fields[OptionIncludeControlPlanes]
	if !given {
		return nil
	}
	invalid := optionProblem("spec.options.%s is %s: give a list of TenantControlPlanes as namespace/name",
		OptionIncludeControlPlanes, shorten(string(raw)))
	var names []string
	if json.Unmarshal(raw, &names) != nil {
		var text string
		if json.Unmarshal(raw, &text) != nil {
			return invalid
		}
		names = strings.Split(text, ",")
	}
	for _, name := range names {
		parts := partsOf(strings.TrimSpace(name))
		if len(parts) < 1 || len(parts) > 2 {
			return invalid
		}
		o.IncludeControlPlanes = append(o.IncludeControlPlanes, strings.Join(parts, "/"))
	}
	return nil
}
