package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// startBackups begins the second half of --full for one etcd. The control planes come first, because a Backup has the
// keys only of those that Kamaji has set up.
func (s *session) startBackups(ctx context.Context, t *tenant) {
	s.awaitControlPlanes(ctx, t)
	if ctx.Err() == nil {
		t.noteUnprotected(s.resumeBackups(ctx, t))
	}
}

// finishFull ends --full, once all etcds have started their backups.
func (s *session) finishFull(ctx context.Context, tenants []*tenant) {
	if !s.full || ctx.Err() != nil {
		return
	}
	if s.takesOverMirror() {
		s.mirrorErr = s.takeOverMirror(ctx, tenants)
	}
	workqueue.ParallelizeUntil(ctx, s.parallel, len(tenants), func(i int) {
		tenants[i].noteUnprotected(s.awaitProtection(ctx, tenants[i]))
	})
}

func (t *tenant) noteUnprotected(err error) {
	if err != nil {
		t.home().problemf("%s is not protected: %s", t.name.Name, command.Explain(err))
	}
}

// inPlace reports whether the control plane exists, and nothing is known to keep it from its data.
func (cp *controlPlane) inPlace() bool {
	return cp.exists && cp.whyNotCreated == "" && cp.whyLacksData == ""
}

// wasScaledToZero reports whether the control plane had no API server before the disaster either.
func (cp *controlPlane) wasScaledToZero() bool {
	if cp.object == nil {
		return false
	}
	replicas, isSet, _ := unstructured.NestedInt64(cp.object.Object, deploymentPath("replicas")...)
	return isSet && replicas == 0
}

// awaitControlPlanes waits until the control planes serve, and notes why the others do not.
func (s *session) awaitControlPlanes(ctx context.Context, t *tenant) {
	// Each control plane keeps its own result.
	_, _ = s.await(ctx, func(context.Context) (string, error) {
		var waiting []string
		for _, cp := range t.controlPlanes {
			if !cp.inPlace() {
				continue
			}
			// The reads do not end with the wait, which would make a serving control plane look unreadable.
			cp.whyNotServing = s.servingObstacle(ctx, t, cp)
			if cp.whyNotServing != "" {
				waiting = append(waiting, cp.name.String())
				s.Progressf("Waiting for control plane %s: %s", cp.name, cp.whyNotServing)
			}
		}
		return strings.Join(waiting, ", "), nil
	})
}

// servingObstacle returns "" if an API server is ready on the recovered data, and otherwise what is missing.
func (s *session) servingObstacle(ctx context.Context, t *tenant, cp *controlPlane) string {
	live := &kamajiv1alpha1.TenantControlPlane{}
	if err := s.client.Get(ctx, cp.name, live); err != nil {
		return command.Explain(err)
	}
	cp.adopted = !recovery.IsPlaceholder(live)
	if !cp.adopted {
		return "its application has not adopted it" + s.helmReleaseMessage(ctx, cp.name)
	}
	if cp.wasScaledToZero() {
		return ""
	}

	dataStores, err := s.dataStoresOf(ctx, t)
	if err != nil {
		return command.Explain(err)
	}
	if len(kamaji.UsersOf([]kamajiv1alpha1.TenantControlPlane{*live}, kamaji.DataStoreNames(dataStores))) == 0 {
		cp.whyLacksData = "it uses the DataStore of another etcd"
		return ""
	}

	finder := &kamaji.Finder{Reader: s.client}
	pods, err := finder.APIServers(ctx, live.Namespace, live.Name, live.UID)
	if err != nil {
		return command.Explain(err)
	}
	if !slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return kamaji.PodReady(&pod) }) {
		return "no API server is ready. If that lasts, check its TenantControlPlane and its Pods"
	}

	if kamaji.SchemaOf(live) != cp.listed.DataStoreSchema && !cp.restoredAlone {
		cp.whyLacksData = "it has a new key prefix: add " + s.adviseInclude(t, cp)
	}
	return ""
}

