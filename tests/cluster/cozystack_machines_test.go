package cluster

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const clusterAPIVersion = "cluster.x-k8s.io/v1beta2"

// remediationPeriod is long enough for a silent Node to become Unknown, which takes 50 seconds, and for the chart's
// MachineHealthCheck to act on that 30 seconds later.
const remediationPeriod = 90 * time.Second

// scaleWorkers resizes the pool as the cluster autoscaler would, and returns the names of its Machines.
func (p controlPlane) scaleWorkers(count int) sets.Set[string] {
	p.t.Helper()
	pool := p.objectOf(clusterAPIVersion, "MachineDeployment", p.name+"-md0")
	p.patch(pool, fmt.Sprintf(`{"spec":{"replicas":%d}}`, count))
	return p.awaitWorkers(count)
}

// awaitWorkers waits until the application has that many Machines, each with its Node. It returns their names.
func (p controlPlane) awaitWorkers(count int) (names sets.Set[string]) {
	p.t.Helper()
	p.do("the workers to join", func(ctx context.Context, clients kubernetes.Interface) error {
		machines := &unstructured.UnstructuredList{}
		machines.SetAPIVersion(clusterAPIVersion)
		machines.SetKind("MachineList")
		ofApplication := client.MatchingLabels{"cluster.x-k8s.io/cluster-name": p.name}
		if err := p.List(ctx, machines, client.InNamespace(p.namespace), ofApplication); err != nil {
			return err
		}

		names = sets.New[string]()
		for _, machine := range machines.Items {
			if err := checkMachineHasNode(ctx, clients, machine); err != nil {
				return err
			}
			names.Insert(machine.GetName())
		}
		return unless(names.Len() == count, "there are %d Machines instead of %d", names.Len(), count)
	})
	return names
}

func checkMachineHasNode(ctx context.Context, clients kubernetes.Interface, machine unstructured.Unstructured) error {
	if machine.GetDeletionTimestamp() != nil {
		return fmt.Errorf("the Machine %s is being deleted", machine.GetName())
	}
	node, _, _ := unstructured.NestedString(machine.Object, "status", "nodeRef", "name")
	if node == "" {
		return fmt.Errorf("the Machine %s has no Node", machine.GetName())
	}
	_, err := clients.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	return err
}
