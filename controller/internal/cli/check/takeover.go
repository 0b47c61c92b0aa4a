package check

import (
	"context"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

const (
	takeoverPolicy = "etcd-takeover" + policySuffix
	// builtInAccount is the ServiceAccount of Cozystack's built-in driver, and the only one that earlier charts block.
	builtInAccount = "backupstrategy-controller"
)

// takeoverCondition returns the expression that activates the policy etcd-takeover, or "" for that of an earlier chart.
func takeoverCondition(policy *admissionv1.ValidatingAdmissionPolicy) string {
	if i := slices.IndexFunc(policy.Spec.Variables, func(v admissionv1.Variable) bool { return v.Name == "takenOver" }); i >= 0 {
		return policy.Spec.Variables[i].Expression
	}
	return ""
}

// checkDrivers looks for other drivers that serve etcds. It finds them by their permissions and their jobs, whatever their names.
func (c *checker) checkDrivers(ctx context.Context, r *result) error {
	controller, err := c.controller()
	if controller == nil || err != nil {
		return errUnused // the check Controller reports it
	}
	drivers, err := c.otherDrivers(ctx, controller)
	if err != nil {
		return err
	}
	current, pending, err := takeoverState(ctx, c, controller.Namespace)
	if err != nil {
		return err
	}
	builtIn := flagOf(controller, "stock-driver-namespace") + "/" + builtInAccount
	var names []string
	for _, driver := range drivers {
		name := strings.TrimPrefix(driver.Namespace+"/"+driver.Name, "/")
		switch {
		case driver.Kind != rbacv1.ServiceAccountKind:
			r.warnf("%s %s has the permissions of an etcd driver, and only ServiceAccounts are blocked. Remove that binding.", driver.Kind, name)
		case pending:
			r.failf("ServiceAccount %s still serves etcds, because the controller has not been ready yet. "+
				"See: kubectl -n %s describe deployment %s", name, controller.Namespace, controller.Name)
		case current:
			names = append(names, name)
		case name != builtIn: // the check Policies covers that one, by its Lease
			r.failf("ServiceAccount %s also serves etcds, so two drivers could restore one. %s with takeover.enabled=true.", name, upgradeChart)
		}
	}
	if err := c.checkForeignJobs(ctx, r); err != nil {
		return err
	}
	if len(names)+len(r.Failures)+len(r.Warnings) == 0 {
		return errUnused
	}
	r.Summary = "etcd jobs are taken over from " + strings.Join(names, ", ")
	return nil
}

// takeoverState reports whether the takeover policies match every ServiceAccount, and whether they still wait for the controller.
func takeoverState(ctx context.Context, c client.Reader, namespace string) (current, pending bool, err error) {
	policy := &admissionv1.ValidatingAdmissionPolicy{}
	if err := c.Get(ctx, client.ObjectKey{Name: takeoverPolicy}, policy); err != nil {
		return false, false, client.IgnoreNotFound(err)
	}
	if condition := takeoverCondition(policy); condition == "" || condition == "true" {
		return condition != "", false, nil
	}
	err = c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: cozystack.TakeoverRole}, &rbacv1.RoleBinding{})
	return true, apierrors.IsNotFound(err), client.IgnoreNotFound(err)
}

// otherDrivers returns who else may both write the status of BackupJobs and create EtcdSnapshots in all namespaces.
func (c *checker) otherDrivers(ctx context.Context, controller *appsv1.Deployment) (drivers []rbacv1.Subject, err error) {
	ofRole, ofSubject := map[string][]rbacv1.PolicyRule{}, map[rbacv1.Subject][]rbacv1.PolicyRule{}
	if err := command.Each(ctx, c, &rbacv1.ClusterRoleList{}, func(role *rbacv1.ClusterRole) { ofRole[role.Name] = role.Rules }); err != nil {
		return nil, err
	}
	ours := rbacv1.Subject{
		Kind: rbacv1.ServiceAccountKind, Namespace: controller.Namespace, Name: controller.Spec.Template.Spec.ServiceAccountName,
	}
	err = command.Each(ctx, c, &rbacv1.ClusterRoleBindingList{}, func(binding *rbacv1.ClusterRoleBinding) {
		for _, s := range binding.Subjects {
			ofSubject[s] = append(ofSubject[s], ofRole[binding.RoleRef.Name]...)
			serves := grants(ofSubject[s], "backupjobs/status", "update", "patch") && grants(ofSubject[s], "etcdsnapshots", "create")
			if serves && s != ours && !slices.Contains(drivers, s) {
				drivers = append(drivers, s)
			}
		}
	})
	return drivers, err
}

// grants reports whether a rule names the resource and allows one of the verbs. Wildcard resources are for administrators, not drivers.
func grants(rules []rbacv1.PolicyRule, resource string, verbs ...string) bool {
	return slices.ContainsFunc(rules, func(rule rbacv1.PolicyRule) bool {
		return slices.Contains(rule.Resources, resource) &&
			slices.ContainsFunc(rule.Verbs, func(verb string) bool { return verb == rbacv1.VerbAll || slices.Contains(verbs, verb) })
	})
}

// checkForeignJobs warns if another driver started the newest etcd BackupJob. That also finds a driver with wildcard permissions.
func (c *checker) checkForeignJobs(ctx context.Context, r *result) error {
	var newest *backupsv1alpha1.BackupJob
	err := command.Each(ctx, c, &backupsv1alpha1.BackupJobList{}, func(job *backupsv1alpha1.BackupJob) {
		started := job.Status.StartedAt
		if started != nil && job.Status.Phase != backupsv1alpha1.BackupJobFailed && backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) &&
			(newest == nil || newest.Status.StartedAt.Before(started)) {
			newest = job.DeepCopy()
		}
	})
	if newest != nil && meta.FindStatusCondition(newest.Status.Conditions, backupsv1alpha1.ConditionResolved) == nil {
		r.warnf("Another driver started the newest etcd BackupJob, %s/%s. If that was after the install, stop the driver in its managedFields.",
			newest.Namespace, newest.Name)
	}
	return err
}
