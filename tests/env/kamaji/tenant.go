package kamaji

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// TenantFinalizer is kept on a TenantControlPlane until its user, role and keys are gone from etcd.
const TenantFinalizer = "finalizer.kamaji.clastix.io/datastore"

// AnnotationPaused, with any value, keeps Kamaji from scaling, changing or deleting a control plane.
const AnnotationPaused = "kamaji.clastix.io/paused"

const frozenRecheck = 200 * time.Millisecond

// reconcileTenant sets up a control plane's etcd user, key prefix and Pods.
func (c *Controller) reconcileTenant(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	if c.isFrozen() {
		return ctrl.Result{RequeueAfter: frozenRecheck}, nil
	}
	tcp := &kamajiv1alpha1.TenantControlPlane{}
	if err := c.client.Get(ctx, req.NamespacedName, tcp); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if metav1.HasAnnotation(tcp.ObjectMeta, AnnotationPaused) {
		return ctrl.Result{}, c.podsOnly(ctx, tcp)
	}
	if tcp.Spec.DataStore == "" {
		return ctrl.Result{}, nil
	}
	if !tcp.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, c.recordError(tcp, c.tearDownTenant(ctx, tcp))
	}
	if err := c.finalizer(ctx, tcp, controllerutil.AddFinalizer, TenantFinalizer); err != nil {
		return ctrl.Result{}, err
	}
	ds := &kamajiv1alpha1.DataStore{}
	err := c.client.Get(ctx, types.NamespacedName{Name: tcp.Spec.DataStore}, ds)
	notReady := err == nil && !ds.Status.Ready
	if apierrors.IsNotFound(err) || notReady {
		return ctrl.Result{}, c.recordError(tcp, nil) // the DataStore watch triggers another reconcile
	}
	if err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{}, c.recordError(tcp, c.setUpTenant(ctx, tcp, ds))
}

// TenantError returns the error of the last attempt to set up a control plane, or "" if it succeeded.
func (c *Controller) TenantError(namespace, name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refused[types.NamespacedName{Namespace: namespace, Name: name}]
}

func (c *Controller) recordError(tcp *kamajiv1alpha1.TenantControlPlane, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := client.ObjectKeyFromObject(tcp)
	delete(c.refused, key)
	if err != nil {
		c.refused[key] = err.Error()
		c.opts.Log("TenantControlPlane %s: %v", key, err)
	}
	return err
}

func (c *Controller) setUpTenant(
	ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane, ds *kamajiv1alpha1.DataStore,
) error {
	if err := c.checkMove(ctx, tcp); err != nil {
		return err
	}
	ca, err := readCA(ctx, c.client, ds)
	if err != nil {
		return fmt.Errorf("DataStore %s: %w", ds.Name, err)
	}

	p := c.storageOf(tcp)
	if err := c.setUpEtcd(ctx, ds, ca, p); err != nil {
		return err
	}
	certificate, err := c.certificate(ctx, tcp, ca, p)
	if err != nil {
		return err
	}

	config, err := c.storageConfig(ctx, tcp, ds, p)
	if err != nil {
		return err
	}
	before := tcp.DeepCopy()
	now := metav1.Now()
	st := &tcp.Status.Storage
	st.Driver = string(ds.Spec.Driver)
	st.DataStoreName = ds.Name
	st.Config = kamajiv1alpha1.StorageConfigStatus{SecretName: config.Name, Checksum: checksum(config)}
	if sum := checksum(certificate); st.Certificate.Checksum != sum {
		st.Certificate = kamajiv1alpha1.StorageCertificateStatus{
			SecretName: certificate.Name,
			Checksum:   sum,
			LastUpdate: &now,
		}
	}
	if st.Setup.User != p.user || st.Setup.Schema != p.schema {
		st.Setup = kamajiv1alpha1.StorageSetupStatus{
			Schema:     p.schema,
			User:       p.user,
			Checksum:   st.Config.Checksum,
			LastUpdate: &now,
		}
	}
	tcp.Status.ObservedGeneration = tcp.Generation
	if err := c.client.Status().Patch(ctx, tcp, client.MergeFrom(before)); err != nil {
		return client.IgnoreNotFound(err)
	}
	// The patch has reloaded tcp, whose spec may by now be one that a pause must keep from being applied.
	return c.apiServer(ctx, before, st.Certificate.Checksum)
}

