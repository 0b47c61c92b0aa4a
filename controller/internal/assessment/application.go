package assessment

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// maxApplicationWindows limits the size of a KubernetesProtection. The newest windows are kept.
const maxApplicationWindows = 256

// Application has the facts from which a Kubernetes application is assessed. A Kubernetes application is a tenant's
// cluster. Its control plane keeps its data in an etcd, and that etcd may belong to another tenant.
type Application struct {
	Name         string
	ControlPlane *kamajiv1alpha1.TenantControlPlane
	// Restoring means that an operation has started to stop or to write this control plane, and has not ended.
	Restoring bool
	// Restore is the result of ReadRestoreState.
	Restore RestoreState
	// Etcd is the stored assessment of the application's etcd, or nil. It may describe other control planes on that
	// etcd, so none of its names or messages may be copied into the result.
	Etcd *protectionv1alpha1.Assessment
	// OwnedEtcd is the name of the etcd if it is in the application's namespace, so that the tenant is its owner.
	OwnedEtcd string
	// Refusal says why the application can be neither backed up nor restored. It is nil if the application can.
	Refusal *Refusal
	// Sources are the Backups of the etcd that hold the application's data.
	Sources Sources
	// References are the application's own Backups.
	References []Reference
	Now        time.Time
}

// Refusal is the reason and the message with which the jobs of an application fail.
type Refusal struct {
	Reason  string
	Message string
}

// Reference is the Backup of an application. It has no snapshot of its own, but refers to a Backup of the etcd, which
// is called its source.
type Reference struct {
	Name         string
	Source       types.UID
	Verification string
}

// etcdProblem returns a problem whose details are in the status of the etcd, which only the etcd's owner may read.
func (a Application) etcdProblem(reason, message string) problem {
	if a.OwnedEtcd == "" {
		return newProblem(reason, message+" Ask the etcd's owner to check its status.")
	}
	return newProblem(reason, message, "status", "--etcd="+a.OwnedEtcd)
}

// protectionMessages explain to an application why its etcd is not protected, if the cause is in the etcd's status.
var protectionMessages = map[protectionv1alpha1.Protection]string{
	protectionv1alpha1.NotRestorable:     "The newest Backup of its etcd cannot be restored.",
	protectionv1alpha1.PlanNotReady:      "No Plan of its etcd starts runs.",
	protectionv1alpha1.Overdue:           "A scheduled run of its etcd left no usable Backup.",
	protectionv1alpha1.MirrorBehind:      "The newest Backups of its etcd have no off-site copy.",
	protectionv1alpha1.ProtectionUnknown: "The protection of its etcd is unknown.",
}

// sharedProblemMessages is the allowlist of the etcd's other problems that an application may see. These problems
// concern every control plane on the etcd. Problems that a single control plane can cause are left out, such as
// ControlPlaneDown, RestoreFailed and OldCATrusted.
var sharedProblemMessages = map[string]string{
	protectionv1alpha1.ProblemMemberMissing: "A member of its etcd does not run.",
	protectionv1alpha1.ProblemDataLost:      "Its etcd has lost data.",
	protectionv1alpha1.ProblemUnreachable: "The controller cannot connect to its etcd, " +
		"which may still be up.",
	protectionv1alpha1.ProblemCertificateOverdue: "A certificate of its etcd is overdue for renewal.",
	protectionv1alpha1.ProblemStoreUnreadable:    "The controller cannot read a Backup of its etcd.",
	protectionv1alpha1.ProblemEarlierLineage: "Its etcd started empty, " +
		"and lacks the data of an earlier one.",
}