// resumeBackups creates the Plans, and starts a backup. Each run takes its own Backup, which has the control planes
// that have returned so far.
func (s *session) resumeBackups(ctx context.Context, t *tenant) error {
	if s.rehearse {
		return nil
	}
	if t.deleted != nil {
		// The ancestor's backups have never stopped.
		s.createPlans(ctx, t)
		return nil
	}
	startedEmpty := func(cp *controlPlane) bool { return cp.exists && cp.whyLacksData != "" }
	if slices.ContainsFunc(t.controlPlanes, startedEmpty) {
		return errors.New("a Backup would record a control plane without its data or keys, so no Plan was created")
	}
	if missing := t.firstMissing(); missing != "" && s.allNamespaces && !s.mirrorReadOnly {
		t.home().problemf("no Plan or Backup is created, because the mirror is writable, and the copy would lack %s. "+
			"To give that up, create them yourself", missing)
		return nil
	}

	created := s.createPlans(ctx, t)
	plan, err := s.findPlan(ctx, t, created)
	if err != nil {
		return err
	}
	if plan == nil {
		if t.olderDocument {
			return errors.New("its copy does not record Plans: create one")
		}
		if len(t.home().Plans) > 0 {
			return errors.New("none of its Plans has returned")
		}
		return nil
	}

	job := cron.NewJob(plan, "")
	job.GenerateName = "recovered-"
	if err := s.client.Create(ctx, job); err != nil {
		return fmt.Errorf("create a BackupJob: %w", err)
	}
	s.reportf(t, "taking Backup %s, and waiting until the etcd is protected", job.Name)
	t.backupJob = job
	return nil
}

// awaitProtection waits until an etcd whose backups have resumed is Protected.
func (s *session) awaitProtection(ctx context.Context, t *tenant) error {
	if t.backupJob == nil {
		return nil
	}
	if err := s.checkMirrorSelects(ctx, t); err != nil {
		return err
	}
	remaining, err := s.await(ctx, func(ctx context.Context) (string, error) {
		s.Progressf("Waiting until the new Backup of %s is verified and copied to the mirror…", t.name)
		return s.protectionObstacle(ctx, t, t.backupJob)
	})
	if remaining != "" {
		return fmt.Errorf("after %s, %s. See: %s", s.timeout, remaining, s.hints(t).Plugin("status"))
	}
	t.protected = err == nil
	return err
}

// createPlans creates the stored Plans, and reports whether the etcd's own namespace has one of them now.
func (s *session) createPlans(ctx context.Context, t *tenant) bool {
	homeHasPlan := false
	for _, n := range t.namespaces {
		for _, stored := range n.Plans {
			if !t.hasTargetOf(n, stored) {
				continue
			}
			if err := s.createPlan(ctx, t, n, stored); err != nil {
				n.problemf("%s", command.Explain(err))
			} else if n == t.home() {
				homeHasPlan = true
			}
		}
	}
	return homeHasPlan
}

// hasTargetOf reports whether a stored Plan is for this etcd, or for a control plane that has returned.
func (t *tenant) hasTargetOf(n *namespacePlan, plan tenancy.Plan) bool {
	if n == t.home() && t.isTargetOf(plan.Spec) {
		return true
	}
	return slices.ContainsFunc(t.controlPlanes, func(cp *controlPlane) bool {
		returned := cp.inOwnNamespace && cp.inPlace()
		return returned && cp.name.Namespace == n.Name && plan.Covers(cp.name.Name)
	})
}

func (t *tenant) isTargetOf(plan backupsv1alpha1.PlanSpec) bool {
	return backupstrategy.IsEtcdApplication(plan.ApplicationRef) && plan.ApplicationRef.Name == t.name.Name
}

func (s *session) createPlan(ctx context.Context, t *tenant, n *namespacePlan, stored tenancy.Plan) error {
	plan := &backupsv1alpha1.Plan{
		ObjectMeta: metav1.ObjectMeta{Namespace: n.Name, Name: stored.Name, Annotations: stored.Annotations},
		Spec:       stored.Spec,
	}
	if err := s.createIfMissing(ctx, t, "Plan", plan); err != nil {
		return err
	}
	exists, err := s.hasClass(ctx, plan.Spec.BackupClassName)
	if err != nil || exists {
		return err
	}
	return fmt.Errorf("Plan %s needs BackupClass %q: apply it, or edit the Plan", plan.Name, plan.Spec.BackupClassName)
}

