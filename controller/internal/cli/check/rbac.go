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
	"sigs.k8s.io/yaml"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// roles is a copy of the chart's files/role.yaml, which hack/generate.sh keeps current.
//
//go:embed role.yaml
var roles string

// requiredPermissions returns what the controller needs, given its namespace. Rules for named objects belong to optional features.
func requiredPermissions(namespace string) (all []authorizationv1.ResourceAttributes, err error) {
	for document := range strings.SplitSeq(roles, "---\n") {
		var role rbacv1.Role
		if err := yaml.Unmarshal([]byte(document), &role); err != nil {
			return nil, fmt.Errorf("read the embedded roles: %w", err)
		}
		scope := namespace
		if role.Kind == "ClusterRole" {
			scope = ""
		}
		for _, rule := range role.Rules {
			if len(rule.ResourceNames) == 0 {
				all = append(all, permissionsOf(rule, scope)...)
			}
		}
	}
	return all, nil
}

func permissionsOf(rule rbacv1.PolicyRule, namespace string) (all []authorizationv1.ResourceAttributes) {
	for _, group := range rule.APIGroups {
		for _, path := range rule.Resources {
			resource, subresource, _ := strings.Cut(path, "/")
			for _, verb := range rule.Verbs {
				all = append(all, authorizationv1.ResourceAttributes{
					Namespace: namespace, Verb: verb, Group: group, Resource: resource, Subresource: subresource,
				})
			}
		}
	}
	return all
}

// checkRBAC asks the API server's authorizer, so the names of roles and bindings do not matter.
func (c *checker) checkRBAC(ctx context.Context, r *result) error {
	d, err := c.controller()
	if d == nil {
		return cmp.Or(err, error(skip("needs the controller's Deployment")))
	}
	required, err := requiredPermissions(d.Namespace)
	if err != nil {
		return err
	}
	// A controller without EtcdProtections, such as an earlier version, needs neither them nor a watch of DataStores.
	if _, err := c.IsObjectNamespaced(&protectionv1alpha1.EtcdProtection{}); meta.IsNoMatchError(err) {
		required = slices.DeleteFunc(required, func(p authorizationv1.ResourceAttributes) bool {
			return p.Group == protectionv1alpha1.Group || p.Resource == "datastores" && p.Verb == "watch"
		})
	}
	if _, err := c.IsObjectNamespaced(&protectionv1alpha1.KubernetesProtection{}); meta.IsNoMatchError(err) {
		required = slices.DeleteFunc(required, func(p authorizationv1.ResourceAttributes) bool { return p.Resource == "kubernetesprotections" })
	}
	account := cmp.Or(d.Spec.Template.Spec.ServiceAccountName, "default")
	allowed := make([]bool, len(required))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for i := range required {
		group.Go(func() error {
			review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
				User: "system:serviceaccount:" + d.Namespace + ":" + account, ResourceAttributes: &required[i],
				Groups: []string{"system:serviceaccounts", "system:serviceaccounts:" + d.Namespace, "system:authenticated"},
			}}
			err := c.Create(ctx, review)
			allowed[i] = review.Status.Allowed
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, p := range required {
		if !allowed[i] {
			resource := strings.TrimSuffix(strings.TrimSuffix(p.Resource+"."+p.Group, ".")+"/"+p.Subresource, "/")
			r.failf("ServiceAccount %s/%s may not %s %s. %s.", d.Namespace, account, p.Verb, resource, upgradeChart)
		}
	}
	r.Summary = fmt.Sprintf("ServiceAccount %s/%s has all %d permissions", d.Namespace, account, len(required))
	return nil
}