// Assess returns the verdicts of the application. expires is the next time at which they may change although no object
// does. It is zero if there is no such time.
func (a Application) Assess() (result protectionv1alpha1.ApplicationAssessment, expires time.Time) {
	// This Etcd serves only as a clock. Its method passed compares a deadline with a.Now, and keeps the earliest future
	// deadline in clock.Expires.
	clock := &Etcd{now: a.Now}

	result.DeletedApplications = a.deletedNamesakes()
	health, healthProblems := a.health(clock)
	result.Health = health
	result.Attention = slices.Concat(
		withArea(protectionv1alpha1.AreaService, healthProblems),
		a.sharedProblems(protectionv1alpha1.AreaService, protectionv1alpha1.AreaCertificates),
	)

	if a.Refusal != nil {
		refused := newProblem(a.Refusal.Reason, "It can be neither backed up nor restored: "+a.Refusal.Message)
		refused.Area = protectionv1alpha1.AreaBackups
		result.Protection = protectionv1alpha1.NotRestorable
		result.Attention = append(result.Attention, refused)
		return result, clock.Expires
	}

	result.NewestBackup = a.newestBackup()
	if a.Etcd != nil && a.Etcd.NextRun != nil {
		result.NextRun = a.Etcd.NextRun.Time
	}

	protection, backupProblems := a.protection(result.NewestBackup)
	changeLog, logProblems := a.changeLog()
	if protection == protectionv1alpha1.Protected && changeLog.Behind {
		protection = protectionv1alpha1.ChangeLogBehind
	}
	result.Protection = protection
	result.ChangeLog = changeLog
	result.Attention = slices.Concat(
		result.Attention,
		withArea(protectionv1alpha1.AreaBackups, backupProblems),
		a.sharedProblems(protectionv1alpha1.AreaBackups),
		withArea(protectionv1alpha1.AreaChangeLog, logProblems),
	)
	return result, clock.Expires
}

// deletedNamesakes returns the earlier applications of this name, if this one has its own etcd.
func (a Application) deletedNamesakes() []protectionv1alpha1.DeletedApplication {
	if a.Etcd == nil || a.OwnedEtcd != cozystack.OwnEtcdName(a.Name) {
		return nil
	}
	return a.Etcd.DeletedApplications
}

// health combines the health of the etcd with the health of the control plane. An outage of the etcd takes precedence,
// because it is the cause of the control plane's outage.
func (a Application) health(clock *Etcd) (protectionv1alpha1.Health, []problem) {
	etcdHealth, etcdProblems := a.etcdHealth()
	ownHealth, ownProblems := a.controlPlaneHealth(clock)

	etcdIsDown := etcdHealth == protectionv1alpha1.Unavailable || etcdHealth == protectionv1alpha1.Restoring
	if etcdIsDown || ownHealth == protectionv1alpha1.Healthy {
		return etcdHealth, slices.Concat(etcdProblems, ownProblems)
	}
	return ownHealth, slices.Concat(ownProblems, etcdProblems)
}

func (a Application) etcdHealth() (protectionv1alpha1.Health, []problem) {
	if a.Etcd == nil {
		return badVerdict(protectionv1alpha1.HealthUnknown,
			"Its health is unknown, because the controller has not assessed its etcd.")
	}

	switch a.Etcd.Health {
	case protectionv1alpha1.Healthy, protectionv1alpha1.ControlPlaneDown:
		// With ControlPlaneDown the members are healthy, and the control plane may be that of another application.
		return protectionv1alpha1.Healthy, nil
	case protectionv1alpha1.Degraded:
		return badVerdict(protectionv1alpha1.Degraded,
			"A member of its etcd is down or refuses clients, but the etcd still serves requests.")
	case protectionv1alpha1.Restoring:
		return temporaryVerdict(protectionv1alpha1.Restoring,
			"Its etcd is being restored, and is unavailable until that ends.")
	case protectionv1alpha1.Unavailable, protectionv1alpha1.NoQuorum, protectionv1alpha1.Alarm,
		protectionv1alpha1.Missing, protectionv1alpha1.ScaledToZero, protectionv1alpha1.Starting:
		return etcdVerdict(a, protectionv1alpha1.Unavailable, "Its etcd is unavailable.")
	default:
		return badVerdict(protectionv1alpha1.HealthUnknown,
			"Its health is unknown, because its etcd has not passed a recent check.")
	}
}

