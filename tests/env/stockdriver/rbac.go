package stockdriver

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

const roleName = "backups.cozystack.io:strategy-controller"

// policyRules returns the rules of the driver's ClusterRole that the fake needs.
func policyRules() []rbacv1.PolicyRule {
	rule := func(group string, resources []string, verbs ...string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: resources, Verbs: verbs}
	}
	return []rbacv1.PolicyRule{
		rule(strategyv1alpha1.Group, []string{"*"}, "get", "list", "watch"),
		rule(backupsv1alpha1.Group, []string{"backupclasses"}, "get", "list", "watch"),
		rule(backupsv1alpha1.Group, []string{"backupjobs", "restorejobs"}, "get", "list", "watch", "update", "patch"),
		rule(backupsv1alpha1.Group, []string{"backupjobs/status", "restorejobs/status"}, "get", "update", "patch"),
		rule(backupsv1alpha1.Group, []string{"backups"}, "create", "get", "list", "watch", "update", "patch"),
		rule(fluxv2.Group, []string{"helmreleases"}, "get", "create", "update", "patch", "delete"),
		rule(etcdv1alpha2.Group, []string{"etcdclusters"}, "get", "list", "watch", "create", "delete"),
		rule(etcdv1alpha2.Group, []string{"etcdsnapshots"}, "get", "list", "watch", "create"),
		rule("", []string{"secrets"}, "get", "create", "update", "patch"),
		rule("", []string{"persistentvolumeclaims"}, "get", "list", "watch"),
		rule("", []string{"events"}, "create", "patch"),
		rule("events.k8s.io", []string{"events"}, "create", "patch"),
		rule("coordination.k8s.io", []string{"leases"}, "get", "list", "watch", "create", "update", "patch"),
	}
}

// install creates the driver's namespace, service account and RBAC objects, as Cozystack's package does.
func install(ctx context.Context, admin *rest.Config) error {
	c, err := client.New(admin, client.Options{Scheme: api.NewScheme()})
	if err != nil {
		return err
	}
	named := metav1.ObjectMeta{Name: roleName}
	for _, o := range []client.Object{
		&corev1.Namespace{Name: Namespace},
		&corev1.ServiceAccount{Namespace: Namespace, Name: ServiceAccount},
		&rbacv1.ClusterRole{ObjectMeta: named, Rules: policyRules()},
		&rbacv1.ClusterRoleBinding{
			ObjectMeta: named,
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: roleName},
			Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: Namespace, Name: ServiceAccount}},
		},
	} {
		if err := c.Create(ctx, o); err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}
	return nil
}
