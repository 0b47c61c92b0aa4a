package delegation

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// restoreOptions are the fields of a RestoreJob's spec.options.
type restoreOptions map[string]any

// optionsOf returns a job's options, or a terminal error if one of them is not allowed. It makes a relative
// recoveryTime absolute, because the delegate may be created much later than the job.
func optionsOf(job *backupsv1alpha1.RestoreJob) (restoreOptions, error) {
	var given map[string]any
	if encoded := job.Spec.Options; encoded != nil && len(encoded.Raw) > 0 {
		if err := utiljson.Unmarshal(encoded.Raw, &given); err != nil {
			return nil, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid,
				"spec.options is not an object of named options")
		}
	}

	// The delegate, which is the RestoreJob of the etcd, validates the values.
	allowedOptions := joboptions.NamesForApplications()
	options := restoreOptions{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(allowedOptions, name) {
			return nil, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid,
				"spec.options.%.80s cannot be set for a Kubernetes application, "+
					"whose restore covers only its own control plane: leave it out. Its options are: %s",
				name, strings.Join(allowedOptions, ", "))
		}
		options[name] = given[name]
	}

	recoveryTime := options.text(joboptions.RecoveryTime)
	clock := spelling.Clock{Now: job.CreationTimestamp.Time}
	if absolute, err := clock.Time(recoveryTime); err == nil {
		options[joboptions.RecoveryTime] = text.ExactTime(absolute)
	} else if strings.EqualFold(recoveryTime, checkpoint.RecoveryLatest) {
		options[joboptions.RecoveryTime] = checkpoint.RecoveryLatest
	}
	return options, nil
}

// with returns a copy of the options that has one more.
func (o restoreOptions) with(name string, value any) restoreOptions {
	extended := maps.Clone(o)
	extended[name] = value
	return extended
}

// text returns the value of an option as text, or "" if it is not set.
func (o restoreOptions) text(name string) string {
	if o[name] == nil {
		return ""
	}
	return strings.TrimSpace(fmt.Sprint(o[name]))
}

// decoded returns the options with their defaults, as the delegate reads them. It ignores invalid options, because the
// delegate refuses those later.
func (o restoreOptions) decoded() checkpoint.Options {
	// The options were decoded from JSON, so they can be encoded.
	raw, _ := joboptions.Fields(o).Raw()
	const noDefaultMethod = ""
	decoded, _ := joboptions.Parse(raw, noDefaultMethod)
	return decoded
}

func (o restoreOptions) isDryRun() bool {
	return o.decoded().DryRun
}

func (o restoreOptions) isUndelete() bool {
	return o[joboptions.Undelete] != nil
}

func (o restoreOptions) takesSafetySnapshot() bool {
	decoded := o.decoded()
	return !decoded.DryRun && !decoded.SkipSafetySnapshot
}

// chooseStartBackup returns the name of the source that a restore starts from. A source is a Backup of the etcd.
// Usually the result is namedSource: the Backup in the job's spec points at it. But an application sees only some
// Backups of its etcd, so the controller chooses for it in two cases. A recovery target gets the source from which the
// change log reaches that target, and an undelete gets the newest source.
func chooseStartBackup(
	app application, options restoreOptions, namedSource *backupsv1alpha1.Backup, sources []backupsv1alpha1.Backup,
) (string, error) {
	if target, found := options.recoveryTarget(); found {
		return chooseBase(app, target, sources)
	}
	if options.isUndelete() {
		if newest := findBackup(sources, app.canRestore); newest != nil {
			return newest.Name, nil
		}
	}
	return namedSource.Name, nil
}

// recoveryTarget returns the point in the change log that the options ask for. It reports false if there is none. It
// also reports false for an invalid target, because the delegate refuses that later.
func (o restoreOptions) recoveryTarget() (changelog.Target, bool) {
	target, err := changelog.ParseTarget(o.text(joboptions.RecoveryTime), o.text(joboptions.RecoveryRevision))
	if err != nil {
		return changelog.Target{}, false
	}
	return target, !target.IsZero()
}

// chooseBase returns the name of the source from which the change log reaches a target.
func chooseBase(app application, target changelog.Target, sources []backupsv1alpha1.Backup) (string, error) {
	var snapshots []changelogstate.Snapshot
	for i := range sources {
		source := &sources[i]
		snapshot, ok := changelogstate.SnapshotOf(source)
		if ok && app.canRestore(source) {
			snapshots = append(snapshots, snapshot)
		}
	}
	base, err := changelogstate.ChooseBase(snapshots, target, changelogstate.Rules{ControlPlaneUID: string(app.controlPlane.UID)})
	return base.Backup, err
}

// newDelegate returns the RestoreJob that restores the application's control plane into the running etcd. The reference
// is the Backup that the job names. A tenant can edit it, so it is trusted only to select one of the application's
// sources.
func newDelegate(
	job *backupsv1alpha1.RestoreJob,
	app application,
	options restoreOptions,
	reference *backupsv1alpha1.Backup,
	sources []backupsv1alpha1.Backup,
) (*backupsv1alpha1.RestoreJob, error) {
	namedSource := findSourceOf(reference, sources)
	if namedSource == nil {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonControlPlaneNotInBackup,
			"Backup %q has no data of the current control plane of application %q: "+
				"it has expired, or is of a predecessor or another etcd. Choose a newer Backup",
			reference.Name, app.Name)
	}
	startBackup, err := chooseStartBackup(app, options, namedSource, sources)
	if err != nil {
		return nil, err
	}
	return delegateFrom(job, app, options, startBackup)
}

// delegateFrom returns the delegate that restores a control plane from the named Backup of the etcd.
func delegateFrom(
	job *backupsv1alpha1.RestoreJob, app application, options restoreOptions, startBackup string,
) (*backupsv1alpha1.RestoreJob, error) {
	options[joboptions.ControlPlane] = kamaji.QualifiedName(app.controlPlane)
	options[joboptions.ControlPlaneUID] = app.controlPlane.UID
	encodedOptions, err := json.Marshal(options)
	if err != nil {
		return nil, err
	}

	requester := client.ObjectKeyFromObject(job).String()
	target := applicationRef(backupsv1alpha1.KubernetesApplicationKind, app.Name)
	if app.etcd.Namespace != job.Namespace {
		// Cozystack would otherwise refuse the restores of the ancestor's own application of that name meanwhile.
		target.Name = backupsv1alpha1.DelegateName(requester)
	}
	return &backupsv1alpha1.RestoreJob{
		Namespace: app.etcd.Namespace,
		Name:      backupsv1alpha1.DelegateName(requester),
		Annotations: map[string]string{
			backupsv1alpha1.AnnotationRequester:    requester,
			backupsv1alpha1.AnnotationRequesterUID: string(job.UID),
		},
		Spec: backupsv1alpha1.RestoreJobSpec{
			BackupRef: corev1.LocalObjectReference{Name: startBackup},
			Options:   &runtime.RawExtension{Raw: encodedOptions},
			// The target makes Cozystack's built-in driver refuse the job. If this controller were uninstalled, that
			// driver would otherwise ignore the options and replace the whole etcd.
			TargetApplicationRef: &target,
		},
	}, nil
}