func (a Application) controlPlaneHealth(clock *Etcd) (protectionv1alpha1.Health, []problem) {
	plane := controlPlaneOf(a.ControlPlane, a.Restore)
	a.Restore.scheduleRecheck(clock)
	switch {
	case a.Restoring, a.Restore.CozystackRunning:
		return temporaryVerdict(protectionv1alpha1.Restoring,
			"Its control plane is being restored, and may be unavailable until that ends.")
	case a.Restore.AwaitsData:
		command := a.Restore.continueCommand(a.deletedNamesakes())
		held := newProblem(protectionv1alpha1.ProblemRebuildUnfinished, "Its control plane"+heldSymptom, command...)
		return protectionv1alpha1.ControlPlaneDown, []problem{held}
	case a.Restore.HalfRestored():
		return badVerdict(protectionv1alpha1.ControlPlaneDown, "Its control plane"+plane.restoreSymptom())
	case a.Restore.StoppedBy != "":
		return etcdVerdict(a, protectionv1alpha1.ControlPlaneDown, "An operation left its control plane scaled to zero.")
	case plane.hasNoAPIServer(clock.passed):
		return badVerdict(protectionv1alpha1.ControlPlaneDown, "Its control plane has no ready API server.")
	}

	switch plane.state {
	case kamajiSleeping:
		return protectionv1alpha1.ScaledToZero, nil
	case "", kamajiProvisioning, kamajiNotReady:
		// The control plane is new, and still has time to start.
		return temporaryVerdict(protectionv1alpha1.Starting, "Its control plane has not started yet.")
	case kamajiv1alpha1.VersionMigrating:
		migrating := newProblem(protectionv1alpha1.ProblemMigrating,
			"Its control plane is moving to another DataStore, and refuses writes.")
		migrating.Warning = true
		return protectionv1alpha1.Degraded, []problem{migrating}
	default:
		// Kamaji reports each of its other states only while an API server is ready.
		return protectionv1alpha1.Healthy, nil
	}
}

// badVerdict returns a value of health or protection, together with the problem that explains it.
func badVerdict[V ~string](value V, message string, command ...string) (V, []problem) {
	return value, []problem{newProblem(value, message, command...)}
}

// etcdVerdict is like badVerdict, for a cause that the status of the etcd explains.
func etcdVerdict[V ~string](a Application, value V, message string) (V, []problem) {
	return value, []problem{a.etcdProblem(string(value), message)}
}

// temporaryVerdict is like badVerdict, for a state that is expected to end soon. The problem is only a warning.
func temporaryVerdict[V ~string](value V, message string) (V, []problem) {
	p := newProblem(value, message)
	p.Warning = true
	return value, []problem{p}
}

// newestBackup returns the application's newest restorable Backup, or nil. The age of a Backup is that of its source.
// If two sources were taken in the same second, the Backup with the higher name wins.
func (a Application) newestBackup() *protectionv1alpha1.ApplicationBackup {
	var newest *protectionv1alpha1.ApplicationBackup
	var newestGoodAt time.Time
	for _, reference := range a.References {
		goodAt := a.Sources.GoodAt(reference.Source)
		if goodAt.IsZero() {
			continue
		}
		if newest != nil && cmp.Or(goodAt.Compare(newestGoodAt), cmp.Compare(reference.Name, newest.Name)) <= 0 {
			continue
		}
		source, _ := a.Sources.find(reference.Source)
		newestGoodAt = goodAt
		newest = &protectionv1alpha1.ApplicationBackup{
			Name:         reference.Name,
			TakenAt:      metav1.Unix(source.takenAt, 0),
			Verification: reference.Verification,
		}
	}
	return newest
}

// protection returns the application's protection without regard to the change log. newest is the result of
// newestBackup. A problem with the protection of the etcd is also the application's problem.
func (a Application) protection(
	newest *protectionv1alpha1.ApplicationBackup,
) (protectionv1alpha1.Protection, []problem) {
	backupCommand := []string{"backup", "--wait", "--kubernetes=" + a.Name}
	if a.Restore.HalfRestored() || a.Restore.AwaitsData {
		backupCommand = nil // That Backup would be half restored too.
	}
	if newest == nil {
		return badVerdict(protectionv1alpha1.NoBackup, "It has no usable Backup.", backupCommand...)
	}

	etcdProtection := a.etcdProtection()
	if etcdProtection == protectionv1alpha1.NoBackup {
		return badVerdict(etcdProtection, "No usable Backup has the data that its etcd runs on now.")
	}
	if etcdProtection == protectionv1alpha1.NoPlan {
		return badVerdict(etcdProtection, "No Plan backs it up. Create one, as in "+manual.ExampleKubernetesPlan+".")
	}
	if message, known := protectionMessages[etcdProtection]; known {
		return etcdVerdict(a, etcdProtection, message)
	}
	etcdIsBackedUp := etcdProtection == protectionv1alpha1.Protected ||
		etcdProtection == protectionv1alpha1.ChangeLogBehind
	if !etcdIsBackedUp {
		// The etcd's protection has a value that this code does not know.
		const unknown = protectionv1alpha1.ProtectionUnknown
		return etcdVerdict(a, unknown, protectionMessages[unknown])
	}

	if len(kamaji.DataOverrides(a.ControlPlane)) > 0 && hasProblem(a.Etcd, protectionv1alpha1.ProblemPartUnprotected) {
		return etcdVerdict(a, protectionv1alpha1.NotRestorable,
			"It keeps a part of its data in another DataStore, whose etcd may not be protected.")
	}
	if a.Sources.missingFromNewest {
		return badVerdict(protectionv1alpha1.Overdue,
			"The newest Backup of its etcd has no complete state of this application.", backupCommand...)
	}
	return protectionv1alpha1.Protected, nil
}

