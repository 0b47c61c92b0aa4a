package delegation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const timeoutOption = "restoreTimeoutSeconds"

// allowedOptions stay within one control plane. The delegate validates their values.
var allowedOptions = []string{
	"addOnly", "allowUnknownEncryptionKeys", "allowVolumeDeletion", "dryRun", "onlyNamespaces", "onlyResources", "pauseControlPlane",
	"recoveryRevision", "recoveryTime", timeoutOption, "safetySnapshot", "undelete",
}

// options are the fields of spec.options.
type options map[string]any

// optionsOf makes a relative time absolute, because the delegate may be created much later.
func optionsOf(job *backupsv1alpha1.RestoreJob) (options, error) {
	var given map[string]any
	if raw := job.Spec.Options; raw != nil && len(raw.Raw) > 0 && utiljson.Unmarshal(raw.Raw, &given) != nil {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid, "spec.options is not an object of named options")
	}
	o := options{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if o[name] = given[name]; !slices.Contains(allowedOptions, name) {
			return nil, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid, "spec.options.%.80s cannot be set for a Kubernetes application, "+
				"whose restore covers only its own control plane: leave it out. Its options are: %s", name, strings.Join(allowedOptions, ", "))
		}
	}
	if t, err := (spelling.Clock{Now: job.CreationTimestamp.Time}).Time(o.text("recoveryTime")); err == nil {
		o["recoveryTime"] = checkpoint.FormatTime(t)
	} else if strings.EqualFold(o.text("recoveryTime"), checkpoint.RecoveryLatest) {
		o["recoveryTime"] = checkpoint.RecoveryLatest
	}
	return o, nil
}

func (o options) text(name string) string {
	if o[name] == nil {
		return ""
	}
	return strings.TrimSpace(fmt.Sprint(o[name]))
}

func (o options) is(name string, byDefault bool) bool {
	value, valid := spelling.Bool(o.text(name))
	return value || !valid && byDefault
}

func (o options) takesSnapshot() bool {
	return !o.is("dryRun", false) && o.is("safetySnapshot", o["undelete"] == nil)
}

// startOf returns the source that a restore starts from. An application sees only some Backups of its etcd, so the controller picks the
// base for a recovery target, and the newest for an undelete.
func startOf(a application, o options, named *backupsv1alpha1.Backup, sources []backupsv1alpha1.Backup) (string, error) {
	target, err := changelog.ParseTarget(o.text("recoveryTime"), o.text("recoveryRevision"))
	if valid := err == nil; !valid || target.IsZero() { // the delegate refuses an invalid one
		if o["undelete"] != nil {
			return cmp.Or(first(sources, a.canRestore), named).Name, nil
		}
		return named.Name, nil
	}
	var bases []logstate.Base
	for i := range sources {
		if base, usable := logstate.UsableBase(&sources[i]); usable && a.canRestore(&sources[i]) {
			bases = append(bases, base)
		}
	}
	base, err := logstate.Pick(logstate.Windows(bases, time.Time{}), target)
	return base.Backup, err
}

// newDelegate returns the live restore of the application's control plane. It trusts a reference only to select among the sources.
func newDelegate(
	job *backupsv1alpha1.RestoreJob, a application, o options, reference *backupsv1alpha1.Backup, sources []backupsv1alpha1.Backup,
) (*backupsv1alpha1.RestoreJob, error) {
	named := first(sources, sourceOf(reference))
	if named == nil {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonControlPlaneNotInBackup, "Backup %q has no data of the current control plane of "+
			"application %q: it has expired, or is of a predecessor or another etcd. Choose a newer Backup", reference.Name, a.Name)
	}
	start, err := startOf(a, o, named, sources)
	if err != nil {
		return nil, err
	}
	o["controlPlane"], o["controlPlaneUID"] = kamaji.QualifiedName(a.controlPlane), a.controlPlane.UID
	raw, err := json.Marshal(o)
	requester := client.ObjectKeyFromObject(job).String()
	return &backupsv1alpha1.RestoreJob{
		ObjectMeta: metav1.ObjectMeta{Namespace: a.etcd.Namespace, Name: backupsv1alpha1.DelegateName(requester), Annotations: map[string]string{
			backupsv1alpha1.AnnotationRequester: requester, backupsv1alpha1.AnnotationRequesterUID: string(job.UID),
		}},
		Spec: backupsv1alpha1.RestoreJobSpec{
			BackupRef: corev1.LocalObjectReference{Name: start}, Options: &runtime.RawExtension{Raw: raw},
			// Cozystack's driver refuses this target. After an uninstall, it would otherwise ignore the options and replace the whole etcd.
			TargetApplicationRef: &reference.Spec.ApplicationRef,
		},
	}, err
}
