package cozystack

import (
	"context"
	"fmt"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1apply "k8s.io/client-go/applyconfigurations/meta/v1"
	rbacv1apply "k8s.io/client-go/applyconfigurations/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// TakeoverRole names a Role of the chart and its RoleBinding, in the controller's namespace. The takeover policies are
// admission policies that keep Cozystack's built-in driver from starting etcd jobs. They take effect only once that
// binding exists.
const TakeoverRole = "cozy-etcd-takeover"

const (
	// readinessInterval is how often the Activator checks whether the controller has become ready.
	readinessInterval = time.Second
	// activationInterval is how often the Activator checks the binding afterwards. It has to keep checking, because
	// enabling the takeover in the chart does not restart the controller.
	activationInterval = 30 * time.Second
)

// +kubebuilder:rbac:groups=rbac.authorization.k8s.io,resources=roles,resourceNames=cozy-etcd-takeover,namespace=system,verbs=get;bind
// +kubebuilder:rbac:groups=rbac.authorization.k8s.io,resources=rolebindings,resourceNames=cozy-etcd-takeover,namespace=system,verbs=get;create;patch

// Activator activates the takeover policies once the controller is ready, so that a failed install leaves etcds with
// the built-in driver. The Role owns the binding, which therefore survives restarts and upgrades, but not an uninstall.
type Activator struct {
	Client    client.Client
	Reader    deps.Uncached
	Namespace string
	// Ready has the conditions for the activation. They are called without a request. The Guard's readiness check is
	// not among them, because it waits for the takeover.
	Ready []healthz.Checker
}

// Start implements manager.Runnable. It runs only in the leader, because a standby is ready even if no leader works.
func (a *Activator) Start(ctx context.Context) error {
	wait := readinessInterval
	for backoff.Sleep(ctx, wait) {
		if !a.isReady() {
			continue
		}

		wait = activationInterval
		if err := a.activate(ctx); err != nil && ctx.Err() == nil {
			log.FromContext(ctx).Error(err, "cannot activate the takeover policies")
			wait = requeueInterval
		}
	}
	return nil
}

func (a *Activator) isReady() bool {
	for _, check := range a.Ready {
		if check(nil) != nil {
			return false
		}
	}
	return true
}

// activate creates the RoleBinding that switches the takeover policies on, unless the Role already owns it.
func (a *Activator) activate(ctx context.Context) error {
	key := client.ObjectKey{Namespace: a.Namespace, Name: TakeoverRole}
	role := &rbacv1.Role{}
	if err := a.Reader.Get(ctx, key, role); err != nil {
		return client.IgnoreNotFound(err) // Without the Role, the takeover is disabled.
	}

	binding := &rbacv1.RoleBinding{}
	if err := a.Reader.Get(ctx, key, binding); client.IgnoreNotFound(err) != nil {
		return err
	}
	if metav1.IsControlledBy(binding, role) {
		return nil
	}

	// The subject is a group, because the name of the controller's ServiceAccount depends on the name of the release.
	// The permission that the binding grants has no other use.
	subject := rbacv1apply.Subject().WithKind(rbacv1.GroupKind).WithName("system:serviceaccounts:" + a.Namespace)
	owner := metav1apply.OwnerReference().WithAPIVersion(rbacv1.SchemeGroupVersion.String()).WithKind("Role").
		WithName(role.Name).WithUID(role.UID).WithController(true)
	desired := rbacv1apply.RoleBinding(key.Name, key.Namespace).WithOwnerReferences(owner).WithSubjects(subject).
		WithRoleRef(rbacv1apply.RoleRef().WithAPIGroup(rbacv1.GroupName).WithKind("Role").WithName(role.Name))

	// RBAC can limit an apply to one name, but not a create.
	if err := a.Client.Apply(ctx, desired, client.FieldOwner("etcd-controller"), client.ForceOwnership); err != nil {
		return fmt.Errorf("apply RoleBinding %s: %w", key, err)
	}
	log.FromContext(ctx).Info("activated the takeover policies: no other driver can start etcd jobs")
	return nil
}
