// Package restoreflags converts between the flags of the restore command and spec.options of a RestoreJob. It leaves
// the validation of the values to the controller.
package restoreflags

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
)

// Names of the options that the plugin reads.
const (
	DryRun               = "dryRun"
	ControlPlane         = "controlPlane"
	Prefix               = "prefix"
	FromPrefix           = "fromPrefix"
	IncludeControlPlanes = "includeControlPlanes"
	Method               = "method"
	AllowVolumeDeletion  = "allowVolumeDeletion"
	RequireEmpty         = "requireEmpty"
	SafetySnapshot       = "safetySnapshot"
	PauseControlPlane    = "pauseControlPlane"
	OnlyNamespaces       = "onlyNamespaces"
	OnlyResources        = "onlyResources"
	AddOnly              = "addOnly"
	Undelete             = "undelete"
	PartOfDeletion       = "partOfDeletion"
	RecoveryTime         = "recoveryTime"
	RecoveryRevision     = "recoveryRevision"
)

// valueType says what kind of value an option has.
type valueType int

const (
	textValue valueType = iota
	// offByDefault and onByDefault are the two kinds of switches.
	offByDefault
	onByDefault
	listValue
	objectValue
)

// option is one field of spec.options, with the flag that sets it.
type option struct {
	name  string
	flag  string
	value valueType
	usage string
}

func (o option) isSwitch() bool { return o.value == offByDefault || o.value == onByDefault }

// options has all options of a RestoreJob. Suggested commands have their flags in this order.
var options = []option{
	{
		name: DryRun, flag: "dry-run", value: offByDefault,
		usage: "Only run the checks and print the report",
	},
	{
		name: RecoveryTime, flag: "to", value: textValue,
		usage: "Restore the state at this `time` from the change log, or the latest one",
	},
	{
		name: RecoveryRevision, flag: "to-revision", value: textValue,
		usage: "Restore the state at this etcd `revision` from the change log",
	},
	{
		name: ControlPlane, flag: "control-plane", value: textValue,
		usage: "Restore only this TenantControlPlane, as `name` or namespace/name, into the running etcd",
	},
	{
		name: Prefix, flag: "prefix", value: textValue,
		usage: "Restore only the keys below this `prefix`, into the running etcd",
	},
	{
		name: FromPrefix, flag: "from-prefix", value: textValue,
		usage: "Give the control plane the keys that its deleted predecessor had below this `prefix`",
	},
	{
		name: "controlPlaneUID", flag: "control-plane-uid", value: textValue,
		usage: "Restore only if the control plane has this `UID`, both now and in the Backup",
	},
	{
		name: OnlyNamespaces, flag: "only-namespace", value: listValue,
		usage: "Restore only these `namespaces` of the control plane, with their Namespace objects",
	},
	{
		name: OnlyResources, flag: "only-resource", value: listValue,
		usage: "Restore only objects of these `types` in the control plane, such as configmaps,deploy",
	},
	{
		name: AddOnly, flag: "add-only", value: offByDefault,
		usage: "Only create the control plane's missing objects. Update and delete nothing",
	},
	{
		name: Undelete, flag: "undelete", value: textValue,
		usage: "Do what the command undelete does for this `TYPE/[NAMESPACE/]NAME`, " +
			"and search from the Backup backwards",
	},
	{
		name: PartOfDeletion, flag: "part-of-deletion", value: offByDefault,
		usage: "Report that the undelete brings back only a part of a deletion",
	},
	{
		name: "method", flag: "method", value: textValue,
		usage: "The `method`: Replace recreates the cluster, Live writes into the running one (default: the class's)",
	},
	{
		name: SafetySnapshot, flag: "safety-snapshot", value: onByDefault,
		usage: "Back up the current data first. Without that, no rollback is possible",
	},
	{
		name: "restoreTimeoutSeconds", flag: "deadline", value: textValue,
		usage: "Fail the restore if it takes longer than this `duration` (default 30m)",
	},
	{
		name: IncludeControlPlanes, flag: "include-control-planes", value: listValue,
		usage: "Also restore these recreated or deleted control planes, as `namespace/name`",
	},
	{
		name: "allowUnknownEncryptionKeys", flag: "allow-unknown-encryption-keys", value: offByDefault,
		usage: "Only warn if an API server lacks an encryption key",
	},
	{
		name: AllowVolumeDeletion, flag: "allow-volume-deletion", value: offByDefault,
		usage: "Only warn if Kubernetes would then delete a disk",
	},
	{
		name: PauseControlPlane, flag: "pause-control-plane", value: onByDefault,
		usage: "Live: scale the control plane to zero during the write",
	},
	{
		name: "allowOtherMinor", flag: "allow-other-minor", value: offByDefault,
		usage: "Replace: accept a snapshot of the previous or an unknown etcd minor version",
	},
	{
		name: "restartConsumers", flag: "restart-api-servers", value: onByDefault,
		usage: "Replace: restart the tenant API servers afterwards",
	},
	{
		name: "keepOldVolumes", flag: "keep-old-volumes", value: textValue,
		usage: "Replace: keep the previous volumes for this `duration`, from 1h to 90d",
	},
	{
		name: "skipDownloadCheck", flag: "skip-download-check", value: offByDefault,
		usage: "Replace: do not test in a Pod that a new member can download the snapshot",
	},
	{
		name: RequireEmpty, flag: "require-empty", value: offByDefault,
		usage: "Replace: change nothing if etcd was ever written to",
	},
	{
		name: "unwritten", flag: "unwritten", value: offByDefault,
		usage: "Replace: change nothing if etcd was modified after the Backup",
	},
	{
		name: "storageClassName", flag: "storage-class", value: textValue,
		usage: "Replace: the `name` of the new volumes' StorageClass",
	},
	{
		name: "storageSize", flag: "storage-size", value: textValue,
		usage: "Replace: the `size` of the new volumes, such as 8Gi",
	},
	{
		name: "tls", flag: "tls", value: objectValue,
		usage: "Replace: the whole spec.tls of the new EtcdCluster, as `YAML` or JSON",
	},
}

