package joboptions

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Fields are the fields of spec.options, without validation.
type Fields map[string]any

// Raw returns the value of spec.options.
func (o Fields) Raw() (*runtime.RawExtension, error) {
	if len(o) == 0 {
		return nil, nil
	}
	raw, err := json.Marshal(o)
	return &runtime.RawExtension{Raw: raw}, err
}

// FieldsOf returns the options of a job in the form that flags give them. It makes a relative time absolute, so that
// it still means the same moment later. It returns nil if spec.options is not an object.
func FieldsOf(job *backupsv1alpha1.RestoreJob) Fields {
	set := Fields{}
	if job.Spec.Options != nil {
		if err := json.Unmarshal(job.Spec.Options.Raw, &set); err != nil {
			return nil
		}
	}

	for _, o := range All {
		if value, isSet := set[o.Name]; isSet {
			set[o.Name] = o.normalize(value, job.CreationTimestamp.Time)
		}
	}
	return set
}

// normalize converts a value from any spelling that a job may use. A relative time counts from the job's creation. A
// value that normalize does not understand is returned unchanged.
func (o Option) normalize(value any, created time.Time) any {
	switch {
	case o.IsSwitch():
		if on, ok := spelling.Bool(fmt.Sprint(value)); ok {
			return on
		}
	case o.Type == List:
		return normalizeList(value)
	case o.Name == RecoveryTime:
		written, _ := value.(string)
		clock := spelling.Clock{Now: created}
		if absolute, err := clock.Time(written); err == nil {
			return text.ExactTime(absolute)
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
		var joined strings.Builder
		for _, item := range value {
			joined.WriteString(fmt.Sprint(item) + ",")
		}
		return spelling.List(joined.String())
	}
	return value
}

// Names returns the value of an option that is a list.
func (o Fields) Names(option string) []string {
	names, _ := o[option].([]string)
	return names
}

// Flags returns the flags that set these options. It reports false if flags cannot express all of them. The caller must
// then suggest no command, because a dropped option could widen the restore.
func (o Fields) Flags() (flags []string, ok bool) {
	for _, known := range All {
		value, isSet := o[known.Name]
		if !isSet {
			continue
		}
		suffix, ok := known.flagSuffix(value)
		if !ok {
			return nil, false
		}
		flags = append(flags, "--"+known.Flag+suffix)
	}

	// FieldsOf returns nil if it cannot decode spec.options.
	decoded := o != nil
	allAreKnown := len(flags) == len(o)
	return flags, decoded && allAreKnown
}

// flagSuffix returns what follows the name of the flag, such as "=false". It reports false if the flag cannot take the
// value.
func (o Option) flagSuffix(value any) (string, bool) {
	switch value := value.(type) {
	case bool:
		if value {
			return "", o.IsSwitch()
		}
		return "=false", o.IsSwitch()
	case string:
		return "=" + value, !o.IsSwitch()
	case float64:
		return "=" + strconv.FormatFloat(value, 'f', -1, 64), o.Type == Text
	case []string:
		return "=" + strings.Join(value, ","), len(value) > 0
	case map[string]any:
		encoded, err := json.Marshal(value)
		if err != nil {
			return "", false
		}
		return "=" + string(encoded), o.Type == Object
	}
	return "", false
}

// FlagsWithTarget returns the flags that repeat a job with another target, and not as a dry run. It reports false if
// flags cannot express the job's options.
func FlagsWithTarget(job *backupsv1alpha1.RestoreJob, target changelog.Target) (flags []string, ok bool) {
	options := FieldsOf(job)
	if options == nil {
		return nil, false
	}
	delete(options, DryRun)
	delete(options, RecoveryTime)
	delete(options, RecoveryRevision)

	if target.Latest {
		options[RecoveryTime] = checkpoint.RecoveryLatest
	} else {
		options[RecoveryRevision] = strconv.FormatInt(target.Revision, 10)
	}
	return options.Flags()
}
