package stage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// TenantRoles are the chart's ClusterRoles for tenants. The one that may create jobs is last.
var TenantRoles = []string{"cozy-etcd-tenant-view", "cozy-etcd-tenant-admin"}

// TenantAdmin binds ClusterRoles in one namespace to a user who has no others. It returns the plugin's flag to act as
// that user.
func TenantAdmin(t *testing.T, c client.Client, namespace string, roles ...string) string {
	t.Helper()
	user := namespace + "-admin"
	for _, role := range roles {
		require.NoError(t, c.Create(t.Context(), &rbacv1.RoleBinding{
			Namespace: namespace, Name: role,
			RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
			Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: user}},
		}))
	}
	require.Eventually(t, func() bool {
		review := &authorizationv1.SubjectAccessReview{}
		review.Spec.User = user
		review.Spec.ResourceAttributes = &authorizationv1.ResourceAttributes{
			Namespace: namespace,
			Verb:      "create",
			Group:     "backups.cozystack.io",
			Resource:  "restorejobs",
		}
		return c.Create(t.Context(), review) == nil && review.Status.Allowed
	}, time.Minute, harness.Poll, "the RoleBindings have no effect")
	return "--as=" + user
}