// Add adds a flag for each option.
func Add(flags *pflag.FlagSet) {
	for _, o := range options {
		switch o.value {
		case offByDefault, onByDefault:
			flags.Bool(o.flag, o.value == onByDefault, o.usage)
		case listValue:
			flags.StringSlice(o.flag, nil, o.usage)
		default:
			flags.String(o.flag, "", o.usage)
		}
		flags.Lookup(o.flag).Annotations = map[string][]string{command.OptionAnnotation: {o.name}}
	}
}

// Options are the fields of spec.options.
type Options map[string]any

// FromFlags returns the options whose flags were set. An empty value is an error, because an unset shell variable must
// not widen the restore.
func FromFlags(flags *pflag.FlagSet) (Options, error) {
	set := Options{}
	for _, o := range options {
		if !flags.Changed(o.flag) {
			continue
		}
		text := flags.Lookup(o.flag).Value.String()
		if strings.TrimSpace(text) == "" {
			return nil, fmt.Errorf("--%s is empty: set a value, or remove the flag", o.flag)
		}
		// Leave out a switch that is off by default and set to false. The controller refuses an option of the other
		// restore method even if it is false.
		if o.value == offByDefault && text == "false" {
			continue
		}

		value, err := o.parse(flags, text)
		if err != nil {
			return nil, fmt.Errorf("--%s is invalid: %w", o.flag, err)
		}
		set[o.name] = value
	}
	return set, nil
}

// parse returns the option's value. text is the value of its flag as a string.
func (o option) parse(flags *pflag.FlagSet, text string) (any, error) {
	switch o.value {
	case textValue:
		return text, nil
	case listValue:
		return flags.GetStringSlice(o.flag)
	case objectValue:
		var fields map[string]any
		err := yaml.Unmarshal([]byte(text), &fields)
		return fields, err
	default:
		return strconv.ParseBool(text)
	}
}

// Raw returns the value of spec.options.
func (o Options) Raw() (*runtime.RawExtension, error) {
	if len(o) == 0 {
		return nil, nil
	}
	raw, err := json.Marshal(o)
	return &runtime.RawExtension{Raw: raw}, err
}

// Of returns the options of a job in the form that FromFlags returns. It makes a relative time absolute, so that it
// still means the same moment later. It returns nil if spec.options is not an object.
func Of(job *backupsv1alpha1.RestoreJob) Options {
	set := Options{}
	if job.Spec.Options != nil {
		if err := json.Unmarshal(job.Spec.Options.Raw, &set); err != nil {
			return nil
		}
	}

	for _, o := range options {
		if value, isSet := set[o.name]; isSet {
			set[o.name] = o.normalize(value, job.CreationTimestamp.Time)
		}
	}
	return set
}

// normalize converts a value from any spelling that a job may use. A relative time counts from the job's creation. A
// value that normalize does not understand is returned unchanged.
func (o option) normalize(value any, created time.Time) any {
	switch {
	case o.isSwitch():
		if on, ok := spelling.Bool(fmt.Sprint(value)); ok {
			return on
		}
	case o.value == listValue:
		return normalizeList(value)
	case o.name == RecoveryTime:
		text, _ := value.(string)
		clock := spelling.Clock{Now: created}
		if absolute, err := clock.Time(text); err == nil {
			return moment.Format(absolute)
		}
	}
	return value
}

// normalizeList returns the names in a string or a JSON array. Each item of an array may hold several names. It returns
// any other value unchanged.
func normalizeList(value any) any {
	switch value := value.(type) {
	case string:
		return spelling.List(value)
	case []any:
		joined := ""
		for _, item := range value {
			joined += fmt.Sprint(item) + ","
		}
		return spelling.List(joined)
	}
	return value
}

// Names returns the value of an option that is a list.
func (o Options) Names(option string) []string {
	names, _ := o[option].([]string)
	return names
}

// Flags returns the flags that set these options. It reports false if flags cannot express all of them. The caller must
// then suggest no command, because a dropped option could widen the restore.
func (o Options) Flags() (flags []string, ok bool) {
	for _, known := range options {
		value, isSet := o[known.name]
		if !isSet {
			continue
		}
		suffix, ok := known.flagSuffix(value)
		if !ok {
			return nil, false
		}
		flags = append(flags, "--"+known.flag+suffix)
	}

	// Of returns nil if it cannot decode spec.options.
	decoded := o != nil
	allAreKnown := len(flags) == len(o)
	return flags, decoded && allAreKnown
}

// flagSuffix returns what follows the name of the flag, such as "=false". It reports false if the flag cannot take the
// value.
func (o option) flagSuffix(value any) (string, bool) {
	switch value := value.(type) {
	case bool:
		if value {
			return "", o.isSwitch()
		}
		return "=false", o.isSwitch()
	case string:
		return "=" + value, !o.isSwitch()
	case float64:
		return "=" + strconv.FormatFloat(value, 'f', -1, 64), o.value == textValue
	case []string:
		return "=" + strings.Join(value, ","), len(value) > 0
	case map[string]any:
		encoded, err := json.Marshal(value)
		if err != nil {
			return "", false
		}
		return "=" + string(encoded), o.value == objectValue
	}
	return "", false
}
