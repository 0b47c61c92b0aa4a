package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

func (i *installation) takeOver(condition string) *installation {
	i.policies["etcd-takeover"].Spec.Variables = []admissionv1.Variable{{Name: "takenOver", Expression: condition}}
	return i
}

// driver grants the permissions of an etcd driver, through two ClusterRoles.
func (i *installation) driver(kind, namespace, name string) *installation {
	for verb, resource := range map[string]string{"patch": "backupjobs/status", "create": "etcdsnapshots"} {
		named := metav1.ObjectMeta{Name: verb}
		i.Others = append(i.Others,
			&rbacv1.ClusterRole{ObjectMeta: named, Rules: []rbacv1.PolicyRule{{Resources: []string{resource}, Verbs: []string{verb}}}},
			&rbacv1.ClusterRoleBinding{
				ObjectMeta: named, RoleRef: rbacv1.RoleRef{Name: verb}, Subjects: []rbacv1.Subject{{Kind: kind, Namespace: namespace, Name: name}},
			})
	}
	return i
}

func (i *installation) startedJob(name string, daysAgo int, condition string) *installation {
	job := &backupsv1alpha1.BackupJob{Namespace: "a", Name: name}
	job.Spec.ApplicationRef = i.Plan.Spec.ApplicationRef
	job.Status.Conditions = []metav1.Condition{{Type: condition}}
	job.Status.StartedAt = &metav1.Time{Time: fleettest.Now.AddDate(0, 0, -daysAgo)}
	i.Others = append(i.Others, job)
	return i
}

func TestOtherDriversAreFound(t *testing.T) {
	type in = *installation
	split := func(i in) in { return i.driver(rbacv1.ServiceAccountKind, "split", "etcd") }
	for what, c := range map[string]struct {
		outcome, finding string
		change           func(in)
	}{
		"no policies":         {failed, "split/etcd also serves etcds", func(i in) { split(i).policies["etcd-takeover"].Name = "" }},
		"an earlier chart":    {failed, "split/etcd also serves etcds", func(i in) { split(i) }},
		"its built-in driver": {"", "", func(i in) { i.driver(rbacv1.ServiceAccountKind, "cozy", builtInAccount) }},
		"upgraded from it":    {passed, "taken over from split/etcd", func(i in) { split(i).takeOver("true") }},
		"a failed install":    {failed, "has not been ready", func(i in) { split(i).takeOver("authorizer") }},
		"an active takeover": {passed, "taken over from split/etcd", func(i in) {
			split(i).takeOver("authorizer")
			i.Others = append(i.Others, &rbacv1.RoleBinding{Namespace: "system", Name: cozystack.TakeoverRole})
		}},
		"a user": {warning, "User robot", func(i in) { i.driver(rbacv1.UserKind, "", "robot").takeOver("true") }},
		"the controller": {"", "", func(i in) {
			i.driver(rbacv1.ServiceAccountKind, "system", "own").controller.Spec.Template.Spec.ServiceAccountName = "own"
		}},
		"a foreign job": {warning, "a/its", func(i in) { i.startedJob("its", 1, "Ready").startedJob("our", 2, "Resolved") }},
		"an older one":  {"", "", func(i in) { i.startedJob("its", 2, "Ready").startedJob("our", 1, "Resolved") }},
	} {
		i := newInstallation(t)
		r := result{}
		c.change(i)
		for _, found := range i.check(t) {
			if found.Name == "Drivers" {
				r = found
			}
		}
		require.Equal(t, c.outcome, r.Outcome, "%s: %+v", what, r)
		require.Contains(t, r.Summary+strings.Join(slices.Concat(r.Failures, r.Warnings), "\n"), c.finding, what)
	}
}

func TestARestoreIsRefusedBeforeTheTakeover(t *testing.T) {
	i := newInstallation(t).takeOver("authorizer")
	lease := &coordinationv1.Lease{Namespace: cozystack.DefaultNamespace, Name: cozystack.LeaseName}
	lease.Spec.RenewTime = &metav1.MicroTime{Time: fleettest.Now}
	c := fleettest.Builder(i.Tenant).WithObjects(
		lease, i.controller, i.policies["etcd-takeover"], i.policies["etcd-takeover-restores"], i.bindings["etcd-takeover-restores"],
	).Build()
	require.ErrorContains(t, RestoreDriver(t.Context(), c, i.Backup, fleettest.Now), "wait until it is ready")
	binding := &rbacv1.RoleBinding{Namespace: "system", Name: cozystack.TakeoverRole}
	require.NoError(t, c.Create(t.Context(), binding))
	require.NoError(t, RestoreDriver(t.Context(), c, i.Backup, fleettest.Now))
}
