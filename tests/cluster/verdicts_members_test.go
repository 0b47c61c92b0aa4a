package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// testStoppedOperator deletes all member Pods while no operator runs, so that the EtcdCluster's status still counts three ready members.
func testStoppedOperator(t *testing.T, c *cluster, awaitOtherTests func()) {
	operator := setting("OPERATOR", "")
	if operator == "" {
		t.Skip("needs OPERATOR; see README.md")
	}
	namespace, name, ok := strings.Cut(operator, "/")
	require.True(t, ok, "OPERATOR=%s: write NAMESPACE/NAME of a Deployment", operator)
	owner := c.installLight(t, map[string]any{"replicas": 3, "changes": "Off"}).newPlugin()
	owner.protect()
	awaitOtherTests()
	owner.awaitAllWell()

	startOperator := owner.stopDeployment(types.NamespacedName{Namespace: namespace, Name: name})
	for _, pod := range owner.members() {
		require.NoError(t, owner.Delete(t.Context(), &pod))
	}
	owner.awaitVerdict(hasHealth(protectionv1alpha1.Unavailable, protectionv1alpha1.NoQuorum), hasReady(metav1.ConditionFalse))
	owner.requireExit(exitFailed, "status")

	startOperator()
	owner.awaitAllWell()
}

// stopDeployment scales a Deployment to zero, and waits until its Pods are gone. It is scaled back by the end of the test.
func (tn *tenant) stopDeployment(key types.NamespacedName) (start func()) {
	tn.t.Helper()
	deployment := &appsv1.Deployment{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), key, deployment))
	scale := func(replicas int32) {
		patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))
		require.NoError(tn.t, tn.Patch(context.Background(), deployment, patch))
	}
	original := *deployment.Spec.Replicas
	start = sync.OnceFunc(func() { scale(original) })
	tn.t.Cleanup(start)
	scale(0)
	eventually(tn.t, "the Pods of "+key.String()+" to be gone", func(ctx context.Context) error {
		pods := &corev1.PodList{}
		selector := client.MatchingLabels(deployment.Spec.Selector.MatchLabels)
		if err := tn.List(ctx, pods, client.InNamespace(key.Namespace), selector); err != nil {
			return err
		}
		return unless(len(pods.Items) == 0, "%d are left", len(pods.Items))
	})
	return start
}

// testUnreachableMembers drops the controller's packets to a member that serves everybody else.
func testUnreachableMembers(t *testing.T, c *cluster, controllerPods *sync.Mutex) {
	if setting("BLOCK_CONTROLLER", "") == "" || setting("UNBLOCK_CONTROLLER", "") == "" {
		t.Skip("needs BLOCK_CONTROLLER and UNBLOCK_CONTROLLER; see README.md")
	}
	owner := c.installLight(t, map[string]any{"replicas": 1}).newPlugin()
	owner.protect()
	controllerPods.Lock()
	defer controllerPods.Unlock()

	owner.runFirewallCommand("BLOCK_CONTROLLER")
	unblock := sync.OnceFunc(func() { owner.runFirewallCommand("UNBLOCK_CONTROLLER") })
	defer unblock()
	owner.awaitVerdict(
		hasHealth(protectionv1alpha1.HealthUnknown),
		hasProblem(protectionv1alpha1.AreaService, protectionv1alpha1.ProblemUnreachable),
	)
	owner.put("probe", "other clients are served")

	unblock()
	owner.awaitAllWell()
}

// runFirewallCommand runs the shell command of a setting, with the namespace as its argument.
func (tn *tenant) runFirewallCommand(name string) {
	tn.t.Helper()
	command := setting(name, "")
	output, err := exec.Command("sh", "-c", command+` "$0"`, tn.namespace).CombinedOutput()
	require.NoError(tn.t, err, "%s %s: %s", command, tn.namespace, output)
}
