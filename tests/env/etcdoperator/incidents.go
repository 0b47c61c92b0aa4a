package etcdoperator

import (
	"context"
	"fmt"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// EndPod ends a member's Pod in phase Succeeded or Failed, as a graceful node shutdown does, and waits for the status
// update. The operator then deletes the Pod, and creates another.
func (o *Operator) EndPod(namespace, member string, phase corev1.PodPhase) error {
	return o.node.End(namespace, member, phase)
}

// Cordon marks a Node unschedulable, or schedulable again. A Pod's spec.nodeName names its Node.
func (o *Operator) Cordon(ctx context.Context, node string, cordoned bool) error {
	return o.node.Cordon(ctx, node, cordoned)
}

// InstallStorageClasses creates node.PinnedClass and node.LimitedClass.
func (o *Operator) InstallStorageClasses(ctx context.Context) error {
	return o.node.InstallClasses(ctx)
}

// FillVolume leaves the given number of bytes free on a member's volume of node.LimitedClass. A larger number frees
// space again.
func (o *Operator) FillVolume(ctx context.Context, namespace, member string, free int64) error {
	return o.node.Fill(ctx, client.ObjectKey{Namespace: namespace, Name: "data-" + member}, free)
}

// ProtectMembers installs the admission policy of the operator's own chart for one namespace, and returns when it is
// enforced. An EtcdMember can then be deleted only with the allow-deletion annotation, or by the operator and
// Kubernetes' own controllers. The fake operator runs as the environment's administrator, so that user is exempt too.
// The namespace must already have a member.
func (o *Operator) ProtectMembers(ctx context.Context, namespace string) error {
	const annotation = "etcd-operator.cozystack.io/allow-deletion"
	name := metav1.ObjectMeta{Name: "protect-members-" + namespace}
	memberDeletions := admissionregistrationv1.RuleWithOperations{
		Operations:  []admissionregistrationv1.OperationType{admissionregistrationv1.Delete},
		APIGroups:   []string{etcdv1alpha2.GroupVersion.Group},
		APIVersions: []string{"*"},
		Resources:   []string{"etcdmembers"},
	}

	policy := &admissionregistrationv1.ValidatingAdmissionPolicy{ObjectMeta: name}
	policy.Spec.MatchConstraints = &admissionregistrationv1.MatchResources{
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: namespace}},
		ResourceRules:     []admissionregistrationv1.NamedRuleWithOperations{{RuleWithOperations: memberDeletions}},
	}
	policy.Spec.Validations = []admissionregistrationv1.Validation{{
		Expression: `request.userInfo.username in ["kubernetes-admin", "system:kube-controller-manager"] || ` +
			`oldObject.metadata.?annotations[?"` + annotation + `"].orValue("") == "true"`,
		Reason:  new(metav1.StatusReasonForbidden),
		Message: "only the operator deletes EtcdMembers, unless they have the annotation " + annotation + "=true",
	}}
	binding := &admissionregistrationv1.ValidatingAdmissionPolicyBinding{ObjectMeta: name}
	binding.Spec.PolicyName = policy.Name
	binding.Spec.ValidationActions = []admissionregistrationv1.ValidationAction{admissionregistrationv1.Deny}
	for _, object := range []client.Object{policy, binding} {
		if err := o.direct.Create(ctx, object); err != nil {
			return fmt.Errorf("protect the members of %s: %w", namespace, err)
		}
	}
	return o.awaitProtection(ctx, namespace)
}

func (o *Operator) awaitProtection(ctx context.Context, namespace string) error {
	members := &etcdv1alpha2.EtcdMemberList{}
	if err := o.direct.List(ctx, members, client.InNamespace(namespace)); err != nil {
		return err
	}
	if len(members.Items) == 0 {
		return fmt.Errorf("protect the members of %s: there are none yet", namespace)
	}
	config := rest.CopyConfig(o.opts.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: "another-admin", Groups: []string{"system:masters"}}
	other, err := client.New(config, client.Options{Scheme: o.scheme})
	if err != nil {
		return err
	}
	isEnforced := func(ctx context.Context) (bool, error) {
		return apierrors.IsForbidden(other.Delete(ctx, &members.Items[0], client.DryRunAll)), nil
	}
	return wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, time.Minute, true, isEnforced)
}
