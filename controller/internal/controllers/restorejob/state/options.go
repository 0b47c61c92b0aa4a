package state

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// methods says which restore methods an option applies to.
type methods int

const (
	bothMethods methods = iota
	replaceOnly
	liveOnly
)

// option declares one field of spec.options.
type option struct {
	name    string
	methods methods
	// decode stores the value. Its error completes the sentence "spec.options.NAME …".
	decode func(o *decoded, value json.RawMessage) error
}

// decoded is the result of decoding. The method, control plane and prefix enter Options once they are validated together.
type decoded struct {
	checkpoint.Options
	method, controlPlane, prefix string
	// created is when the options were written, if that is known.
	created time.Time
}

// options declares all options, in the order in which they are validated.
var options = []option{
	{"dryRun", bothMethods, boolean(func(o *decoded, v bool) { o.DryRun = v })},
	{"undelete", liveOnly, decodeUndelete}, // before the options whose defaults it changes
	{"safetySnapshot", bothMethods, boolean(func(o *decoded, v bool) { o.SkipSafetySnapshot = !v })},
	{"allowUnknownEncryptionKeys", bothMethods, boolean(func(o *decoded, v bool) { o.AllowUnknownEncryptionKeys = v })},
	{"recoveryTime", bothMethods, decodeRecoveryTime},
	{"recoveryRevision", bothMethods, decodeRecoveryRevision},
	{"allowOtherMinor", replaceOnly, boolean(func(o *decoded, v bool) { o.AllowOtherMinor = v })},
	{"restartConsumers", replaceOnly, boolean(func(o *decoded, v bool) { o.SkipAPIServerRestart = !v })},
	{"unwritten", replaceOnly, boolean(func(o *decoded, v bool) { o.RequireUnmodified = v })},
	{"pauseControlPlane", liveOnly, boolean(func(o *decoded, v bool) { o.KeepRunning = !v })},
	{"onlyNamespaces", liveOnly, decodeOnlyNamespaces},
	{"onlyResources", liveOnly, decodeOnlyResources},
	{"allowVolumeDeletion", bothMethods, boolean(func(o *decoded, v bool) { o.AllowVolumeDeletion = v })},
	{"addOnly", liveOnly, boolean(func(o *decoded, v bool) { o.AddOnly = v })},
	{"keepOldVolumes", replaceOnly, decodeKeepOldVolumes},
	{"restoreTimeoutSeconds", bothMethods, decodeTimeout},
	{"includeControlPlanes", bothMethods, decodeIncludeControlPlanes},
	{"storageClassName", replaceOnly, decodeStorageClass},
	{"storageSize", replaceOnly, decodeStorageSize},
	{"tls", replaceOnly, decodeTLS},
	{"method", bothMethods, nonEmpty(func(o *decoded, v string) { o.method = v })},
	{"controlPlane", liveOnly, nonEmpty(func(o *decoded, v string) { o.controlPlane = v })},
	{"controlPlaneUID", liveOnly, nonEmpty(func(o *decoded, v string) { o.ControlPlaneUID = v })},
	{"fromPrefix", liveOnly, decodeFromPrefix},
	{"prefix", liveOnly, nonEmpty(func(o *decoded, v string) { o.prefix = v })},
}

// OptionsOf decodes and validates a job's options. The default method applies if they imply none; "" means Replace. A relative time
// counts from the job's creation, so every reconcile gets the same result. The timeout in the result is usable even if there is a problem.
func OptionsOf(job *backupsv1alpha1.RestoreJob, defaultMethod string) (checkpoint.Options, *observed.Problem) {
	return parseOptions(job.Spec.Options, defaultMethod, job.CreationTimestamp.Time)
}

// ParseOptions is OptionsOf for a job that does not exist yet.
func ParseOptions(raw *runtime.RawExtension, defaultMethod string) (checkpoint.Options, *observed.Problem) {
	return parseOptions(raw, defaultMethod, time.Time{})
}

func parseOptions(raw *runtime.RawExtension, defaultMethod string, created time.Time) (checkpoint.Options, *observed.Problem) {
	o := decoded{Options: checkpoint.Options{TimeoutSeconds: int64(DefaultTimeout / time.Second)}, created: created}
	err := o.decode(raw, defaultMethod)
	if err != nil {
		return o.Options, &observed.Problem{Reason: backupsv1alpha1.ReasonOptionsInvalid, Message: err.Error()}
	}
	return o.Options, nil
}

