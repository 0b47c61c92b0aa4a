package kamaji

import (
	"context"
	"fmt"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

const (
	// LabelTenant is on the Deployment and the Pods of a tenant's API server, with the control plane's name.
	LabelTenant = "kamaji.clastix.io/name"
	// AnnotationCertificate on a Pod is the checksum of the certificate that its API server loaded, as in
	// status.storage.certificate.
	AnnotationCertificate = "component.kamaji.clastix.io/datastore-certificate"
	// LabelKonnectivity on a control plane stands for spec.addons.konnectivity, which the Go type lacks.
	LabelKonnectivity = "tests.cozy-etcd.io/konnectivity"
	// annotationServerCount on a Pod stands for Konnectivity's argument --server-count.
	annotationServerCount = "tests.cozy-etcd.io/server-count"
)

// apiServer maintains the tenant's Deployment and, because no deployment controller runs, its Pods. The Deployment
// owns the Pods directly, without a ReplicaSet.
func (c *Controller) apiServer(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane, certificate string) error {
	replicas := int32(2)
	if r := tcp.Spec.ControlPlane.Deployment.Replicas; r != nil {
		replicas = *r
	}
	d := &appsv1.Deployment{Namespace: tcp.Namespace, Name: tcp.Name}
	_, err := controllerutil.CreateOrUpdate(ctx, c.client, d, func() error {
		labels := map[string]string{LabelTenant: tcp.Name}
		d.Labels = labels
		scalesUp := d.Spec.Replicas != nil && *d.Spec.Replicas < replicas
		d.Spec.Replicas = &replicas
		d.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
		d.Spec.Template.Labels = labels
		// The map is replaced, so the annotation of a rollout restart is reverted.
		annotations := map[string]string{AnnotationCertificate: certificate}
		if metav1.HasLabel(tcp.ObjectMeta, LabelKonnectivity) {
			// Kamaji changes the count in a second update, so a scale-up first starts Pods from the old template.
			annotations[annotationServerCount] = strconv.Itoa(int(replicas))
			if scalesUp {
				annotations[annotationServerCount] = d.Spec.Template.Annotations[annotationServerCount]
			}
		}
		d.Spec.Template.Annotations = annotations
		image := "registry.k8s.io/kube-apiserver:" + tcp.Spec.Kubernetes.Version
		if spec := &d.Spec.Template.Spec; len(spec.Containers) != 1 || spec.Containers[0].Image != image {
			spec.Containers = []corev1.Container{{Name: "kube-apiserver", Image: image}}
			spec.Containers[0].Args = []string{"--etcd-prefix=/" + c.storageOf(tcp).schema}
		}
		return controllerutil.SetControllerReference(tcp, d, c.client.Scheme())
	})
	if err != nil {
		return fmt.Errorf("deployment of the API server: %w", err)
	}
	return c.pods(ctx, d, int(replicas))
}

// podsOnly does what Kubernetes still does for a paused control plane: the Pods follow the Deployment.
func (c *Controller) podsOnly(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) error {
	d := &appsv1.Deployment{}
	if err := c.client.Get(ctx, client.ObjectKeyFromObject(tcp), d); err != nil {
		return client.IgnoreNotFound(err)
	}
	return c.pods(ctx, d, int(*d.Spec.Replicas))
}

// pods takes one step towards the desired number of Pods with the template's certificate. The resulting event triggers
// the next step.
func (c *Controller) pods(ctx context.Context, d *appsv1.Deployment, want int) error {
	list := &corev1.PodList{}
	selector := client.MatchingLabels(d.Spec.Selector.MatchLabels)
	if err := c.client.List(ctx, list, client.InNamespace(d.Namespace), selector); err != nil {
		return err
	}
	var live []*corev1.Pod
	ready := int32(0)
	for i := range list.Items {
		p := &list.Items[i]
		ended := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		if !p.DeletionTimestamp.IsZero() || ended {
			continue // a ReplicaSet replaces a Pod that has ended, and never deletes it
		}
		live = append(live, p)
		if p.Status.Phase == corev1.PodRunning {
			ready++
		} else if err := c.markRunning(ctx, p); err != nil {
			return err
		}
	}

	switch {
	case len(live) < want:
		return c.startPod(ctx, d)
	case len(live) > want:
		return client.IgnoreNotFound(c.client.Delete(ctx, live[0]))
	}
	if stale := c.staleOf(d, live); stale != nil && int(ready) == want {
		return client.IgnoreNotFound(c.client.Delete(ctx, stale))
	}

	before := d.DeepCopy()
	d.Status.ObservedGeneration = d.Generation
	d.Status.Replicas = int32(len(live))
	d.Status.ReadyReplicas = ready
	d.Status.AvailableReplicas = ready
	d.Status.UpdatedReplicas = int32(len(live))
	return c.client.Status().Patch(ctx, d, client.MergeFrom(before))
}

// staleOf returns a Pod with an outdated server count or certificate. Older versions restart none for a certificate.
func (c *Controller) staleOf(d *appsv1.Deployment, live []*corev1.Pod) *corev1.Pod {
	for _, p := range live {
		differs := func(key string) bool { return p.Annotations[key] != d.Spec.Template.Annotations[key] }
		if differs(annotationServerCount) || (c.opts.Mode != Older && differs(AnnotationCertificate)) {
			return p
		}
	}
	return nil
}

func (c *Controller) startPod(ctx context.Context, d *appsv1.Deployment) error {
	p := &corev1.Pod{
		Namespace:    d.Namespace,
		GenerateName: d.Name + "-",
		Labels:       d.Spec.Template.Labels,
		Annotations:  d.Spec.Template.Annotations,
		Spec:         d.Spec.Template.Spec,
	}
	if err := controllerutil.SetControllerReference(d, p, c.client.Scheme()); err != nil {
		return err
	}
	if err := c.client.Create(ctx, p); err != nil {
		return fmt.Errorf("pod of the API server: %w", err)
	}
	c.opts.Log("Pod %s/%s was created as a placeholder for an API server", p.Namespace, p.Name)
	return nil
}

func (c *Controller) markRunning(ctx context.Context, p *corev1.Pod) error {
	before := p.DeepCopy()
	p.Status.Phase = corev1.PodRunning
	p.Status.Conditions = []corev1.PodCondition{{
		Type:               corev1.PodReady,
		Status:             corev1.ConditionTrue,
		LastTransitionTime: metav1.Now(),
	}}
	err := c.client.Status().Patch(ctx, p, client.MergeFrom(before))
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

func tenantOfPod(_ context.Context, pod client.Object) []reconcile.Request {
	name := pod.GetLabels()[LabelTenant]
	if name == "" {
		return nil
	}
	return []reconcile.Request{{Namespace: pod.GetNamespace(), Name: name}}
}
