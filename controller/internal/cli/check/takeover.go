package check

import (
	"context"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

const (
	takeoverPolicy = "etcd-takeover" + policySuffix
	// builtInAccount is the ServiceAccount of Cozystack's built-in driver.
	builtInAccount = "backupstrategy-controller"
)

// takeoverState is the state of the takeover: the chart's admission policies that keep other backup drivers away from
// the jobs of etcds.
type takeoverState int

const (
	// takeoverBuiltInAtMost means that the policies are missing, or lack the variable takenOver. At most builtInAccount
	// is blocked then.
	takeoverBuiltInAtMost takeoverState = iota
	// takeoverPending means that the policies have no effect yet, because the controller has never been ready.
	takeoverPending
	// takeoverActive means that the policies block the ServiceAccounts of all other drivers.
	takeoverActive
)

// readTakeoverState returns the state of the takeover. namespace is the controller's namespace.
func readTakeoverState(ctx context.Context, reader client.Reader, namespace string) (takeoverState, error) {
	policy := &admissionv1.ValidatingAdmissionPolicy{}
	if err := reader.Get(ctx, client.ObjectKey{Name: takeoverPolicy}, policy); err != nil {
		return takeoverBuiltInAtMost, client.IgnoreNotFound(err)
	}
	switch variableOf(policy, "takenOver") {
	case "":
		return takeoverBuiltInAtMost, nil
	case "true":
		return takeoverActive, nil
	}

	// Any other condition waits for a RoleBinding, which the controller creates once it is ready.
	err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: cozystack.TakeoverRole}, &rbacv1.RoleBinding{})
	if err != nil {
		return takeoverPending, client.IgnoreNotFound(err)
	}
	return takeoverActive, nil
}

// checkDrivers looks for other backup drivers that serve etcds. It finds them by their permissions and their jobs,
// whatever their names are.
func (c *checker) checkDrivers(ctx context.Context, r *result) error {
	controller, err := c.requireController()
	if err != nil {
		// The check Controller reports this error.
		return errUnused
	}
	drivers, err := c.otherDrivers(ctx, controller)
	if err != nil {
		return err
	}
	takeover, err := readTakeoverState(ctx, c, controller.Namespace)
	if err != nil {
		return err
	}

	builtIn := flagOf(controller, "stock-driver-namespace") + "/" + builtInAccount
	var blocked []string
	for _, driver := range drivers {
		// Users and groups have no namespace.
		name := strings.TrimPrefix(driver.Namespace+"/"+driver.Name, "/")
		switch {
		case driver.Kind != rbacv1.ServiceAccountKind:
			r.warnf("%s %s has the permissions of an etcd driver, and only ServiceAccounts are blocked. "+
				"Remove that binding.", driver.Kind, name)
		case takeover == takeoverPending:
			r.failf("ServiceAccount %s still serves etcds, because the controller has not been ready yet. "+
				"See: kubectl -n %s describe deployment %s", name, controller.Namespace, controller.Name)
		case takeover == takeoverActive:
			blocked = append(blocked, name)
		case name != builtIn:
			// The built-in driver is left to the check Policies, which finds it by its Lease.
			r.failf("ServiceAccount %s also serves etcds, so two drivers could restore one. "+
				"%s with takeover.enabled=true.", name, upgradeChart)
		}
	}

	if err := c.checkForeignJobs(ctx, r); err != nil {
		return err
	}

	hasFindings := len(r.Failures) > 0 || len(r.Warnings) > 0
	if len(blocked) == 0 && !hasFindings {
		return errUnused
	}
	r.Summary = "etcd jobs are taken over from " + strings.Join(blocked, ", ")
	return nil
}

// otherDrivers returns the subjects that have the permissions of an etcd driver cluster-wide. It leaves out the
// controller itself.
func (c *checker) otherDrivers(ctx context.Context, controller *appsv1.Deployment) ([]rbacv1.Subject, error) {
	rulesByRole := map[string][]rbacv1.PolicyRule{}
	addRole := func(role *rbacv1.ClusterRole) { rulesByRole[role.Name] = role.Rules }
	if err := command.Each(ctx, c, &rbacv1.ClusterRoleList{}, addRole); err != nil {
		return nil, err
	}

	ownAccount := rbacv1.Subject{
		Kind:      rbacv1.ServiceAccountKind,
		Namespace: controller.Namespace,
		Name:      controller.Spec.Template.Spec.ServiceAccountName,
	}
	var drivers []rbacv1.Subject
	// A subject may get the permissions from several bindings together.
	rulesBySubject := map[rbacv1.Subject][]rbacv1.PolicyRule{}
	addBinding := func(binding *rbacv1.ClusterRoleBinding) {
		for _, subject := range binding.Subjects {
			if subject == ownAccount || slices.Contains(drivers, subject) {
				continue
			}
			rulesBySubject[subject] = append(rulesBySubject[subject], rulesByRole[binding.RoleRef.Name]...)
			if grantsDriverPermissions(rulesBySubject[subject]) {
				drivers = append(drivers, subject)
			}
		}
	}
	err := command.Each(ctx, c, &rbacv1.ClusterRoleBindingList{}, addBinding)
	return drivers, err
}

// grantsDriverPermissions reports whether the rules allow to write the status of BackupJobs, and to create
// EtcdSnapshots.
func grantsDriverPermissions(rules []rbacv1.PolicyRule) bool {
	return grantsAnyVerb(rules, "backupjobs/status", "update", "patch") &&
		grantsAnyVerb(rules, "etcdsnapshots", "create")
}

// grantsAnyVerb reports whether a rule names the resource and allows one of the verbs. A wildcard for the resource does
// not count, because it marks an administrator and not a driver.
func grantsAnyVerb(rules []rbacv1.PolicyRule, resource string, verbs ...string) bool {
	for _, rule := range rules {
		if !slices.Contains(rule.Resources, resource) {
			continue
		}
		for _, verb := range rule.Verbs {
			if verb == rbacv1.VerbAll || slices.Contains(verbs, verb) {
				return true
			}
		}
	}
	return false
}

// checkForeignJobs warns if another driver has started the newest BackupJob of an etcd. This also finds a driver with
// wildcard permissions.
func (c *checker) checkForeignJobs(ctx context.Context, r *result) error {
	var newest *backupsv1alpha1.BackupJob
	keepIfNewest := func(job *backupsv1alpha1.BackupJob) {
		if !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) {
			return
		}
		if job.Status.StartedAt == nil || job.Status.Phase == backupsv1alpha1.BackupJobFailed {
			return
		}
		if newest == nil || newest.Status.StartedAt.Before(job.Status.StartedAt) {
			newest = job.DeepCopy()
		}
	}
	err := command.Each(ctx, c, &backupsv1alpha1.BackupJobList{}, keepIfNewest)

	if newest != nil && !startedByController(newest) {
		r.warnf("Another driver started the newest etcd BackupJob, %s/%s. "+
			"If that was after the install, stop the driver in its managedFields.", newest.Namespace, newest.Name)
	}
	return err
}

// startedByController reports whether a job has the condition Resolved, which only the etcd-controller sets.
func startedByController(job *backupsv1alpha1.BackupJob) bool {
	return meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil
}
