// Package restoreflags converts between the flags of the restore command and spec.options of a RestoreJob. It leaves
// the validation of the values to the controller.
package restoreflags

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
)

// Names of the options that the plugin reads.
const (
	DryRun               = joboptions.DryRun
	ControlPlane         = joboptions.ControlPlane
	Prefix               = joboptions.Prefix
	FromPrefix           = joboptions.FromPrefix
	IncludeControlPlanes = joboptions.IncludeControlPlanes
	Method               = joboptions.Method
	AllowVolumeDeletion  = joboptions.AllowVolumeDeletion
	RequireEmpty         = joboptions.RequireEmpty
	SafetySnapshot       = joboptions.SafetySnapshot
	KeepOldVolumes       = joboptions.KeepOldVolumes
	PauseControlPlane    = joboptions.PauseControlPlane
	OnlyNamespaces       = joboptions.OnlyNamespaces
	OnlyResources        = joboptions.OnlyResources
	AddOnly              = joboptions.AddOnly
	Undelete             = joboptions.Undelete
	PartOfDeletion       = joboptions.PartOfDeletion
	RecoveryTime         = joboptions.RecoveryTime
	RecoveryRevision     = joboptions.RecoveryRevision
)

// Add adds a flag for each option.
func Add(flags *pflag.FlagSet) {
	for _, o := range joboptions.All {
		switch o.Type {
		case joboptions.OffByDefault, joboptions.OnByDefault:
			flags.Bool(o.Flag, o.Type == joboptions.OnByDefault, o.Usage)
		case joboptions.List:
			flags.StringSlice(o.Flag, nil, o.Usage)
		default:
			flags.String(o.Flag, "", o.Usage)
		}
		flags.Lookup(o.Flag).Annotations = map[string][]string{command.OptionAnnotation: {o.Name}}
	}
}

// Options are the fields of spec.options.
type Options = joboptions.Fields

// Of returns the options of a job in the form that FromFlags returns.
func Of(job *backupsv1alpha1.RestoreJob) Options { return joboptions.FieldsOf(job) }

// FromFlags returns the options whose flags were set. An empty value is an error, because an unset shell variable must
// not widen the restore.
func FromFlags(flags *pflag.FlagSet) (Options, error) {
	set := Options{}
	for _, o := range joboptions.All {
		if !flags.Changed(o.Flag) {
			continue
		}
		text := flags.Lookup(o.Flag).Value.String()
		if strings.TrimSpace(text) == "" {
			return nil, fmt.Errorf("--%s is empty: set a value, or remove the flag", o.Flag)
		}
		// Leave out a switch that is off by default and set to false. The controller refuses an option of the other
		// restore method even if it is false.
		if o.Type == joboptions.OffByDefault && text == "false" {
			continue
		}

		value, err := parseFlag(o, flags, text)
		if err != nil {
			return nil, fmt.Errorf("--%s is invalid: %w", o.Flag, err)
		}
		set[o.Name] = value
	}
	return set, nil
}

// parseFlag returns an option's value. text is the value of its flag as a string.
func parseFlag(o joboptions.Option, flags *pflag.FlagSet, text string) (any, error) {
	switch o.Type {
	case joboptions.Text:
		return text, nil
	case joboptions.List:
		return flags.GetStringSlice(o.Flag)
	case joboptions.Object:
		var fields map[string]any
		err := yaml.Unmarshal([]byte(text), &fields)
		return fields, err
	default:
		return strconv.ParseBool(text)
	}
}
