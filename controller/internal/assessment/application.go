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
)

// maxApplicationWindows keeps a KubernetesProtection small. The newest windows remain.
const maxApplicationWindows = 256

// Application is what the assessment of a Kubernetes application follows from.
type Application struct {
	Name         string
	ControlPlane *kamajiv1alpha1.TenantControlPlane
	// Restoring means that an operation has started to stop or to write this control plane, and has not ended.
	Restoring bool
	// Etcd is the stored assessment of its etcd, or nil. It may describe neighbors, so none of its names or messages is copied.
	Etcd *protectionv1alpha1.Assessment
	// Refusal is why the application can be neither backed up nor restored, or nil.
	Refusal *Refusal
	// Sources are the Backups of the etcd that hold its data, and References are its own Backups.
	Sources    Sources
	References []Reference
	Now        time.Time
}

// Refusal is the reason and the message with which the jobs of an application fail.
type Refusal struct{ Reason, Message string }

// Reference is the Backup of an application.
type Reference struct {
	Name         string
	Source       types.UID
	Verification string
}

const askOwner = " Ask the etcd's owner to check its status."

// protectionMessages explain the protection of the etcd to an application. Another value makes the application's protection unknown.
var protectionMessages = map[protectionv1alpha1.Protection]string{
	protectionv1alpha1.NoBackup:          "No usable Backup has the data that its etcd runs on now.",
	protectionv1alpha1.NotRestorable:     "The newest Backup of its etcd cannot be restored." + askOwner,
	protectionv1alpha1.NoPlan:            "No Plan backs it up. Create one, as in examples/cozystack/plan-kubernetes.yaml.",
	protectionv1alpha1.PlanNotReady:      "No Plan of its etcd starts runs." + askOwner,
	protectionv1alpha1.Overdue:           "A scheduled run of its etcd left no usable Backup." + askOwner,
	protectionv1alpha1.MirrorBehind:      "The newest Backups of its etcd have no off-site copy." + askOwner,
	protectionv1alpha1.ProtectionUnknown: "The protection of its etcd is unknown." + askOwner,
}

// sharedProblemMessages are the further problems of an etcd that concern every control plane on it. Those that one neighbor can cause,
// such as ControlPlaneDown, RestoreFailed and OldCATrusted, are left out.
var sharedProblemMessages = map[string]string{
	protectionv1alpha1.ProblemMemberMissing:      "A member of its etcd does not run." + askOwner,
	protectionv1alpha1.ProblemUnreachable:        "The controller cannot connect to its etcd, which may still be up." + askOwner,
	protectionv1alpha1.ProblemCertificateOverdue: "A certificate of its etcd is overdue for renewal." + askOwner,
	protectionv1alpha1.ProblemStoreUnreadable:    "The controller cannot read the newest Backup of its etcd." + askOwner,
	protectionv1alpha1.ProblemEarlierLineage:     "Its etcd started empty, and lacks the data of an earlier one." + askOwner,
	protectionv1alpha1.ProblemVersionUnsupported: "The etcd-operator does not support the etcd version of the newest Backup." + askOwner,
}

// Assess returns the verdicts of the application, and when they may change although no object does. That time is zero if they cannot.
func (a Application) Assess() (result protectionv1alpha1.ApplicationAssessment, expires time.Time) {
	clock := &Etcd{now: a.Now} // only for its method passed, which collects the deadlines
	health, healthProblems := a.health(clock)
	result.Health = health
	result.Attention = slices.Concat(
		in(protectionv1alpha1.AreaService, healthProblems),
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
		in(protectionv1alpha1.AreaBackups, backupProblems),
		a.sharedProblems(protectionv1alpha1.AreaBackups),
		in(protectionv1alpha1.AreaChangeLog, logProblems),
	)
	return result, clock.Expires
}