func (o *decoded) decode(raw *runtime.RawExtension, defaultMethod string) error {
	fields, err := knownFields(raw)
	if err != nil {
		return err
	}
	given := map[methods][]string{}
	for _, opt := range options {
		if value, ok := fields[opt.name]; ok {
			if err := opt.decode(o, value); err != nil {
				return fmt.Errorf("spec.options.%s %w", opt.name, err)
			}
			given[opt.methods] = append(given[opt.methods], opt.name)
		}
	}
	if err := cmp.Or(o.checkRecovery(), o.checkUndelete(), o.checkOrigin()); err != nil {
		return err
	}
	live, err := o.isLive(defaultMethod)
	switch {
	case err != nil:
		return err
	case live && len(given[replaceOnly]) > 0:
		return fmt.Errorf("spec.options.%s applies only to a cluster that is replaced, and this restore writes into the running etcd: "+
			"leave it out, or set spec.options.method to Replace, without spec.options.controlPlane and spec.options.prefix",
			slices.Min(given[replaceOnly]))
	case live:
		return o.setScope()
	case len(given[liveOnly]) > 0:
		return fmt.Errorf("spec.options.%s applies only to a single control plane: name it in spec.options.controlPlane, or leave it out",
			slices.Min(given[liveOnly]))
	}
	return nil
}

// knownFields splits spec.options into fields. It refuses unknown ones, since their author relies on them.
// Names must match exactly, because an admission policy checks some of them.
func knownFields(raw *runtime.RawExtension) (map[string]json.RawMessage, error) {
	var fields map[string]json.RawMessage
	if raw != nil && len(raw.Raw) > 0 && json.Unmarshal(raw.Raw, &fields) != nil {
		return nil, errors.New("spec.options is not an object of named options")
	}
	known := make([]string, len(options))
	for i, opt := range options {
		known[i] = opt.name
	}
	slices.Sort(known)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if slices.Contains(known, name) {
			continue
		}
		if meant := spelling.Closest(name, known); meant != "" {
			return nil, fmt.Errorf("spec.options.%s is unknown: write %s", name, meant)
		}
		return nil, fmt.Errorf("spec.options.%s is unknown: remove it; the known options are: %s", name, strings.Join(known, ", "))
	}
	return fields, nil
}

// isLive reports whether the method is Live. A control plane or prefix implies it, since Replace would restore all others too.
func (o *decoded) isLive(defaultMethod string) (bool, error) {
	method, from, partial := o.method, "spec.options.method", o.controlPlane != "" || o.prefix != ""
	if method == "" && !partial {
		method, from = defaultMethod, "spec.options.method is not set, and that of the BackupClass"
	}
	live, replace := strings.EqualFold(method, "Live"), strings.EqualFold(method, "Replace")
	switch {
	case method != "" && !live && !replace:
		return false, fmt.Errorf("%s is %q: must be Replace or Live", from, text.Truncate(method, maxQuoted))
	case o.controlPlane != "" && o.prefix != "":
		return false, errors.New("spec.options.controlPlane and spec.options.prefix are both set: set only one of them")
	case replace && partial:
		return false, errors.New("spec.options.method is Replace, which restores all control planes on this etcd: " +
			"leave it out to restore only one of them, or leave out spec.options.controlPlane and spec.options.prefix")
	}
	return live || partial, nil
}

// setScope sets the control plane or the prefix of a live restore.
func (o *decoded) setScope() error {
	if o.controlPlane != "" {
		if o.ControlPlane = controlPlaneName(o.controlPlane); o.ControlPlane == "" {
			return fmt.Errorf("spec.options.controlPlane is %q: must be the namespace/name of a TenantControlPlane",
				text.Truncate(o.controlPlane, maxQuoted))
		}
		return nil
	}
	o.Prefix = checkpoint.RootPrefix
	for _, part := range splitPath(o.prefix) {
		o.Prefix += part + "/" // without the trailing slash, /a would also match /ab
	}
	if o.AllControlPlanes() && o.KeepRunning {
		return errors.New("spec.options.pauseControlPlane is false, and all control planes are restored: " +
			"name one in spec.options.controlPlane, or leave it out")
	}
	return o.checkSelection()
}

// controlPlaneName normalizes namespace/name or a bare name. It returns "" for anything else.
func controlPlaneName(s string) string {
	if parts := splitPath(s); len(parts) <= 2 {
		return strings.Join(parts, "/")
	}
	return ""
}

func splitPath(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == '/' })
}

// maxQuoted is how many bytes of an invalid value a message repeats.
const maxQuoted = 67

func invalid(value json.RawMessage, want string) error {
	return fmt.Errorf("is %s: must be %s", text.Truncate(string(value), maxQuoted), want)
}

