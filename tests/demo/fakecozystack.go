package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	registrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	applicationGroup = "apps.cozystack.io"
	// cleanupFinalizer keeps a deleted HelmRelease for as long as Cozystack's pre-delete hook would.
	cleanupFinalizer = "tests.cozy-etcd.io/cleanup"
	// hookStart is the least time that this hook needs before it changes anything.
	hookStart = 3 * time.Second
)

// fakeCozystack does Cozystack's part for one Kubernetes application without workers.
type fakeCozystack struct {
	*harness.Tenant
}

func (c fakeCozystack) application() *unstructured.Unstructured {
	application := &unstructured.Unstructured{}
	application.SetAPIVersion(applicationGroup + "/v1alpha1")
	application.SetKind("Kubernetes")
	application.SetNamespace(c.Namespace)
	application.SetName(c.Application)
	return application
}

func (c fakeCozystack) caSecret() *corev1.Secret {
	return &corev1.Secret{Namespace: c.Namespace, Name: c.Release() + "-ca"}
}

// serveAPI stores each write of the application in its HelmRelease before that write returns, as Cozystack's API server
// does. It returns once the webhook that does so is in effect.
func (c fakeCozystack) serveAPI(ctx context.Context) (stop func(), err error) {
	called := make(chan struct{}, 1)
	server := httptest.NewTLSServer(&admission.Webhook{
		Handler: admission.HandlerFunc(func(ctx context.Context, request admission.Request) admission.Response {
			select {
			case called <- struct{}{}:
			default:
			}
			if err := c.storeRelease(ctx, request); err != nil {
				return admission.Denied(err.Error())
			}
			return admission.Allowed("")
		}),
	})

	configuration := &registrationv1.ValidatingWebhookConfiguration{Name: "fake-cozystack"}
	configuration.Webhooks = []registrationv1.ValidatingWebhook{{
		Name: "kuberneteses." + applicationGroup,
		ClientConfig: registrationv1.WebhookClientConfig{
			URL:      &server.URL,
			CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		},
		Rules: []registrationv1.RuleWithOperations{{
			Operations: []registrationv1.OperationType{registrationv1.Create, registrationv1.Update},
			APIGroups:  []string{applicationGroup}, APIVersions: []string{"*"}, Resources: []string{"kuberneteses"},
		}},
		SideEffects:             new(registrationv1.SideEffectClassNoneOnDryRun),
		AdmissionReviewVersions: []string{"v1"},
	}}
	if err := c.Client.Create(ctx, configuration); err != nil {
		return server.Close, err
	}
	return server.Close, wait.PollUntilContextTimeout(ctx, harness.Poll, time.Minute, true, func(ctx context.Context) (bool, error) {
		err := c.Client.Create(ctx, c.application(), client.DryRunAll)
		return len(called) > 0, err
	})
}

func (c fakeCozystack) storeRelease(ctx context.Context, request admission.Request) error {
	if *request.DryRun {
		return nil
	}
	var application struct {
		Metadata metav1.ObjectMeta `json:"metadata"`
		Spec     map[string]any    `json:"spec"`
	}
	if err := json.Unmarshal(request.Object.Raw, &application); err != nil {
		return err
	}
	release, err := c.ApplicationRelease(application.Spec)
	if err != nil {
		return err
	}
	release.Finalizers = []string{cleanupFinalizer}
	for name, value := range application.Metadata.Annotations {
		metav1.SetMetaDataAnnotation(&release.ObjectMeta, applicationGroup+"-"+name, value)
	}
	if request.Operation == admissionv1.Create {
		return c.Client.Create(ctx, release)
	}
	return c.editRelease(ctx, func(stored *fluxv2.HelmRelease) {
		stored.Annotations = release.Annotations
		stored.Spec.Values = release.Spec.Values
	})
}

func (c fakeCozystack) editRelease(ctx context.Context, edit func(*fluxv2.HelmRelease)) error {
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		release := &fluxv2.HelmRelease{}
		if err := c.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: c.Release()}, release); err != nil {
			return err
		}
		edit(release)
		return c.Client.Update(ctx, release)
	})
}

