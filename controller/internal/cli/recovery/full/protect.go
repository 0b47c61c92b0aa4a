package full

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
)

func noteUnprotected(t *execution.Etcd, err error) {
	if err != nil {
		t.WhyUnprotected = command.Explain(err)
	}
}

// resumeBackups creates the Plans, and starts a backup. Each run takes its own Backup, which has the control planes
// that have returned so far.
func (s *Steps) resumeBackups(ctx context.Context, t *execution.Etcd) error {
	if s.Rehearse {
		return nil
	}
	if t.Action == planning.KeepRunning {
		return s.backUpRunning(ctx, t)
	}
	startedEmpty := func(cp *planning.ControlPlane) bool { return t.Exists(cp) && t.WhyLacksData(cp) != "" }
	if slices.ContainsFunc(t.ControlPlanes, startedEmpty) {
		return errors.New("a Backup would record a control plane without its data or keys, so no Plan was created")
	}
	platformGetsCopies := s.AllNamespaces && !s.mirrorReadOnly
	if missing := firstMissing(t); missing != "" && platformGetsCopies {
		cause := "the mirror is writable, and the copy"
		if s.FromPrivateStore {
			cause = "the source's newest snapshot"
		}
		t.Problemf(t.Home(), "no Plan or Backup is created, because %s would lack %s. "+
			"To give that up, create them yourself", cause, missing)
		return nil
	}

	created := s.createPlans(ctx, t)
	plan, err := s.findPlan(ctx, t, created)
	if err != nil {
		return err
	}
	if plan == nil {
		if t.OlderDocument {
			return errors.New("its copy does not record Plans: create one")
		}
		if len(t.Home().Plans) > 0 {
			return errors.New("none of its Plans has returned")
		}
		return nil
	}
	return s.startBackup(ctx, t, plan)
}

// backUpRunning does not leave a returned control plane to the etcd's next Backup. Those that were taken during the
// recovery lack its data or its application.
func (s *Steps) backUpRunning(ctx context.Context, t *execution.Etcd) error {
	s.createPlans(ctx, t)
	if !slices.ContainsFunc(t.ControlPlanes, t.InPlace) {
		return nil
	}
	plan, err := s.usablePlan(ctx, t)
	if plan == nil {
		return err
	}
	return s.startBackup(ctx, t, plan)
}

func (s *Steps) startBackup(ctx context.Context, t *execution.Etcd, plan *backupsv1alpha1.Plan) error {
	job := cron.NewJob(plan, "")
	job.GenerateName = "recovered-"
	if err := s.client.Create(ctx, job); err != nil {
		return fmt.Errorf("create a BackupJob: %w", err)
	}
	s.printer.Reportf(t, "taking Backup %s, and waiting until the etcd is protected", job.Name)
	t.BackupJob = job
	return nil
}

// awaitProtection waits until an etcd whose backups have resumed is Protected.
func (s *Steps) awaitProtection(ctx context.Context, t *execution.Etcd) error {
	if t.BackupJob == nil {
		return nil
	}
	if err := s.checkMirrorSelects(ctx, t); err != nil {
		return err
	}
	remaining, err := s.Await(ctx, func(ctx context.Context) (string, error) {
		s.printer.Progressf("Waiting until the new Backup of %s protects it…", t.Name)
		return s.protectionObstacle(ctx, t, t.BackupJob)
	})
	if remaining != "" {
		return fmt.Errorf("after %s, %s. See: %s",
			s.Timeout, remaining, s.Hints(t.EtcdPlan).Plugin("status", "--etcd="+t.Name.Name))
	}
	t.Protected = err == nil
	return err
}

// createPlans creates the stored Plans, and reports whether the etcd's own namespace has one of them now.
func (s *Steps) createPlans(ctx context.Context, t *execution.Etcd) bool {
	homeHasPlan := false
	for _, n := range t.Namespaces {
		for _, stored := range n.Plans {
			if !hasTargetOf(t, n, stored) {
				continue
			}
			if err := s.createPlan(ctx, t, n, stored); err != nil {
				t.Problemf(n, "%s", command.Explain(err))
			} else if n == t.Home() {
				homeHasPlan = true
			}
		}
	}
	return homeHasPlan
}

// hasTargetOf reports whether a stored Plan is for this etcd, or for a control plane that has returned.
func hasTargetOf(t *execution.Etcd, n *planning.NamespacePlan, plan tenancy.Plan) bool {
	if n == t.Home() && isTargetOf(t, plan.Spec) {
		return true
	}
	return slices.ContainsFunc(t.ControlPlanes, func(cp *planning.ControlPlane) bool {
		returned := cp.InOwnNamespace && t.InPlace(cp)
		return returned && cp.Name.Namespace == n.Name && plan.Covers(cp.Name.Name)
	})
}

func isTargetOf(t *execution.Etcd, plan backupsv1alpha1.PlanSpec) bool {
	return backupstrategy.IsEtcdApplication(plan.ApplicationRef) && plan.ApplicationRef.Name == t.Name.Name
}