// health combines the health of the etcd with that of the control plane. An outage of the etcd comes first, because it is the cause.
func (a Application) health(clock *Etcd) (protectionv1alpha1.Health, []problem) {
	ofEtcd, etcdProblems := a.etcdHealth()
	own, ownProblems := a.controlPlaneHealth(clock)
	etcdIsDown := ofEtcd == protectionv1alpha1.Unavailable || ofEtcd == protectionv1alpha1.Restoring
	if etcdIsDown || own == protectionv1alpha1.Healthy {
		return ofEtcd, slices.Concat(etcdProblems, ownProblems)
	}
	return own, slices.Concat(ownProblems, etcdProblems)
}

func (a Application) etcdHealth() (protectionv1alpha1.Health, []problem) {
	if a.Etcd == nil {
		return verdict(protectionv1alpha1.HealthUnknown, "Its health is unknown, because the controller has not assessed its etcd.")
	}
	switch a.Etcd.Health {
	case protectionv1alpha1.Healthy, protectionv1alpha1.ControlPlaneDown: // the latter may be a neighbor's, and the members are healthy
		return protectionv1alpha1.Healthy, nil
	case protectionv1alpha1.Degraded:
		return verdict(protectionv1alpha1.Degraded, "A member of its etcd is down or refuses clients, but the etcd still serves requests.")
	case protectionv1alpha1.Restoring:
		return passingVerdict(protectionv1alpha1.Restoring, "Its etcd is being restored, and is unavailable until that ends.")
	case protectionv1alpha1.Unavailable, protectionv1alpha1.NoQuorum, protectionv1alpha1.Alarm,
		protectionv1alpha1.Missing, protectionv1alpha1.ScaledToZero, protectionv1alpha1.Starting:
		return verdict(protectionv1alpha1.Unavailable, "Its etcd is unavailable."+askOwner)
	}
	return verdict(protectionv1alpha1.HealthUnknown, "Its health is unknown, because its etcd has not passed a recent check.")
}

func (a Application) controlPlaneHealth(clock *Etcd) (protectionv1alpha1.Health, []problem) {
	c := controlPlaneOf(a.ControlPlane)
	switch {
	case a.Restoring:
		return passingVerdict(protectionv1alpha1.Restoring, "Its control plane is being restored, and may be unavailable until that ends.")
	case c.halfRestored:
		return verdict(protectionv1alpha1.ControlPlaneDown, "Its control plane is half restored. Restore it again to finish.")
	case c.stoppedBy != "":
		return verdict(protectionv1alpha1.ControlPlaneDown, "An operation left its control plane scaled to zero."+askOwner)
	case c.hasNoAPIServer(clock.passed):
		return verdict(protectionv1alpha1.ControlPlaneDown, "Its control plane has no ready API server.")
	case c.state == "Sleeping":
		return protectionv1alpha1.ScaledToZero, nil
	case c.state == "" || c.state == "Provisioning" || c.state == "NotReady": // a new control plane, which is not down yet
		return passingVerdict(protectionv1alpha1.Starting, "Its control plane has not started yet.")
	case c.state == kamajiv1alpha1.VersionMigrating:
		moving := newProblem(protectionv1alpha1.ProblemMigrating, "Its control plane is moving to another DataStore, and refuses writes.")
		moving.Warning = true
		return protectionv1alpha1.Degraded, []problem{moving}
	}
	// Kamaji reports each of its other states only while an API server is ready.
	return protectionv1alpha1.Healthy, nil
}

// verdict returns a value of health or protection, and the problem that explains it.
func verdict[V ~string](value V, message string, command ...string) (V, []problem) {
	return value, []problem{newProblem(value, message, command...)}
}

// passingVerdict is verdict for a state that is expected to pass.
func passingVerdict[V ~string](value V, message string, command ...string) (V, []problem) {
	p := newProblem(value, message, command...)
	p.Warning = true
	return value, []problem{p}
}

