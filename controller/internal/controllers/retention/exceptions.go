package retention

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=mirror.cozy-etcd.io,resources=backupmirrors,verbs=get;list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

const (
	// A fingerprint starts with the kind of its exception.
	settingPrefix = "s"
	backupPrefix  = "b"
)

// observeExceptions starts the notice period again if an exception has ended. An exception is a setting that keeps
// Backups from the rules, so editing or removing it can delete as much as a new rule can. A new setting of that kind
// belongs in this file.
//
// It must run after the Backups were read. Other controllers protect Backups according to these settings, which they
// read from the same cache. In this order, a reconcile that sees a Backup without its protection also sees the edit
// that has ended the protection.
func (rc *reconcileContext) observeExceptions(
	ctx context.Context, s *Observed, policy backupstrategy.Retention, backups []backupInfo,
) error {
	ofLogs, err := rc.changeLogExceptions(ctx)
	if err != nil {
		return err
	}
	ofMirrors, err := rc.mirrorExceptions(ctx)
	if err != nil {
		return err
	}

	for _, setting := range slices.Concat(ofLogs, ofMirrors) {
		s.Exceptions = append(s.Exceptions, fingerprint(settingPrefix, setting))
	}
	unprotected := sets.New[string]()
	for _, backup := range backups {
		if backup.keptUntilEdited {
			s.Exceptions = append(s.Exceptions, fingerprint(backupPrefix, backup.Name))
		} else {
			unprotected.Insert(fingerprint(backupPrefix, backup.Name))
		}
		// The rules of another Plan can keep a safety snapshot from this Plan's maxAge.
		if backup.RestoreSucceeded && policy.MaxAge > 0 {
			keptByAnotherPlan := fingerprint(backupPrefix, "safety snapshot "+backup.Name)
			if backup.ExpiresByMaxAge(policy) {
				unprotected.Insert(keptByAnotherPlan)
			} else {
				s.Exceptions = append(s.Exceptions, keptByAnotherPlan)
			}
		}
	}
	slices.Sort(s.Exceptions)

	announced := announcedExceptionsOf(rc.plan)
	if s.Policy != "" {
		rc.fingerprints = announced.annotationWith(s.Exceptions)
	}
	s.FingerprintsUnsaved = rc.fingerprints != rc.plan.Annotations[backupsv1alpha1.AnnotationRetentionExceptions]
	if protectionEnded(announced, s.Exceptions, unprotected) {
		s.EffectiveFrom = s.Now.Add(retentionpolicy.NoticePeriod)
	}
	return nil
}

// fingerprint returns a short name for an exception.
func fingerprint(prefix, exception string) string {
	sum := sha256.Sum256([]byte(exception))
	return fmt.Sprintf("%s%x", prefix, sum[:4])
}

// protectionEnded reports whether an announced exception no longer applies. current has the
// fingerprints of all exceptions, and unprotected those of the Backups that exist without one.
func protectionEnded(announced announcedExceptions, current []string, unprotected sets.Set[string]) bool {
	if announced.digest == "" || announced.digest == retentionpolicy.Digest(current) {
		return false
	}
	if len(announced.fingerprints) == 0 {
		// Without the fingerprints, any change may be the end of an exception.
		return true
	}

	for _, exception := range announced.fingerprints {
		// A Backup that no longer exists has lost no protection.
		if unprotected.Has(exception) {
			return true
		}
		if strings.HasPrefix(exception, settingPrefix) && !slices.Contains(current, exception) {
			return true
		}
	}
	return false
}

// changeLogExceptions describes changeLog.retention of each Plan of the application.
func (rc *reconcileContext) changeLogExceptions(ctx context.Context) ([]string, error) {
	var plans backupsv1alpha1.PlanList
	if err := rc.List(ctx, &plans, client.InNamespace(rc.plan.Namespace)); err != nil {
		return nil, fmt.Errorf("list Plans: %w", err)
	}

	var exceptions []string
	for i := range plans.Items {
		plan := &plans.Items[i]
		ref := plan.Spec.ApplicationRef
		sameApplication := backupstrategy.IsEtcdApplication(ref) && ref.Name == rc.plan.Spec.ApplicationRef.Name
		if !sameApplication || !plan.DeletionTimestamp.IsZero() {
			continue
		}

		class, err := rc.readClass(ctx, plan)
		if err != nil {
			return nil, err
		}
		if setting := describeLogRetention(plan, class); setting != "" {
			exceptions = append(exceptions, "Plan "+plan.Name+" "+setting)
		}
	}
	return exceptions, nil
}

// describeLogRetention returns the changeLog.retention of a Plan, or "" if it has none. Invalid settings count too,
// because all bases stay protected for as long as they last.
func describeLogRetention(plan *backupsv1alpha1.Plan, class *backupsv1alpha1.BackupClass) string {
	entry, classErr := backupstrategy.Resolve(class, plan.Spec.ApplicationRef)
	changeLog, logErr := backupstrategy.ParseChangeLog(entry.Parameters, plan.Annotations)
	_, rulesErr := backupstrategy.ParseRetention(entry.Parameters, plan.Annotations)

	var parts []string
	if changeLog.Enabled && changeLog.Retention > 0 {
		parts = append(parts, changeLog.Retention.String())
	}
	if errors.Join(classErr, logErr, rulesErr) != nil {
		parts = append(parts, "invalid")
	}

	// Only the change log's controller knows whether the destination is valid.
	reported := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	if reported.Reason == backupsv1alpha1.ReasonChangeLogInvalid {
		parts = append(parts, reported.Reason)
	}
	return strings.Join(parts, " ")
}

// mirrorExceptions describes the settings by which BackupMirrors make the namespace's Backups wait for their copies.
func (rc *reconcileContext) mirrorExceptions(ctx context.Context) ([]string, error) {
	if !rc.Mirrors {
		return nil, nil
	}
	var mirrors mirrorv1alpha1.BackupMirrorList
	if err := rc.List(ctx, &mirrors); err != nil {
		return nil, fmt.Errorf("list BackupMirrors: %w", err)
	}
	if len(mirrors.Items) == 0 {
		return nil, nil
	}

	namespace := apis.Metadata(corev1.SchemeGroupVersion.WithKind("Namespace"))
	if err := rc.Get(ctx, client.ObjectKey{Name: rc.plan.Namespace}, namespace); err != nil {
		return nil, fmt.Errorf("read Namespace %q: %w", rc.plan.Namespace, err)
	}

	var exceptions []string
	for i := range mirrors.Items {
		m := &mirrors.Items[i]
		if setting := describeMirrorWait(m, namespace.Labels); setting != "" {
			exceptions = append(exceptions, "BackupMirror "+m.Name+" "+setting)
		}
	}
	return exceptions, nil
}

// describeMirrorWait returns the settings that decide which Backups wait for a mirror, and for how long. It returns ""
// if the mirror does not select the namespace.
func describeMirrorWait(m *mirrorv1alpha1.BackupMirror, namespace labels.Set) string {
	selection, err := mirroring.SelectionOf(m)
	if err != nil {
		return "invalid"
	}
	if !selection.Namespaces.Matches(namespace) {
		return ""
	}

	// A Backup that is older than the mirror's maxAge does not wait for a copy.
	var maxAge mirrorv1alpha1.Duration
	if m.Spec.Retention != nil {
		maxAge = m.Spec.Retention.MaxAge
	}
	return fmt.Sprintf("%q %s %s", selection.Classes, selection.PrimaryRetentionWait, maxAge)
}