// boolean refuses null and empty values: an incomplete dryRun must not delete anything.
func boolean(set func(*decoded, bool)) func(*decoded, json.RawMessage) error {
	return func(o *decoded, value json.RawMessage) error {
		v, ok := spelling.Bool(scalar(value))
		if !ok {
			return invalid(value, "true or false")
		}
		set(o, v)
		return nil
	}
}

func nonEmpty(set func(*decoded, string)) func(*decoded, json.RawMessage) error {
	return func(o *decoded, value json.RawMessage) error {
		var v string
		if json.Unmarshal(value, &v) != nil || strings.TrimSpace(v) == "" {
			return invalid(value, "a string, or be unset")
		}
		set(o, strings.TrimSpace(v))
		return nil
	}
}

// decodeKeepOldVolumes requires at least an hour, since a shorter time could expire during the restore.
func decodeKeepOldVolumes(o *decoded, value json.RawMessage) error {
	keep, ok := spelling.Duration(scalar(value))
	if !ok || keep < time.Hour || keep > 90*24*time.Hour {
		return invalid(value, `a duration from 1h to 90d, such as "72h" or "30d"`)
	}
	o.KeepVolumesSeconds = int64(keep / time.Second)
	return nil
}

// decodeTimeout accepts whole seconds, as a number or as a duration with a unit. The maximum fits the operator's deadline field.
func decodeTimeout(o *decoded, value json.RawMessage) error {
	const minSeconds, maxSeconds = 10, 7 * 24 * 60 * 60
	seconds, err := strconv.ParseInt(scalar(value), 10, 64)
	if d, ok := spelling.Duration(scalar(value)); err != nil && ok && d%time.Second == 0 {
		seconds = int64(d / time.Second)
	}
	if seconds < minSeconds || seconds > maxSeconds {
		return invalid(value, fmt.Sprintf("a whole number of seconds from %d to %d", minSeconds, maxSeconds))
	}
	o.TimeoutSeconds = seconds
	return nil
}

// decodeIncludeControlPlanes accepts a list of names, or one string of names separated by commas.
func decodeIncludeControlPlanes(o *decoded, value json.RawMessage) error {
	const want = "a list of TenantControlPlanes as namespace/name"
	names, ok := stringList(value)
	if !ok {
		return invalid(value, want)
	}
	for _, name := range names {
		if name = controlPlaneName(name); name == "" {
			return invalid(value, want)
		}
		o.IncludeControlPlanes = append(o.IncludeControlPlanes, name)
	}
	return nil
}

func decodeStorageClass(o *decoded, value json.RawMessage) error {
	if o.StorageClassName = scalar(value); len(validation.IsDNS1123Subdomain(o.StorageClassName)) > 0 {
		return invalid(value, "the name of a StorageClass, or be unset")
	}
	return nil
}

func decodeStorageSize(o *decoded, value json.RawMessage) error {
	if o.StorageSize = strings.ReplaceAll(scalar(value), " ", ""); !validSize(o.StorageSize) {
		return invalid(value, "a Kubernetes quantity such as 2Gi or 2G, without a B")
	}
	return nil
}

// plainSize rules out huge exponents, which take a quantity parser very long.
var plainSize = regexp.MustCompile(`^[0-9.]{1,20}([a-zA-Z]{0,2}|[eE][0-9]{1,2})$`)

func validSize(s string) bool {
	if !plainSize.MatchString(s) {
		return false
	}
	size, err := resource.ParseQuantity(s)
	// ParseQuantity caps a size with a binary suffix at MaxInt64, so that value means overflow too.
	return err == nil && size.CmpInt64(1<<20) >= 0 && size.CmpInt64(math.MaxInt64) < 0
}

func decodeTLS(o *decoded, value json.RawMessage) error {
	var fields map[string]any
	if json.Unmarshal(value, &fields) != nil || len(fields) == 0 {
		return invalid(value, "the new spec.tls of the EtcdCluster, or be unset")
	}
	if err := json.Unmarshal(value, &etcdv1alpha2.TLSSpec{}); err != nil {
		return fmt.Errorf("does not have the form of an EtcdCluster's spec.tls: %w", err)
	}
	o.TLS = string(value)
	return nil
}

// scalar returns a JSON string, number or boolean as trimmed text, and "" for anything else.
func scalar(raw json.RawMessage) string {
	var value any
	if json.Unmarshal(raw, &value) != nil {
		return ""
	}
	switch value := value.(type) {
	case string:
		return strings.TrimSpace(value)
	case float64, bool:
		return string(raw)
	}
	return ""
}
