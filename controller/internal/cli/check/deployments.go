package check

import (
	"context"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// Values of the label app.kubernetes.io/name on the Deployments of the controller and the operator.
const (
	controllerName = "etcd-controller"
	operatorName   = "etcd-operator"
)

// findDeployment returns the Deployment with this name label, or nil. If there are several, it takes the oldest,
// because any tenant can put that label on a Deployment.
func findDeployment(ctx context.Context, reader client.Reader, name string) (*appsv1.Deployment, error) {
	var oldest *appsv1.Deployment
	keepIfOldest := func(deployment *appsv1.Deployment) {
		if oldest == nil || deployment.CreationTimestamp.Before(&oldest.CreationTimestamp) {
			oldest = deployment.DeepCopy()
		}
	}
	withName := client.MatchingLabels{etcdv1alpha2.LabelName: name}
	if err := command.Each(ctx, reader, &appsv1.DeploymentList{}, keepIfOldest, withName); err != nil {
		// An older Deployment may be on a page that was not read.
		return nil, err
	}
	return oldest, nil
}

// flagOf returns the value of one of the controller's flags, or "". It knows only the form --FLAG=VALUE, which the
// chart writes. controller may be nil.
func flagOf(controller *appsv1.Deployment, flag string) string {
	if controller == nil {
		return ""
	}

	var lastValue string
	for _, container := range controller.Spec.Template.Spec.Containers {
		for _, arg := range container.Args {
			if arg == "--"+flag {
				lastValue = "true"
			}
			if value, found := strings.CutPrefix(arg, "--"+flag+"="); found {
				lastValue = value
			}
		}
	}
	return lastValue
}

// environmentOf returns the value of one of the controller's environment variables, or "".
func environmentOf(controller *appsv1.Deployment, name string) string {
	for _, container := range controller.Spec.Template.Spec.Containers {
		for _, variable := range container.Env {
			if variable.Name == name {
				return variable.Value
			}
		}
	}
	return ""
}

// findOperator returns the operator's Deployment, or nil. It uses the name in the controller's flags if there is one,
// and otherwise the operator's label.
func findOperator(
	ctx context.Context, reader client.Reader, controller *appsv1.Deployment,
) (*appsv1.Deployment, error) {
	namespace, name, configured := strings.Cut(flagOf(controller, "operator-deployment"), "/")
	if !configured {
		return findDeployment(ctx, reader, operatorName)
	}

	operator := &appsv1.Deployment{}
	if err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, operator); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return operator, nil
}

func checkAvailable(r *result, deployment *appsv1.Deployment) {
	if deployment.Status.AvailableReplicas == 0 {
		r.failf("Deployment %s/%s has no available replica. "+
			"See: kubectl -n %[1]s get pods, and kubectl -n %[1]s describe deployment %[2]s",
			deployment.Namespace, deployment.Name)
	}
}