// etcdProtection returns the protection of the etcd, as far as it concerns the application. An application is restored
// with the method Live, so the Backup need not fit a recreated cluster. That problem has the lowest priority, and
// therefore hides no other value.
func (a Application) etcdProtection() protectionv1alpha1.Protection {
	if a.Etcd == nil {
		return protectionv1alpha1.ProtectionUnknown
	}

	notRestorable := a.Etcd.Protection == protectionv1alpha1.NotRestorable
	onlyDoesNotFit := notRestorable && hasProblem(a.Etcd, string(protectionv1alpha1.NotRestorable))
	// An unprotected part may be another control plane's, so the caller decides about it.
	onlyLacksPart := notRestorable && isBackedUp(a.Etcd)
	if onlyDoesNotFit || onlyLacksPart {
		return protectionv1alpha1.Protected
	}
	return a.Etcd.Protection
}

// sharedProblems returns the etcd's problems in the given areas, if they are listed in sharedProblemMessages. It
// returns at most one problem per reason.
func (a Application) sharedProblems(areas ...protectionv1alpha1.Area) []problem {
	if a.Etcd == nil {
		return nil
	}

	var shared []problem
	seenReasons := map[string]bool{}
	for _, p := range a.Etcd.Attention {
		if !slices.Contains(areas, p.Area) || seenReasons[p.Reason] {
			continue
		}
		message, allowed := sharedProblemMessages[p.Reason]
		if !allowed {
			continue
		}
		seenReasons[p.Reason] = true
		visible := a.etcdProblem(p.Reason, message)
		visible.Area, visible.Warning = p.Area, p.Warning
		shared = append(shared, visible)
	}
	return shared
}

// changeLog returns the state of the etcd's change log, with the application's own windows. A window is a period in
// which any moment can be restored. It starts at a base.
func (a Application) changeLog() (*protectionv1alpha1.ChangeLog, []problem) {
	windows := a.Sources.windows
	if len(windows) > maxApplicationWindows {
		windows = windows[len(windows)-maxApplicationWindows:]
	}
	log := &protectionv1alpha1.ChangeLog{
		Reason:  backupsv1alpha1.ReasonChangeLogOff,
		Windows: append([]protectionv1alpha1.Window{}, windows...),
	}
	if a.Etcd == nil || !a.Etcd.ChangeLog.Enabled() {
		return log, nil
	}

	log.Reason = a.Etcd.ChangeLog.Reason
	log.Through = a.Etcd.ChangeLog.Through
	if log.Reason == backupsv1alpha1.ReasonAccessDenied {
		log.Windows = []protectionv1alpha1.Window{}
	}
	if a.Etcd.ChangeLog.Behind {
		log.Behind = true
		message := "The change log of its etcd reports " + log.Reason + "."
		return log, []problem{a.etcdProblem(string(protectionv1alpha1.ChangeLogBehind), message)}
	}
	etcdLogIsCurrent := log.Reason == backupsv1alpha1.ReasonChangeLogCurrent
	waitsForOwnBase := etcdLogIsCurrent && !slices.ContainsFunc(windows, isOpenWindow)
	if !waitsForOwnBase {
		return log, nil
	}

	// The etcd's log is current, but none of the bases of that log has this application's data.
	log.Reason = backupsv1alpha1.ReasonWaitingForBase
	log.Behind = true
	_, problems := temporaryVerdict(protectionv1alpha1.ChangeLogBehind,
		"The change log covers it only from the next scheduled backup on.")
	return log, problems
}
