// Package restoreflags converts between the flags of the restore command and spec.options of a RestoreJob. The controller validates the
// values.
package restoreflags

import (
	"encoding/json"
	"fmt"
	"regexp"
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
	SafetySnapshot       = "safetySnapshot"
	PauseControlPlane    = "pauseControlPlane"
	OnlyNamespaces       = "onlyNamespaces"
	OnlyResources        = "onlyResources"
	AddOnly              = "addOnly"
	Undelete             = "undelete"
	RecoveryTime         = "recoveryTime"
	RecoveryRevision     = "recoveryRevision"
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
	{FromPrefix, "from-prefix", text, "Give the control plane the keys that its deleted predecessor had below this `prefix`"},
	{"controlPlaneUID", "control-plane-uid", text, "Restore only if the control plane has this `UID`, both now and in the Backup"},
	{OnlyNamespaces, "only-namespace", list, "Restore only these `namespaces` of the control plane, with their Namespace objects"},
	{OnlyResources, "only-resource", list, "Restore only objects of these `types` in the control plane, such as configmaps,deploy"},
	{AddOnly, "add-only", offByDefault, "Only create the control plane's missing objects. Update and delete nothing"},
	{Undelete, "undelete", text, "Do what the command undelete does for this `TYPE/[NAMESPACE/]NAME`, and search from the Backup backwards"},
	{"method", "method", text, "The `method`: Replace recreates the cluster, Live writes into the running one (default: the class's)"},
	{SafetySnapshot, "safety-snapshot", onByDefault, "Back up the current data first. Without that, no rollback is possible"},
	{"restoreTimeoutSeconds", "deadline", text, "Fail the restore if it takes longer than this `duration` (default 30m)"},
	{IncludeControlPlanes, "include-control-planes", list, "Also restore these recreated or deleted control planes, as `namespace/name`"},
	{"allowUnknownEncryptionKeys", "allow-unknown-encryption-keys", offByDefault, "Only warn if an API server lacks an encryption key"},
	{AllowVolumeDeletion, "allow-volume-deletion", offByDefault, "Only warn if Kubernetes would then delete a disk"},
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
		flags.Lookup(o.flag).Annotations = map[string][]string{command.OptionAnnotation: {o.name}}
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
			return nil, fmt.Errorf("--%s is empty: set a value, or remove the flag", o.flag)
		case o.value == offByDefault && value == "false": // the controller would refuse it for the other method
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

// Of returns the options of a job in the form that flags give them. A relative time is made absolute, so that it means the same later.
// It returns nil if they are not an object.
func Of(job *backupsv1alpha1.RestoreJob) Options {
	set := Options{}
	if raw := job.Spec.Options; raw != nil && json.Unmarshal(raw.Raw, &set) != nil {
		return nil
	}
	for _, o := range options {
		if value, isSet := set[o.name]; isSet {
			set[o.name] = o.normalize(value, job.CreationTimestamp.Time)
		}
	}
	return set
}

// normalize returns a value that it does not understand unchanged.
func (o option) normalize(value any, created time.Time) any {
	s, isString := value.(string)
	if items, isList := value.([]any); isList && o.value == list {
		for _, item := range items {
			s += fmt.Sprint(item) + ","
		}
		isString = true
	}
	switch {
	case o.value == offByDefault || o.value == onByDefault:
		if b, ok := spelling.Bool(fmt.Sprint(value)); ok {
			return b
		}
	case o.value == list && isString:
		return spelling.List(s)
	case o.name == RecoveryTime:
		if t, err := (spelling.Clock{Now: created}).Time(s); err == nil {
			return moment.Format(t)
		}
	}
	return value
}

// Names returns the value of an option that is a list.
func (o Options) Names(option string) []string {
	names, _ := o[option].([]string)
	return names
}

// Flags returns the flags that repeat the options. It reports false if they cannot, since a dropped option could widen the restore.
func (o Options) Flags() (flags []string, ok bool) {
	for _, each := range options {
		value, isSet := o[each.name]
		if !isSet {
			continue
		}
		s, ok := each.format(value)
		if !ok {
			return nil, false
		}
		flags = append(flags, "--"+each.flag+s)
	}
	return flags, o != nil && len(flags) == len(o)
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
		return "=" + value, !isBool
	case float64:
		return "=" + strconv.FormatFloat(value, 'f', -1, 64), o.value == text
	case []string:
		return "=" + strings.Join(value, ","), len(value) > 0
	case map[string]any:
		encoded, err := json.Marshal(value)
		return "=" + string(encoded), o.value == object && err == nil
	}
	return "", false
}

// mention matches an option in a message, and the value that the message proposes. Without its path, only a name in camel case counts.
var mention = regexp.MustCompile(`(?:spec\.options\.(\w+)|( )([a-z]+[A-Z]\w*))(?:(?: to|:) (true|false|Replace|Live)\b)?`)

// Reword returns a function that replaces the options in a message of the controller with their flags, if a command has those.
func Reword(flags *pflag.FlagSet) func(string) string {
	flagOf := map[string]string{}
	flags.VisitAll(func(f *pflag.Flag) {
		for _, name := range f.Annotations[command.OptionAnnotation] {
			flagOf[name] = "--" + f.Name
		}
	})
	return func(message string) string {
		return mention.ReplaceAllStringFunc(message, func(found string) string {
			m := mention.FindStringSubmatch(found)
			switch flag := flagOf[m[1]+m[3]]; {
			case flag == "" || m[3] == "storageClassName": // that is also a field of claims
				return found
			case m[4] == "" || m[4] == "true":
				return m[2] + flag
			default:
				return m[2] + flag + "=" + m[4]
			}
		})
	}
}
