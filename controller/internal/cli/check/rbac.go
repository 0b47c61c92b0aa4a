package check

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// roles is a copy of the chart's files/role.yaml, which hack/generate.sh keeps current.
//
//go:embed role.yaml
var roles string

// permission is one verb on one resource.
type permission = authorizationv1.ResourceAttributes

// checkRBAC checks that the controller has all its permissions. It asks the API server's authorizer, so the names of
// roles and bindings do not matter.
func (c *checker) checkRBAC(ctx context.Context, r *result) error {
	controller, err := c.requireController()
	if err != nil {
		return err
	}
	namespace := controller.Namespace
	account := cmp.Or(controller.Spec.Template.Spec.ServiceAccountName, "default")

	required, err := chartPermissions(namespace)
	if err != nil {
		return err
	}
	required = c.withoutUnneededPermissions(required)

	allowed, err := c.reviewPermissions(ctx, namespace, account, required)
	if err != nil {
		return err
	}
	for i, p := range required {
		if !allowed[i] {
			r.failf("ServiceAccount %s/%s may not %s %s. %s.",
				namespace, account, p.Verb, qualifiedResource(p), upgradeChart)
		}
	}
	r.Summary = fmt.Sprintf("ServiceAccount %s/%s has all %d permissions", namespace, account, len(required))
	return nil
}

// chartPermissions returns the permissions that the chart gives a controller in this namespace. It leaves out the rules
// for named objects, because they belong to optional features.
func chartPermissions(namespace string) ([]permission, error) {
	var all []permission
	for document := range strings.SplitSeq(roles, "---\n") {
		var role rbacv1.Role
		if err := yaml.Unmarshal([]byte(document), &role); err != nil {
			return nil, fmt.Errorf("read the embedded roles: %w", err)
		}

		ruleNamespace := namespace
		if role.Kind == "ClusterRole" {
			ruleNamespace = metav1.NamespaceAll
		}
		for _, rule := range role.Rules {
			if len(rule.ResourceNames) == 0 {
				all = append(all, permissionsOf(rule, ruleNamespace)...)
			}
		}
	}
	return all, nil
}

func permissionsOf(rule rbacv1.PolicyRule, namespace string) []permission {
	var all []permission
	for _, group := range rule.APIGroups {
		for _, path := range rule.Resources {
			resource, subresource, _ := strings.Cut(path, "/")
			for _, verb := range rule.Verbs {
				all = append(all, permission{
					Namespace:   namespace,
					Verb:        verb,
					Group:       group,
					Resource:    resource,
					Subresource: subresource,
				})
			}
		}
	}
	return all
}

// withoutUnneededPermissions drops the permissions that only EtcdProtections need, if that kind is not installed.
func (c *checker) withoutUnneededPermissions(permissions []permission) []permission {
	if !c.isKindMissing(&protectionv1alpha1.EtcdProtection{}) {
		return permissions
	}
	return slices.DeleteFunc(permissions, func(p permission) bool {
		watchesDataStores := p.Resource == "datastores" && p.Verb == "watch"
		return p.Group == protectionv1alpha1.Group || watchesDataStores
	})
}

// isKindMissing reports whether the API server is known not to serve an object's kind.
func (c *checker) isKindMissing(object client.Object) bool {
	// Only the error matters: the client looks the kind up to answer this question.
	_, err := c.IsObjectNamespaced(object)
	return meta.IsNoMatchError(err)
}

// reviewPermissions reports for each permission whether a ServiceAccount has it.
func (c *checker) reviewPermissions(
	ctx context.Context, namespace, account string, permissions []permission,
) ([]bool, error) {
	allowed := make([]bool, len(permissions))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for i := range permissions {
		group.Go(func() error {
			review := newAccessReview(namespace, account, &permissions[i])
			if err := c.Create(ctx, review); err != nil {
				return err
			}
			allowed[i] = review.Status.Allowed
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return allowed, nil
}

func newAccessReview(namespace, account string, p *permission) *authorizationv1.SubjectAccessReview {
	groups := []string{"system:serviceaccounts", "system:serviceaccounts:" + namespace, "system:authenticated"}
	return &authorizationv1.SubjectAccessReview{
		Spec: authorizationv1.SubjectAccessReviewSpec{
			User:               "system:serviceaccount:" + namespace + ":" + account,
			Groups:             groups,
			ResourceAttributes: p,
		},
	}
}

// qualifiedResource returns the resource of a permission in the form RESOURCE[.GROUP][/SUBRESOURCE].
func qualifiedResource(p permission) string {
	name := p.Resource
	if p.Group != "" {
		name += "." + p.Group
	}
	if p.Subresource != "" {
		name += "/" + p.Subresource
	}
	return name
}
