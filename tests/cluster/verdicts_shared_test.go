package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// testSharedEtcd has a child tenant with one Backup and no Plan on its parent's etcd. The faults follow each other, and share that setup.
func testSharedEtcd(t *testing.T, c *cluster, controllerPods *sync.Mutex) {
	c.needKamaji(t)
	parent := c.installLight(t, map[string]any{"replicas": 1, "allowDowntime": true})
	child := newTenantUser(parent.newChild(), parent)
	child.prod.put("note", "before")
	parent.newPlugin().protect("descendants.enabled=true")
	child.awaitStatus(0, "")

	faults := []struct {
		name string
		// test breaks something, checks the verdict, and repairs it.
		test func(*selfService)
	}{
		{name: "not-shared", test: testSharingSwitchedOff},
		{name: "plan-deleted", test: testOwnersPlanDeleted},
		{name: "control-plane-down", test: testControlPlaneDown},
		{name: "waiting-for-slot", test: func(s *selfService) {
			controllerPods.Lock()
			s.t.Cleanup(controllerPods.Unlock)
			testOutageBesideAWaitingRequest(s)
		}},
	}
	for _, fault := range faults {
		passed := t.Run(fault.name, func(t *testing.T) {
			s := child.in(t)
			fault.test(s)
			s.owner.newPlugin().awaitAllWell()
			s.awaitStatus(0, "")
		})
		if !passed {
			return // the next fault would not start from a good state
		}
	}
}

// awaitStatus waits for a result of status, as the tenant runs it for the application.
func (s *selfService) awaitStatus(code int, reason string) {
	s.t.Helper()
	s.awaitExit(code, reason, "status", "--kubernetes=prod", "-o", "json", s.user)
}

func testSharingSwitchedOff(s *selfService) {
	plan := &backupsv1alpha1.Plan{ObjectMeta: s.owner.meta(release)}
	s.owner.patch(plan, `{"metadata":{"annotations":{"cozy-etcd.io/descendants.enabled":"false"}}}`)
	s.awaitStatus(exitFailed, backupsv1alpha1.ReasonEtcdNotShared)
	s.owner.patch(plan, `{"metadata":{"annotations":{"cozy-etcd.io/descendants.enabled":"true"}}}`)
}

func testOwnersPlanDeleted(s *selfService) {
	deleted := &backupsv1alpha1.Plan{}
	require.NoError(s.t, s.Get(s.t.Context(), s.owner.key(release), deleted))
	s.owner.removeAll(&backupsv1alpha1.Plan{}, &backupsv1alpha1.PlanList{})
	s.awaitStatus(exitFailed, backupsv1alpha1.ReasonEtcdNotShared)

	plan := &backupsv1alpha1.Plan{ObjectMeta: s.owner.meta(release), Spec: deleted.Spec}
	metav1.SetMetaDataAnnotation(&plan.ObjectMeta, "cozy-etcd.io/descendants.enabled", "true")
	require.NoError(s.t, s.Create(s.t.Context(), plan))
}

func testControlPlaneDown(s *selfService) {
	repair := s.prod.breakAPIServer()
	s.awaitStatus(exitFailed, string(protectionv1alpha1.ControlPlaneDown))
	repair()
}

// testOutageBesideAWaitingRequest checks that a request that has not started does not explain an outage.
func testOutageBesideAWaitingRequest(s *selfService) {
	owner := s.owner.newPlugin()
	restoreSlots := owner.withoutSlots()
	owner.upgrade("resources", map[string]any{"memory": "640Mi"})
	owner.awaitRequestWaitingForSlot()

	repair := s.prod.breakAPIServer()
	owner.awaitVerdict(hasHealth(protectionv1alpha1.ControlPlaneDown), hasReady(metav1.ConditionFalse))
	owner.requireExit(exitFailed, "status")
	owner.awaitRequestWaitingForSlot()

	repair()
	// Reverting the edit spares the only member a restart.
	owner.upgrade("resources", map[string]any{})
	restoreSlots()
}

// breakAPIServer replaces the control plane's Pod with one that no node accepts.
func (p controlPlane) breakAPIServer() (repair func()) {
	p.t.Helper()
	object := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: p.meta(p.name)}
	p.patch(object, `{"spec":{"controlPlane":{"deployment":{"nodeSelector":{"no-such-label":"true"},
		"strategy":{"type":"RollingUpdate","rollingUpdate":{"maxSurge":0,"maxUnavailable":1}}}}}}`)
	p.awaitState("NotReady")
	return func() {
		p.patch(object, `{"spec":{"controlPlane":{"deployment":{"nodeSelector":null}}}}`)
		p.awaitState("Ready")
	}
}

func (p controlPlane) awaitState(want string) {
	p.t.Helper()
	eventually(p.t, "the control plane to be "+want, func(ctx context.Context) error {
		object := &kamajiv1alpha1.TenantControlPlane{}
		if err := p.Get(ctx, p.key(p.name), object); err != nil {
			return err
		}
		state := object.Status.Kubernetes.Version.Status
		return unless(state == want, "it is %s", state)
	})
}

func (tn *tenant) awaitRequestWaitingForSlot() {
	tn.t.Helper()
	eventually(tn.t, "a request that waits for a slot", func(ctx context.Context) error {
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		if err := tn.List(ctx, requests, client.InNamespace(tn.namespace)); err != nil {
			return err
		}
		for i := range requests.Items {
			withheld := requests.Items[i].ApprovalWithheld()
			if withheld != nil && withheld.Reason == opsv1alpha1.ReasonWaitingForSlot {
				return nil
			}
		}
		return fmt.Errorf("none of %d requests does", len(requests.Items))
	})
}

// withoutSlots runs the controller as the value controller.maxChangingClusters=0 does. Its flags are restored by the end of the test.
func (tn *tenant) withoutSlots() (restore func()) {
	tn.t.Helper()
	const flag = "--max-changing-clusters="
	deployment := tn.controller()
	original := deployment.Spec.Template.Spec.Containers[0].Args
	others := slices.DeleteFunc(slices.Clone(original), func(arg string) bool { return strings.HasPrefix(arg, flag) })
	key := client.ObjectKeyFromObject(deployment)
	restore = sync.OnceFunc(func() { tn.rollOutArgs(key, original) })
	tn.t.Cleanup(restore)
	tn.rollOutArgs(key, append(others, flag+"0"))
	return restore
}

// rollOutArgs sets the arguments of a Deployment's first container, and waits until no Pod with other arguments is left.
func (tn *tenant) rollOutArgs(key client.ObjectKey, args []string) {
	tn.t.Helper()
	deployment := &appsv1.Deployment{}
	eventually(tn.t, key.String()+" to be updated", func(ctx context.Context) error {
		if err := tn.Get(ctx, key, deployment); err != nil {
			return err
		}
		deployment.Spec.Template.Spec.Containers[0].Args = args
		return tn.Update(ctx, deployment)
	})
	eventually(tn.t, key.String()+" to be rolled out", func(ctx context.Context) error {
		pods := &corev1.PodList{}
		selector := client.MatchingLabels(deployment.Spec.Selector.MatchLabels)
		if err := tn.List(ctx, pods, client.InNamespace(key.Namespace), selector); err != nil {
			return err
		}
		for _, pod := range pods.Items {
			if !slices.Equal(pod.Spec.Containers[0].Args, args) {
				return fmt.Errorf("Pod %s has other arguments", pod.Name)
			}
		}
		if !slices.ContainsFunc(pods.Items, ready) {
			return errors.New("no Pod is ready")
		}
		return nil
	})
}