// checkMove returns an error if the control plane is to move to another DataStore, and has no API server. Since 26.8.6,
// Kamaji first freezes the tenant through that server, and applies no other change until it can. A move of the fake
// copies no keys.
func (c *Controller) checkMove(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) error {
	from := tcp.Status.Storage.DataStoreName
	if c.opts.Mode != Current || from == "" || from == tcp.Spec.DataStore {
		return nil
	}
	d := &appsv1.Deployment{}
	if err := c.client.Get(ctx, client.ObjectKeyFromObject(tcp), d); client.IgnoreNotFound(err) != nil {
		return err
	}
	if ptr.Deref(d.Spec.Replicas, 0) == 0 {
		return fmt.Errorf("the move from DataStore %s needs an API server", from)
	}
	return nil
}

// tearDownTenant removes a deleted control plane's data from etcd. As with Kamaji, an unreachable etcd blocks the
// deletion.
func (c *Controller) tearDownTenant(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) error {
	if !controllerutil.ContainsFinalizer(tcp, TenantFinalizer) {
		return nil
	}
	if name := tcp.Status.Storage.DataStoreName; name != "" {
		ds, ca, err := liveCA(ctx, c.client, name)
		if err != nil {
			return err
		}
		if err := c.clearEtcd(ctx, ds, ca, c.storageOf(tcp)); err != nil {
			return err
		}
	}
	return c.finalizer(ctx, tcp, controllerutil.RemoveFinalizer, TenantFinalizer)
}

// tenantStorage is a tenant's schema and user in etcd.
type tenantStorage struct{ schema, user string }

// storageOf returns the schema and user from the status, or else from the spec. The default is the UID since Kamaji
// 26.7.4-edge. Earlier versions use namespace and name, so a control plane that is recreated with the same name gets
// its predecessor's prefix and user.
func (c *Controller) storageOf(tcp *kamajiv1alpha1.TenantControlPlane) tenantStorage {
	name := string(tcp.UID)
	setup := tcp.Status.Storage.Setup
	if c.opts.Mode != Current {
		name = strings.ReplaceAll(tcp.Namespace+"_"+tcp.Name, "-", "_")
	}
	return tenantStorage{
		schema: cmp.Or(setup.Schema, tcp.Spec.DataStoreSchema, name),
		user:   cmp.Or(setup.User, tcp.Spec.DataStoreUsername, name),
	}
}

// certificate maintains the Secret with the tenant's client certificate, and reissues it when the CA changes.
func (c *Controller) certificate(
	ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane, ca *certAuthority, p tenantStorage,
) (*corev1.Secret, error) {
	s := c.secret(tcp, "datastore-certificate")
	_, err := controllerutil.CreateOrUpdate(ctx, c.client, s, func() error {
		if string(s.Data["ca.crt"]) == string(ca.pem) && ca.issued(s.Data["server.crt"]) {
			return nil
		}
		certPEM, keyPEM, err := ca.issue(p.user)
		if err != nil {
			return err
		}
		s.Data = map[string][]byte{"ca.crt": ca.pem, "server.crt": certPEM, "server.key": keyPEM}
		return controllerutil.SetControllerReference(tcp, s, c.client.Scheme())
	})
	return s, err
}

func (c *Controller) storageConfig(
	ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane, ds *kamajiv1alpha1.DataStore, p tenantStorage,
) (*corev1.Secret, error) {
	s := c.secret(tcp, "datastore-config")
	_, err := controllerutil.CreateOrUpdate(ctx, c.client, s, func() error {
		s.Data = map[string][]byte{
			"DB_CONNECTION_STRING": []byte(strings.Join(ds.Spec.Endpoints, ",")),
			"DB_SCHEMA":            []byte(p.schema),
			"DB_USER":              []byte(p.user),
		}
		return controllerutil.SetControllerReference(tcp, s, c.client.Scheme())
	})
	return s, err
}

func (c *Controller) secret(tcp *kamajiv1alpha1.TenantControlPlane, suffix string) *corev1.Secret {
	return &corev1.Secret{Namespace: tcp.Namespace, Name: tcp.Name + "-" + suffix}
}

func checksum(s *corev1.Secret) string {
	h := sha256.New()
	for _, k := range []string{"ca.crt", "server.crt", "server.key", "DB_CONNECTION_STRING", "DB_SCHEMA", "DB_USER"} {
		_, _ = fmt.Fprintf(h, "%s %d\n", k, len(s.Data[k]))
		h.Write(s.Data[k])
	}
	return hex.EncodeToString(h.Sum(nil))[:32]
}
