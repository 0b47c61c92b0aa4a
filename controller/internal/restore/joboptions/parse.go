package joboptions

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// DefaultTimeout applies to the whole restore.
const DefaultTimeout = 30 * time.Minute

// decodeFunc validates the value of an option and stores it. Its error completes the sentence "spec.options.NAME …".
type decodeFunc func(o *decodedOptions, value json.RawMessage) error

// decodedOptions collects the options of one job while they are decoded.
type decodedOptions struct {
	checkpoint.Options

	// These three options depend on each other. They are kept as the user gave them, and setScope updates Options once
	// they are validated together.
	method       string
	controlPlane string
	prefix       string

	// jobCreatedAt is the time from which a relative recoveryTime counts. It is zero if the job does not exist yet.
	jobCreatedAt time.Time
}

// Of decodes and validates a job's options. The timeout in the result is usable even if there is a problem.
//
// defaultMethod applies if the options imply no method, and "" means Replace. A relative time counts from the job's
// creation, so every reconcile gets the same result.
func Of(job *backupsv1alpha1.RestoreJob, defaultMethod string) (checkpoint.Options, *observed.Problem) {
	return parseOptions(job.Spec.Options, defaultMethod, job.CreationTimestamp.Time)
}

// Parse is Of for a job that does not exist yet.
func Parse(raw *runtime.RawExtension, defaultMethod string) (checkpoint.Options, *observed.Problem) {
	return parseOptions(raw, defaultMethod, time.Time{})
}

func parseOptions(
	raw *runtime.RawExtension, defaultMethod string, jobCreatedAt time.Time,
) (checkpoint.Options, *observed.Problem) {
	o := decodedOptions{
		TimeoutSeconds: int64(DefaultTimeout / time.Second),
		jobCreatedAt:   jobCreatedAt,
	}
	if err := o.decode(raw, defaultMethod); err != nil {
		return o.Options, &observed.Problem{Reason: backupsv1alpha1.ReasonOptionsInvalid, Message: err.Error()}
	}
	return o.Options, nil
}

// decode first decodes each option separately, and then checks that the options fit each other and the method. For a
// live restore, it also sets the control plane or the prefix.
func (o *decodedOptions) decode(raw *runtime.RawExtension, defaultMethod string) error {
	fields, err := knownFields(raw)
	if err != nil {
		return err
	}

	given := map[methods][]string{}
	for _, opt := range All {
		value, isSet := fields[opt.Name]
		if !isSet {
			continue
		}
		if err := opt.decode(o, value); err != nil {
			return fmt.Errorf("spec.options.%s %w", opt.Name, err)
		}
		given[opt.methods] = append(given[opt.methods], opt.Name)
	}

	if err := o.checkRecovery(); err != nil {
		return err
	}
	if err := o.checkUndelete(); err != nil {
		return err
	}
	if err := o.checkOrigin(); err != nil {
		return err
	}

	live, err := o.isLive(defaultMethod)
	if err != nil {
		return err
	}
	if !live {
		if len(given[liveOnly]) > 0 {
			return needsSingleControlPlane(slices.Min(given[liveOnly]))
		}
		return nil
	}
	if len(given[replaceOnly]) > 0 {
		return fmt.Errorf("spec.options.%s applies only to a cluster that is replaced, "+
			"and this restore writes into the running etcd: leave it out, or set spec.options.method to Replace, "+
			"without spec.options.controlPlane and spec.options.prefix", slices.Min(given[replaceOnly]))
	}
	return o.setScope()
}

// knownFields splits spec.options into fields. It refuses an unknown field, because the job's author expects it to have
// an effect. Names are case-sensitive, because an admission policy checks some options by their exact names.
func knownFields(raw *runtime.RawExtension) (map[string]json.RawMessage, error) {
	var fields map[string]json.RawMessage
	if raw != nil && len(raw.Raw) > 0 {
		if err := json.Unmarshal(raw.Raw, &fields); err != nil {
			return nil, errors.New("spec.options is not an object of named options")
		}
	}

	known := Names()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if slices.Contains(known, name) {
			continue
		}
		if meant := spelling.Closest(name, known); meant != "" {
			return nil, fmt.Errorf("spec.options.%s is unknown: write %s", name, meant)
		}
		return nil, fmt.Errorf("spec.options.%s is unknown: remove it; the known options are: %s",
			name, strings.Join(known, ", "))
	}
	return fields, nil
}

// isLive reports whether the method is Live. Naming a control plane or a prefix implies Live, since Replace would
// restore all other control planes too.
func (o *decodedOptions) isLive(defaultMethod string) (bool, error) {
	hasScope := o.controlPlane != "" || o.prefix != ""

	method := o.method
	methodSource := "spec.options.method"
	if method == "" && !hasScope {
		method = defaultMethod
		methodSource = "spec.options.method is not set, and that of the BackupClass"
	}

	live := strings.EqualFold(method, "Live")
	replace := strings.EqualFold(method, "Replace")
	validMethod := method == "" || live || replace
	switch {
	case !validMethod:
		return false, fmt.Errorf("%s is %q: must be Replace or Live", methodSource, text.Truncate(method, maxQuoted))
	case o.controlPlane != "" && o.prefix != "":
		return false, errors.New("spec.options.controlPlane and spec.options.prefix are both set: set only one of them")
	case replace && hasScope:
		return false, errors.New("spec.options.method is Replace, which restores all control planes on this etcd: " +
			"leave it out to restore only one of them, or leave out spec.options.controlPlane and spec.options.prefix")
	}
	return live || hasScope, nil
}

// setScope sets the control plane or the prefix of a live restore. Without either option, the restore covers all
// control planes.
func (o *decodedOptions) setScope() error {
	if o.controlPlane != "" {
		o.ControlPlane = controlPlaneName(o.controlPlane)
		if o.ControlPlane == "" {
			return fmt.Errorf("spec.options.controlPlane is %q: must be the namespace/name of a TenantControlPlane",
				text.Truncate(o.controlPlane, maxQuoted))
		}
		return nil
	}

	o.Prefix = checkpoint.RootPrefix
	for _, part := range splitPath(o.prefix) {
		o.Prefix += part + "/" // Without the trailing slash, /a would also match /ab.
	}

	if o.AllControlPlanes() && o.KeepRunning {
		return errors.New("spec.options.pauseControlPlane is false, and all control planes are restored: " +
			"name one in spec.options.controlPlane, or leave it out")
	}
	return o.checkSelection()
}

// controlPlaneName normalizes namespace/name or a bare name. It returns "" for anything else.
func controlPlaneName(name string) string {
	parts := splitPath(name)
	if len(parts) > 2 {
		return ""
	}
	return strings.Join(parts, "/")
}

// splitPath splits a path at its slashes, and drops empty parts.
func splitPath(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}
