// Package restoreflags converts between the flags of the restore command and spec.options of a RestoreJob. The controller validates the
// values.
package restoreflags

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

// Names of the options that the plugin reads.
const (
	DryRun            = "dryRun"
	ControlPlane      = "controlPlane"
	Prefix            = "prefix"
	SafetySnapshot    = "safetySnapshot"
	PauseControlPlane = "pauseControlPlane"
	OnlyNamespaces    = "onlyNamespaces"
	OnlyResources     = "onlyResources"
	AddOnly           = "addOnly"
	RecoveryTime      = "recoveryTime"
	RecoveryRevision  = "recoveryRevision"
)

type valueType int

const (
	text valueType = iota
	offByDefault
	onByDefault
	list
	object
)

type option struct {
	name, flag string
	value      valueType
	usage      string
}

var options = []option{
	{DryRun, "dry-run", offByDefault, "Only run the checks and print the report"},
	{RecoveryTime, "to", text, "Restore the state at this `time` from the change log, or the latest one"},
	{RecoveryRevision, "to-revision", text, "Restore the state at this etcd `revision` from the change log"},
	{ControlPlane, "control-plane", text, "Restore only this TenantControlPlane, as `name` or namespace/name, into the running etcd"},
	{Prefix, "prefix", text, "Restore only the keys below this `prefix`, into the running etcd"},
	{OnlyNamespaces, "only-namespace", list, "Restore only these `namespaces` of the control plane, with their Namespace objects"},
	{OnlyResources, "only-resource", list, "Restore only objects of these `types` in the control plane, such as configmaps,deploy"},
	{AddOnly, "add-only", offByDefault, "Only create the control plane's missing objects. Update and delete nothing"},
	{"method", "method", text, "The `method`: Replace recreates the cluster, Live writes into the running one (default: the class's)"},
	{SafetySnapshot, "safety-snapshot", onByDefault, "Back up the current data first. Without that, no rollback is possible"},
	{"restoreTimeoutSeconds", "deadline", text, "Fail the restore if it takes longer than this `duration` (default 30m)"},
	{"includeControlPlanes", "include-control-planes", list, "Also restore these recreated or deleted control planes, as `namespace/name`"},
	{"allowUnknownEncryptionKeys", "allow-unknown-encryption-keys", offByDefault, "Only warn if an API server lacks an encryption key"},
	{"allowVolumeDeletion", "allow-volume-deletion", offByDefault, "Only warn if Kubernetes would then delete a disk"},
	{PauseControlPlane, "pause-control-plane", onByDefault, "Live: scale the control plane to zero during the write"},
	{"allowOtherMinor", "allow-other-minor", offByDefault, "Replace: accept a snapshot of the previous or an unknown etcd minor version"},
	{"restartConsumers", "restart-api-servers", onByDefault, "Replace: restart the tenant API servers afterwards"},
	{"keepOldVolumes", "keep-old-volumes", text, "Replace: keep the previous volumes for this `duration`, from 1h to 90d"},
	{"unwritten", "unwritten", offByDefault, "Replace: change nothing if etcd was modified after the Backup"},
	{"storageClassName", "storage-class", text, "Replace: the `name` of the new volumes' StorageClass"},
	{"storageSize", "storage-size", text, "Replace: the `size` of the new volumes, such as 8Gi"},
	{"tls", "tls", object, "Replace: the whole spec.tls of the new EtcdCluster, as `YAML` or JSON"},
}

// Add adds a flag for each option.
func Add(flags *pflag.FlagSet) {
	for _, o := range options {
		switch o.value {
		case offByDefault, onByDefault:
			flags.Bool(o.flag, o.value == onByDefault, o.usage)
		case list:
			flags.StringSlice(o.flag, nil, o.usage)
		default:
			flags.String(o.flag, "", o.usage)
		}
	}
}

// Options are the fields of spec.options.
type Options map[string]any

// FromFlags returns the options whose flags were set. An empty value is an error: an unset shell variable must not widen the restore.
func FromFlags(flags *pflag.FlagSet) (Options, error) {
	set := Options{}
	for _, o := range options {
		if !flags.Changed(o.flag) {
			continue
		}
		value := flags.Lookup(o.flag).Value.String()
		var err error
		switch {
		case strings.TrimSpace(value) == "":
			return nil, fmt.Errorf("--%s is empty: give a value, or leave the flag out", o.flag)
		case o.value == text:
			set[o.name] = value
		case o.value == list:
			set[o.name], err = flags.GetStringSlice(o.flag)
		case o.value == object:
			var fields map[string]any
			err = yaml.Unmarshal([]byte(value), &fields)
			set[o.name] = fields
		default:
			set[o.name], err = strconv.ParseBool(value)
		}
		if err != nil {
			return nil, fmt.Errorf("--%s is invalid: %w", o.flag, err)
		}
	}
	return set, nil
}

// Raw returns the value of spec.options.
func (o Options) Raw() (*runtime.RawExtension, error) {
	if len(o) == 0 {
		return nil, nil
	}
	raw, err := json.Marshal(o)
	return &runtime.RawExtension{Raw: raw}, err
}

// ToFlags returns the flags that repeat spec.options. It reports false if they cannot, since a dropped option could widen the restore.
func ToFlags(raw *runtime.RawExtension) (flags []string, ok bool) {
	var set Options
	if raw != nil && json.Unmarshal(raw.Raw, &set) != nil {
		return nil, false
	}
	for _, o := range options {
		value, isSet := set[o.name]
		if !isSet {
			continue
		}
		s, ok := o.format(value)
		if !ok {
			return nil, false
		}
		flags = append(flags, "--"+o.flag+s)
	}
	return flags, len(flags) == len(set)
}

// format returns what follows the name of the flag.
func (o option) format(value any) (string, bool) {
	isBool := o.value == offByDefault || o.value == onByDefault
	switch value := value.(type) {
	case bool:
		if value {
			return "", isBool
		}
		return "=false", isBool
	case string:
		_, err := strconv.ParseBool(value)
		return "=" + value, !isBool || err == nil
	case float64:
		return "=" + strconv.FormatFloat(value, 'f', -1, 64), o.value == text
	case []any:
		names := make([]string, len(value))
		for i, name := range value {
			names[i] = fmt.Sprint(name)
		}
		return "=" + strings.Join(names, ","), o.value == list && len(names) > 0
	case map[string]any:
		encoded, err := json.Marshal(value)
		return "=" + string(encoded), o.value == object && err == nil
	}
	return "", false
}

var optionPath = regexp.MustCompile(`spec\.options\.\w+`)

// Reword replaces the names of options in a message of the controller with those of their flags.
func Reword(message string) string {
	return optionPath.ReplaceAllStringFunc(message, func(path string) string {
		for _, o := range options {
			if path == "spec.options."+o.name {
				return "--" + o.flag
			}
		}
		return path
	})
}