// hasClass reports whether a BackupClass exists. It outlasts a busy API server.
func (p *planner) hasClass(ctx context.Context, name string) (bool, error) {
	exists := false
	if name == "" {
		return exists, nil
	}
	_, err := p.await(ctx, func(ctx context.Context) (_ string, err error) {
		exists, err = p.getIfExists(ctx, client.ObjectKey{Name: name}, &backupsv1alpha1.BackupClass{})
		return "", err
	})
	if err != nil {
		return false, fmt.Errorf("read BackupClass %q: %w", name, err)
	}
	return exists, nil
}

// checkPlanClasses warns of missing BackupClasses, so that the user can apply them before the restores end.
func (p *planner) checkPlanClasses(ctx context.Context, t *tenant) error {
	if p.rehearse {
		return nil
	}
	for _, n := range t.namespaces {
		for _, plan := range n.Plans {
			// A failed read is no reason to refuse the etcd. createPlan reads the class again.
			if exists, err := p.hasClass(ctx, plan.Spec.BackupClassName); err == nil && !exists {
				t.Warnf("a Plan needs BackupClass %q, which is missing: apply it", plan.Spec.BackupClassName)
			}
		}
	}
	return nil
}

// usablePlan returns a Plan of the etcd whose class exists, or nil. It prefers one whose Backups the mirror copies.
func (s *session) usablePlan(ctx context.Context, t *tenant) (*backupsv1alpha1.Plan, error) {
	plans := &backupsv1alpha1.PlanList{}
	if err := s.client.List(ctx, plans, client.InNamespace(t.name.Namespace)); err != nil {
		return nil, err
	}
	var found *backupsv1alpha1.Plan
	for i := range plans.Items {
		plan := &plans.Items[i]
		exists, err := s.hasClass(ctx, plan.Spec.BackupClassName)
		if err != nil {
			return nil, err
		}
		if !exists || !t.isTargetOf(plan.Spec) {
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
func (s *session) findPlan(ctx context.Context, t *tenant, expected bool) (*backupsv1alpha1.Plan, error) {
	var found *backupsv1alpha1.Plan
	remaining, err := s.await(ctx, func(ctx context.Context) (string, error) {
		var err error
		found, err = s.usablePlan(ctx, t)
		if found == nil && expected {
			return "no Plan backs it up", err
		}
		return "", err
	})
	if remaining != "" {
		return nil, fmt.Errorf("%s after %s. See: %s", remaining, s.timeout, s.hints(t).Kubectl("get", "plans"))
	}
	return found, err
}

// protectionObstacle returns "" once the etcd is Protected, and the mirror has the job's Backup or a newer one. The
// imported Backup alone could make the etcd look protected.
func (s *session) protectionObstacle(ctx context.Context, t *tenant, job *backupsv1alpha1.BackupJob) (string, error) {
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
			ref, progress.Reason, s.hints(t).Plugin("why", ref.Arg()))
	case s.mirrorReadOnly:
		return "", errors.New("it is backed up, but gets no copies until a run with -A makes the mirror writable")
	}

	backup := &backupsv1alpha1.Backup{}
	if err := s.client.Get(ctx, name, backup); err != nil {
		return "", err
	}
	protection := &protectionv1alpha1.EtcdProtection{}
	if _, err := s.getIfExists(ctx, t.name, protection); err != nil {
		return "", err
	}
	mirror := protection.Status.Mirror
	hasCopy := mirror != nil && mirror.NewestCopy != nil
	if !hasCopy || mirror.NewestCopy.TakenAt.Before(&backup.Spec.TakenAt) {
		return "its new Backup has no copy: check that the BackupMirror selects it", nil
	}
	if protection.Status.Protection != protectionv1alpha1.Protected {
		return "its protection is " + string(protection.Status.Protection), nil
	}
	return "", nil
}
