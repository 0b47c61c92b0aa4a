package stage

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// Shop is the namespace shop of a real control plane. It has one object of each kind that running controllers would
// harm if it came back in the wrong order.
type Shop struct {
	T *testing.T
	kubernetes.Interface
}

const (
	shopCore = "/api/v1/namespaces/shop/"
	shopApps = "/apis/apps/v1/namespaces/shop/"
)

// shopObjects are collections, each with the object that is created in it. Controllers fill those that have none.
var shopObjects = [][2]string{
	{"/apis/apiextensions.k8s.io/v1/customresourcedefinitions", `{metadata: {name: widgets.example.com},
		spec: {group: example.com, scope: Namespaced, names: {plural: widgets, kind: Widget, shortNames: [wd]},
		versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`},
	{"/api/v1/namespaces", `{metadata: {name: shop}}`},
	{"/api/v1/persistentvolumes", `{metadata: {name: shop}, spec: {capacity: {storage: 1Gi},
		accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: Retain, hostPath: {path: /shop}}}`},
	{shopCore + "persistentvolumeclaims", `{metadata: {name: data}, spec: {volumeName: shop, storageClassName: "",
		accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`},
	{shopCore + "serviceaccounts", `{metadata: {name: robot}}`},
	{shopCore + "secrets", `{metadata: {name: robot, annotations: {kubernetes.io/service-account.name: robot}},
		type: kubernetes.io/service-account-token}`},
	{
		shopCore + "services",
		`{metadata: {name: web}, spec: {type: NodePort, selector: {app: web}, ports: [{port: 80}]}}`,
	},
	{shopCore + "services", `{metadata: {name: db}, spec: {type: NodePort, ports: [{port: 80}]}}`},
	{shopCore + "configmaps", `{metadata: {name: settings}}`},
	{shopApps + "deployments", `{metadata: {name: web}, spec: {replicas: 2, selector: {matchLabels: {app: web}},
		template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}}`},
	{
		"/apis/example.com/v1/namespaces/shop/widgets",
		`{apiVersion: example.com/v1, kind: Widget, metadata: {name: blue}}`,
	},
	{shopApps + "replicasets"},
	{shopCore + "pods"},
}

const shopTimeout = 3 * time.Minute

// Create creates the objects, and waits for the controllers.
func (s Shop) Create() {
	for _, o := range shopObjects {
		if o[1] == "" {
			continue
		}
		body, err := yaml.YAMLToJSON([]byte(strings.ReplaceAll(o[1], "\t", " ")))
		require.NoError(s.T, err)
		poll.Until(s.T, func() error {
			request := s.Discovery().RESTClient().Post().AbsPath(o[0]).SetHeader("Content-Type", "application/json")
			return client.IgnoreAlreadyExists(request.Body(body).Do(s.T.Context()).Error())
		}, shopTimeout, harness.Poll)
	}
	s.AwaitReady()
}

// AwaitReady waits until the Pods exist, the token is issued, and the claim and its volume are bound.
func (s Shop) AwaitReady() {
	ctx := s.T.Context()
	poll.Until(s.T, func() error {
		core := s.CoreV1()
		pods, podsErr := core.Pods("shop").List(ctx, metav1.ListOptions{})
		token, tokenErr := core.Secrets("shop").Get(ctx, "robot", metav1.GetOptions{})
		claim, claimErr := core.PersistentVolumeClaims("shop").Get(ctx, "data", metav1.GetOptions{})
		volume, volumeErr := core.PersistentVolumes().Get(ctx, "shop", metav1.GetOptions{})
		_, caErr := core.ConfigMaps("shop").Get(ctx, "kube-root-ca.crt", metav1.GetOptions{})
		if err := errors.Join(podsErr, tokenErr, claimErr, volumeErr, caErr); err != nil {
			return err
		}
		bound := claim.Status.Phase == corev1.ClaimBound && volume.Status.Phase == corev1.VolumeBound
		if len(pods.Items) != 2 || len(token.Data) == 0 || !bound {
			return fmt.Errorf("%d Pods, %d keys in the token Secret, the claim is %s, and its volume is %s",
				len(pods.Items), len(token.Data), claim.Status.Phase, volume.Status.Phase)
		}
		return nil
	}, shopTimeout, harness.Poll)
}

// UIDs returns those of all objects in the collections, by URL.
func (s Shop) UIDs() map[string]string {
	uids := map[string]string{}
	for _, o := range shopObjects {
		body, err := s.Discovery().RESTClient().Get().AbsPath(o[0]).DoRaw(s.T.Context())
		require.NoError(s.T, err)
		var list metav1.PartialObjectMetadataList
		require.NoError(s.T, json.Unmarshal(body, &list))
		for _, item := range list.Items {
			uids[o[0]+"/"+item.Name] = string(item.UID)
		}
	}
	return uids
}

// Delete deletes the namespace, and waits until it is gone.
func (s Shop) Delete() {
	require.NoError(s.T, s.CoreV1().Namespaces().Delete(s.T.Context(), "shop", metav1.DeleteOptions{}))
	poll.Until(s.T, func() error {
		if _, err := s.CoreV1().Namespaces().Get(s.T.Context(), "shop", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return errors.Join(errors.New("the namespace still exists"), err)
		}
		return nil
	}, shopTimeout, harness.Poll)
}

// Addresses are the cluster IP and the node port of a Service.
type Addresses struct {
	IP   string
	Port int32
}

// AddressesOf returns those of the Service web or db.
func (s Shop) AddressesOf(name string) Addresses {
	service, err := s.CoreV1().Services("shop").Get(s.T.Context(), name, metav1.GetOptions{})
	require.NoError(s.T, err)
	return Addresses{service.Spec.ClusterIP, service.Spec.Ports[0].NodePort}
}

// Take creates a Service with these addresses in another namespace.
func (s Shop) Take(a Addresses) error {
	_, err := s.CoreV1().Services("default").Create(s.T.Context(), &corev1.Service{
		GenerateName: "newer-",
		Spec: corev1.ServiceSpec{
			Type:      corev1.ServiceTypeNodePort,
			ClusterIP: a.IP,
			Ports:     []corev1.ServicePort{{Port: 80, NodePort: a.Port}},
		},
	}, metav1.CreateOptions{})
	return err
}

// RequireAllocated requires that no new Service can get an address of the shop.
func (s Shop) RequireAllocated() {
	for _, name := range []string{"web", "db"} {
		a := s.AddressesOf(name)
		require.ErrorContains(s.T, s.Take(Addresses{IP: a.IP}), "already allocated")
		require.ErrorContains(s.T, s.Take(Addresses{Port: a.Port}), "already allocated")
	}
}