// newestBackup returns the reference with the newest source that can be restored, or nil.
func (a Application) newestBackup() (newest *protectionv1alpha1.ApplicationBackup) {
	for _, r := range a.References {
		takenAt := a.Sources.RestorableAt(r.Source)
		if takenAt.IsZero() {
			continue
		}
		if newest == nil || cmp.Or(takenAt.Compare(newest.TakenAt.Time), cmp.Compare(r.Name, newest.Name)) > 0 {
			newest = &protectionv1alpha1.ApplicationBackup{Name: r.Name, TakenAt: metav1.NewTime(takenAt), Verification: r.Verification}
		}
	}
	return newest
}

// protection judges everything but the change log.
func (a Application) protection(newest *protectionv1alpha1.ApplicationBackup) (protectionv1alpha1.Protection, []problem) {
	backUp := []string{"backup", "--wait", "--kubernetes=" + a.Name}
	if newest == nil {
		return verdict(protectionv1alpha1.NoBackup, "It has no usable Backup.", backUp...)
	}
	ofEtcd := protectionv1alpha1.ProtectionUnknown
	if a.Etcd != nil {
		ofEtcd = a.Etcd.Protection
	}
	if message, known := protectionMessages[ofEtcd]; known {
		return verdict(ofEtcd, message)
	}
	if ofEtcd != protectionv1alpha1.Protected && ofEtcd != protectionv1alpha1.ChangeLogBehind {
		return verdict(protectionv1alpha1.ProtectionUnknown, protectionMessages[protectionv1alpha1.ProtectionUnknown])
	}
	if a.Sources.passedOver {
		return verdict(protectionv1alpha1.Overdue, "The newest Backup of its etcd has no complete state of this application.", backUp...)
	}
	return protectionv1alpha1.Protected, nil
}

// sharedProblems returns one problem for each allowed reason that the etcd has in some areas.
func (a Application) sharedProblems(areas ...protectionv1alpha1.Area) (found []problem) {
	if a.Etcd == nil {
		return nil
	}
	for _, p := range a.Etcd.Attention {
		message, allowed := sharedProblemMessages[p.Reason]
		repeated := slices.ContainsFunc(found, func(earlier problem) bool { return earlier.Reason == p.Reason })
		if allowed && !repeated && slices.Contains(areas, p.Area) {
			found = append(found, problem{Area: p.Area, Reason: p.Reason, Message: message, Warning: p.Warning})
		}
	}
	return found
}

// changeLog returns the state of the etcd's change log, with the application's own windows.
func (a Application) changeLog() (*protectionv1alpha1.ChangeLog, []problem) {
	windows := a.Sources.windows[max(len(a.Sources.windows)-maxApplicationWindows, 0):]
	log := &protectionv1alpha1.ChangeLog{
		Reason:  backupsv1alpha1.ReasonChangeLogOff,
		Windows: append([]protectionv1alpha1.Window{}, windows...),
	}
	if a.Etcd == nil || !a.Etcd.ChangeLog.Enabled() {
		return log, nil
	}
	log.Reason = a.Etcd.ChangeLog.Reason
	log.Through = a.Etcd.ChangeLog.Through
	if a.Etcd.ChangeLog.Behind {
		log.Behind = true
		message := "The change log of its etcd reports " + log.Reason + "." + askOwner
		return log, []problem{newProblem(protectionv1alpha1.ChangeLogBehind, message)}
	}
	hasOpenWindow := slices.ContainsFunc(windows, func(w protectionv1alpha1.Window) bool { return w.Cause == "" })
	if log.Reason != backupsv1alpha1.ReasonChangeLogCurrent || hasOpenWindow {
		return log, nil
	}
	log.Reason = backupsv1alpha1.ReasonWaitingForBase
	log.Behind = true
	_, problems := passingVerdict(protectionv1alpha1.ChangeLogBehind, "The change log covers it only from the next scheduled backup on.")
	return log, problems
}
