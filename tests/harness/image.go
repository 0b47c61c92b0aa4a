package harness

import (
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// loadImage gives the node the controller's binary as the Deployment's image, and the controller the variables that
// name it.
func (p *Platform) loadImage(d *appsv1.Deployment) {
	container := d.Spec.Template.Spec.Containers[0]
	if p.Operator != nil {
		p.Operator.LoadImage(container.Image, p.Binary)
	}
	for _, variable := range container.Env {
		switch variable.Name {
		case "READER_IMAGE", "DOWNLOAD_CHECK_IMAGE", "WORKER_POD_TEMPLATE", "WORKER_BACKGROUND_PRIORITY_CLASS":
			p.chartVariables = append(p.chartVariables, variable.Name+"="+variable.Value)
		}
	}
}

func (p *Platform) loadImageOf(deployment *unstructured.Unstructured) error {
	d := &appsv1.Deployment{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(deployment.Object, d); err != nil {
		return err
	}
	p.loadImage(d)
	return nil
}
