package state

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// optionTimeout is spec.options.restoreTimeoutSeconds: how long the whole restore may take, in whole seconds.
const optionTimeout = "restoreTimeoutSeconds"

// optionAllowOtherMinor is spec.options.allowOtherMinor: true accepts a snapshot of the etcd minor before the cluster's, or of an unknown one.
const optionAllowOtherMinor = "allowOtherMinor"

// optionDryRun is spec.options.dryRun: true stops after the report, with nothing changed.
const optionDryRun = "dryRun"

// OptionRestartConsumers is spec.options.restartConsumers: false leaves the API servers of TenantControlPlanes alone after the restore.
const OptionRestartConsumers = "restartConsumers"

// optionSafetySnapshot is spec.options.safetySnapshot: false restores without a copy of the live cluster.
const optionSafetySnapshot = "safetySnapshot"

// optionKeepVolumes is spec.options.keepOldVolumes: how long the volumes of the live cluster outlive it, such as 72h.
const optionKeepVolumes = "keepOldVolumes"

// optionUnwritten is spec.options.unwritten: true deletes nothing if something was written since the Backup.
const optionUnwritten = "unwritten"

// optionStorageClass is spec.options.storageClassName: the class of the new volumes.
const optionStorageClass = "storageClassName"

// optionStorageSize is spec.options.storageSize: the size of the new volumes.
const optionStorageSize = "storageSize"

// optionTLS is spec.options.tls: what the new cluster has as spec.tls.
const optionTLS = "tls"

// OptionAllowUnknownEncryptionKeys restores values that the API servers may be unable to decrypt.
const OptionAllowUnknownEncryptionKeys = "allowUnknownEncryptionKeys"

// OptionIncludeControlPlanes names recreated or deleted control planes that are restored too.
const OptionIncludeControlPlanes = "includeControlPlanes"

var knownOptions = []string{
	optionAllowOtherMinor, optionControlPlane, optionDryRun, optionKeepVolumes, optionMethod, optionPause, optionPrefix, OptionRestartConsumers, optionTimeout, optionSafetySnapshot,
	optionStorageClass, optionStorageSize, optionTLS, optionUnwritten, OptionAllowUnknownEncryptionKeys, OptionIncludeControlPlanes,
}

// optionMethod is spec.options.method: Replace makes the cluster anew, Live writes into the running one.
const optionMethod = "method"

// optionControlPlane is spec.options.controlPlane: namespace/name of the one TenantControlPlane that is restored.
const optionControlPlane = "controlPlane"

// optionPrefix is spec.options.prefix: that of the API servers whose keys are restored.
const optionPrefix = "prefix"

// optionPause is spec.options.pauseControlPlane: false leaves the control plane running while it is restored.
const optionPause = "pauseControlPlane"

// Limits of optionTimeout. The upper one fits into the operator's own deadline field by far.
const (
	minTimeoutSeconds = 10
	maxTimeoutSeconds = 7 * 24 * 60 * 60
)

// fieldsOf takes spec.options apart. An option that nobody reads is refused: whoever wrote it relies on it.
func fieldsOf(raw *runtime.RawExtension) (map[string]json.RawMessage, *observed.Problem) {
	if raw == nil || len(raw.Raw) == 0 {
		return nil, nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(raw.Raw, &fields); err != nil {
		return nil, optionProblem("spec.options is no object of named options")
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		// Names must be exact: an admission policy looks for some of them.
		if slices.Contains(knownOptions, name) {
			continue
		}
		if meant := spelling.Closest(name, knownOptions); meant != "" {
			return nil, optionProblem("spec.options.%s is unknown: write %s", name, meant)
		}
		return nil, optionProblem("spec.options.%s is unknown: remove it; the known options are: %s", name, strings.Join(knownOptions, ", "))
	}
	return fields, nil
}

// ParseOptions reads spec.options. The method counts where they name none; empty is Replace.
func ParseOptions(raw *runtime.RawExtension, method string) (checkpoint.Options, *observed.Problem) {
	o := checkpoint.Options{TimeoutSeconds: int64(DefaultTimeout / time.Second)}
	fields, problem := fieldsOf(raw)
	if problem != nil {
		return o, problem
	}
	restart, copied, pause := true, true, true
	for name, to := range map[string]*bool{
		optionAllowOtherMinor: &o.AllowOtherMinor, optionDryRun: &o.DryRun, OptionRestartConsumers: &restart, optionSafetySnapshot: &copied, optionPause: &pause, optionUnwritten: &o.Unwritten,
		OptionAllowUnknownEncryptionKeys: &o.AllowUnknownEncryptionKeys,
	} {
		if value, ok := fields[name]; ok {
			if *to, ok = spelling.Bool(scalar(value)); !ok { // a dry run that somebody forgot to spell out must not delete anything
				return o, optionProblem("spec.options.%s is %s: give true or false", name, shorten(string(value)))
			}
		}
	}
	o.KeepConsumers, o.NoSafety, o.Awake = !restart, !copied, !pause
	if value, ok := fields[optionKeepVolumes]; ok {
		keep, problem := keepVolumes(value)
		if problem != nil {
			return o, problem
		}
		o.KeepVolumesSeconds = int64(keep / time.Second)
	}
	if value, ok := fields[optionTimeout]; ok {
		seconds := secondsOf(scalar(value))
		if seconds < minTimeoutSeconds || seconds > maxTimeoutSeconds {
			return o, optionProblem("spec.options.%s is %s: give a whole number of seconds from %d to %d", optionTimeout, shorten(string(value)), minTimeoutSeconds, maxTimeoutSeconds)
		}
		o.TimeoutSeconds = seconds
	}
	if problem := ParseIncludedControlPlanes(&o.Overrides, fields); problem != nil {
		return o, problem
	}
	if problem := changesOf(&o, fields); problem != nil {
		return o, problem
	}
	return o, liveOptions(&o, fields, method)
}

// secondsOf reads a whole number of seconds, or a duration with a unit. It returns 0 for anything else.
func secondsOf(text string) int64 {
	if seconds, err := strconv.ParseInt(text, 10, 64); err == nil {
		return seconds
	}
	if d, ok := spelling.Duration(text); ok && d%time.Second == 0 {
		return int64(d / time.Second)
	}
	return 0
}

func optionProblem(format string, args ...any) *observed.Problem {
	return &observed.Problem{Reason: backupsv1alpha1.ReasonOptionsInvalid, Message: fmt.Sprintf(format, args...)}
}

func shorten(s string) string {
	const most = 64
	if runes := []rune(s); len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return s
}