// runControlPlane waits for the application and its etcd, and creates its control plane. It starts an API server as soon
// as that has a Pod.
func (c fakeCozystack) runControlPlane(ctx context.Context) (*controlPlane, error) {
	if _, err := c.AwaitWhole(ctx, 1, commandTimeout); err != nil {
		return nil, err
	}
	tcp, err := c.createControlPlane(ctx)
	if err != nil {
		return nil, err
	}
	p := &controlPlane{name: tcp.Name, tenant: c.Tenant}
	if p.firstPod, err = p.awaitPod(ctx); err != nil {
		return nil, err
	}
	// Kamaji's default prefix is the UID.
	if p.server, err = c.TenantAPIServerOn(ctx, string(tcp.UID), c.DataStore(), c.Namespace, c.EtcdName()); err != nil {
		return nil, err
	}
	if p.Client, err = client.New(p.server.Config, client.Options{}); err != nil {
		return nil, err
	}
	ready := `{"status":{"kubernetesResources":{"version":{"version":"` + tcp.Spec.Kubernetes.Version + `","status":"Ready"}}}}`
	return p, c.Client.Status().Patch(ctx, tcp, client.RawPatch(types.MergePatchType, []byte(ready)))
}

// createControlPlane also creates a placeholder for the CA, unless that Secret exists.
func (c fakeCozystack) createControlPlane(ctx context.Context) (*kamajiv1alpha1.TenantControlPlane, error) {
	application := c.application()
	if err := c.Client.Get(ctx, client.ObjectKeyFromObject(application), application); err != nil {
		return nil, err
	}
	replicas, _, err := unstructured.NestedInt64(application.Object, "spec", "controlPlane", "replicas")
	if err != nil {
		return nil, err
	}

	ca := c.caSecret()
	ca.StringData = map[string]string{"ca.crt": rand.Text(), "ca.key": rand.Text()}
	if err := c.Client.Create(ctx, ca); client.IgnoreAlreadyExists(err) != nil {
		return nil, err
	}
	tcp := harness.NewControlPlane(c.Namespace, c.Release(), c.DataStore())
	tcp.Spec.ControlPlane.Deployment.Replicas = new(int32(replicas))
	return tcp, c.Client.Create(ctx, tcp)
}

// deleteApplication follows Cozystack's order: the deletion of the HelmRelease begins, a hook deletes the control plane,
// and the chart is uninstalled. No hook can run here, so the release is suspended, and this function does Flux's part too.
func (c fakeCozystack) deleteApplication(ctx context.Context, p *controlPlane) error {
	if err := c.editRelease(ctx, func(release *fluxv2.HelmRelease) { release.Spec.Suspend = true }); err != nil {
		return err
	}
	if err := errors.Join(c.DeleteRelease(ctx), c.Client.Delete(ctx, c.application()), sleep(ctx, hookStart)); err != nil {
		return err
	}

	p.server.Stop()
	for _, object := range []client.Object{&kamajiv1alpha1.TenantControlPlane{Namespace: c.Namespace, Name: p.name}, c.caSecret()} {
		if err := c.Client.Delete(ctx, object); err != nil {
			return err
		}
		if err := awaitGone(ctx, c.Client, object); err != nil {
			return err
		}
	}
	if err := c.uninstall(ctx); err != nil {
		return err
	}
	return c.editRelease(ctx, func(release *fluxv2.HelmRelease) { controllerutil.RemoveFinalizer(release, cleanupFinalizer) })
}

// uninstall returns when the EtcdCluster is gone.
func (c fakeCozystack) uninstall(ctx context.Context) error {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	// The chart's policy refuses to delete an etcd while its DataStore lists a control plane.
	deletable := func() error { return c.Client.Delete(ctx, cluster, client.DryRunAll) }
	if err := poll.Within(ctx, deletable, time.Minute, harness.Poll); err != nil {
		return err
	}
	if err := c.Helm.Uninstall(c.Namespace, c.Release()); err != nil {
		return err
	}
	return awaitGone(ctx, c.Client, cluster)
}

func awaitGone(ctx context.Context, c client.Client, object client.Object) error {
	err := wait.PollUntilContextTimeout(ctx, harness.Poll, time.Minute, true, func(ctx context.Context) (bool, error) {
		return apierrors.IsNotFound(c.Get(ctx, client.ObjectKeyFromObject(object), object)), nil
	})
	if err != nil {
		return fmt.Errorf("%T %s was not deleted: %w", object, object.GetName(), err)
	}
	return nil
}