func (s *Steps) createPlan(
	ctx context.Context, t *execution.Etcd, n *planning.NamespacePlan, stored tenancy.Plan,
) error {
	plan := &backupsv1alpha1.Plan{
		Namespace: n.Name, Name: stored.Name, Annotations: stored.Annotations,
		Spec: stored.Spec,
	}
	if err := s.createIfMissing(ctx, t, "Plan", plan); err != nil {
		return err
	}
	exists, err := s.HasClass(ctx, plan.Spec.BackupClassName)
	if err != nil || exists {
		return err
	}
	return fmt.Errorf("Plan %s needs BackupClass %q: apply it, or edit the Plan", plan.Name, plan.Spec.BackupClassName)
}

// usablePlan returns a Plan of the etcd whose class exists, or nil. It prefers one whose Backups the mirror copies.
func (s *Steps) usablePlan(ctx context.Context, t *execution.Etcd) (*backupsv1alpha1.Plan, error) {
	plans := &backupsv1alpha1.PlanList{}
	if err := s.client.List(ctx, plans, client.InNamespace(t.Name.Namespace)); err != nil {
		return nil, err
	}
	var found *backupsv1alpha1.Plan
	for i := range plans.Items {
		plan := &plans.Items[i]
		exists, err := s.HasClass(ctx, plan.Spec.BackupClassName)
		if err != nil {
			return nil, err
		}
		if !exists || !isTargetOf(t, plan.Spec) {
			continue
		}
		if s.mirrorCopiesClass(plan.Spec.BackupClassName) {
			return plan, nil
		}
		found = cmp.Or(found, plan)
	}
	return found, nil
}

// findPlan returns a Plan of the etcd, or nil. If one is expected, findPlan waits for it, because the controller may
// have to derive it from the Plan of a Kubernetes application.
func (s *Steps) findPlan(ctx context.Context, t *execution.Etcd, expected bool) (*backupsv1alpha1.Plan, error) {
	var found *backupsv1alpha1.Plan
	remaining, err := s.Await(ctx, func(ctx context.Context) (string, error) {
		var err error
		found, err = s.usablePlan(ctx, t)
		if found == nil && expected {
			return "no Plan backs it up", err
		}
		return "", err
	})
	if remaining != "" {
		return nil, fmt.Errorf("%s after %s. See: %s", remaining, s.Timeout, s.Hints(t.EtcdPlan).Kubectl("get", "plans"))
	}
	return found, err
}

// protectionObstacle returns "" once the etcd is Protected, and the source has the job's Backup or a newer one. The
// imported Backup alone could make the etcd look protected.
func (s *Steps) protectionObstacle(
	ctx context.Context, t *execution.Etcd, job *backupsv1alpha1.BackupJob,
) (string, error) {
	name := client.ObjectKeyFromObject(job)
	if err := s.client.Get(ctx, name, job); err != nil {
		return "", err
	}
	ref := kinds.RefOf(job)
	switch progress := kinds.StateOf(job); {
	case !progress.Ended:
		return fmt.Sprintf("%s has not ended: %s", ref, progress.Message), nil
	case !progress.Succeeded:
		return "", fmt.Errorf("%s failed (%s). Find the cause with: %s",
			ref, progress.Reason, s.Hints(t.EtcdPlan).Plugin("why", ref.Arg()))
	case s.takesOverMirror():
		return "", errors.New("it is backed up, but gets no copies while the mirror is read-only")
	case s.mirrorReadOnly:
		return "", errors.New("it is backed up, but gets no copies until a run with -A makes the mirror writable")
	}

	backup := &backupsv1alpha1.Backup{}
	if err := s.client.Get(ctx, name, backup); err != nil {
		return "", err
	}
	protection := &protectionv1alpha1.EtcdProtection{}
	if _, err := s.GetIfExists(ctx, t.Name, protection); err != nil {
		return "", err
	}
	if lack := s.whySourceLacks(backup, protection.Status.Mirror); lack != "" {
		return lack, nil
	}
	// A control plane's return does not depend on the running etcd's other problems.
	if t.Action != planning.KeepRunning && protection.Status.Protection != protectionv1alpha1.Protected {
		return "its protection is " + string(protection.Status.Protection), nil
	}
	return s.applicationObstacle(ctx, t)
}

// whySourceLacks returns "" once another recovery could start from a Backup, or from a newer one.
func (s *Steps) whySourceLacks(backup *backupsv1alpha1.Backup, mirror *protectionv1alpha1.Mirror) string {
	if s.FromPrivateStore {
		if !meta.IsStatusConditionTrue(backup.Status.Conditions, backupsv1alpha1.ConditionStored) {
			return "its new Backup has not been found in the store yet"
		}
		return ""
	}
	hasCopy := mirror != nil && mirror.NewestCopy != nil
	if !hasCopy || mirror.NewestCopy.TakenAt.Before(&backup.Spec.TakenAt) {
		return "its new Backup has no copy: check that the BackupMirror selects it"
	}
	return ""
}

// applicationObstacle returns "" once the application of an own etcd is Protected too, and for any other etcd.
func (s *Steps) applicationObstacle(ctx context.Context, t *execution.Etcd) (string, error) {
	if t.Rebuilt() == nil {
		return "", nil
	}
	protection := &protectionv1alpha1.KubernetesProtection{}
	if _, err := s.GetIfExists(ctx, t.Application(), protection); err != nil {
		return "", err
	}
	if protection.Status.Protection != protectionv1alpha1.Protected {
		return "application " + t.Application().Name + " is not Protected", nil
	}
	return "", nil
}
