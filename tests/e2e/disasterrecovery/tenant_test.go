package disasterrecovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// tenant has an etcd and a control plane, first in the lost cluster and then in the new one.
type tenant struct {
	name      string
	schema    string // spec.dataStoreSchema of its control plane
	key       string // the object key of its snapshot
	backup    string
	configMap *corev1.ConfigMap // as returned by its first API server
	user      *rest.Config      // a service account's credentials from before the disaster
	authErr   error             // nil if the new API server accepts those credentials
}

func named(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

func (o *tenant) on(p *harness.Platform) *harness.Tenant {
	return &harness.Tenant{Platform: p, Namespace: o.name}
}

func (o *tenant) install(ctx context.Context, p *harness.Platform) error {
	if _, err := p.InstallTenant(ctx, o.name, time.Hour, harness.Quick(1)); err != nil {
		return err
	}
	_, err := o.on(p).AwaitWhole(ctx, 1, stepTimeout)
	return err
}

// populate installs the tenant, writes an object through its API server, and issues a service-account token.
func (o *tenant) populate(ctx context.Context, p *harness.Platform) error {
	if err := o.install(ctx, p); err != nil {
		return err
	}
	o.configMap = &corev1.ConfigMap{ObjectMeta: named("default", "note"), Data: map[string]string{"of": o.name}}
	return o.withAPIServer(ctx, p, func(config *rest.Config) error {
		api, err := client.New(config, client.Options{})
		if err != nil {
			return err
		}
		account := &corev1.ServiceAccount{ObjectMeta: named("default", "app")}
		token := &authenticationv1.TokenRequest{}
		if err := errors.Join(api.Create(ctx, o.configMap), api.Create(ctx, account),
			api.SubResource("token").Create(ctx, account, token)); err != nil {
			return err
		}
		o.user = rest.AnonymousClientConfig(config)
		o.user.BearerToken = token.Status.Token
		return nil
	})
}

func (o *tenant) backUp(ctx context.Context, p *harness.Platform) error {
	if _, err := o.on(p).Backup(ctx, "last"); err != nil {
		return err
	}
	if _, err := o.on(p).AwaitBackup(ctx, "last", stepTimeout); err != nil {
		return err
	}
	if err := o.on(p).AwaitProof(ctx, "last", backupsv1alpha1.VerificationStored, stepTimeout); err != nil {
		return err
	}
	backup := &backupsv1alpha1.Backup{ObjectMeta: named(o.name, "last")}
	if err := p.Client.Get(ctx, client.ObjectKeyFromObject(backup), backup); err != nil {
		return err
	}
	object, err := backupstrategy.RestoreSource(backup)
	o.key = object.Key
	return err
}

// restore restores the imported Backup, and reads the old object through a new API server.
func (o *tenant) restore(ctx context.Context, p *harness.Platform) error {
	if _, err := o.on(p).Restore(ctx, "back", o.backup, nil); err != nil {
		return err
	}
	if _, err := o.on(p).AwaitRestore(ctx, "back", stepTimeout); err != nil {
		return err
	}
	return o.withAPIServer(ctx, p, func(config *rest.Config) error { return o.check(ctx, config) })
}

// check reads the old object, and tries the old credentials.
func (o *tenant) check(ctx context.Context, config *rest.Config) error {
	api, err := client.New(config, client.Options{})
	if err != nil {
		return err
	}
	now := &corev1.ConfigMap{}
	if err := api.Get(ctx, client.ObjectKeyFromObject(o.configMap), now); err != nil {
		return err
	}
	if now.UID != o.configMap.UID || now.Data["of"] != o.name {
		return fmt.Errorf("the API server returned %+v, want %+v", now, o.configMap)
	}
	o.user.Host = config.Host
	o.authErr = o.authenticate(ctx)
	return nil
}

// authenticate calls the API server with the token and CA from before the disaster.
func (o *tenant) authenticate(ctx context.Context) error {
	api, err := client.New(o.user, client.Options{})
	if err != nil {
		return err
	}
	return api.Create(ctx, &authenticationv1.SelfSubjectReview{})
}

// apiServerMu runs API servers one at a time, because each uses a full core for several seconds.
var apiServerMu sync.Mutex

// withAPIServer creates the tenant's control plane unless it exists, and runs its API server for the duration of use.
func (o *tenant) withAPIServer(ctx context.Context, p *harness.Platform, use func(*rest.Config) error) error {
	tcp := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: named(o.name, "kube")}
	tcp.Spec.DataStore = o.name
	tcp.Spec.DataStoreSchema = o.schema
	tcp.Spec.Kubernetes.Version = "v1.34.0"
	tcp.Spec.NetworkProfile = &kamajiv1alpha1.NetworkProfile{}
	tcp.Spec.ControlPlane.Service.ServiceType = "ClusterIP"
	if err := p.Client.Create(ctx, tcp); client.IgnoreAlreadyExists(err) != nil {
		return err
	}
	err := wait.PollUntilContextTimeout(ctx, harness.Poll, stepTimeout, true, func(ctx context.Context) (bool, error) {
		return tcp.Status.Storage.Setup.Schema != "", p.Client.Get(ctx, client.ObjectKeyFromObject(tcp), tcp)
	})
	if err != nil {
		return fmt.Errorf("Kamaji did not set up the control plane's storage: %w: %s", err, p.Kamaji.TenantError(o.name, tcp.Name))
	}
	apiServerMu.Lock()
	defer apiServerMu.Unlock()
	schema := tcp.Status.Storage.Setup.Schema
	pki := filepath.Join(p.Dir, "tenant-"+schema, "pki")
	if err := loadKeys(ctx, p, tcp, pki); err != nil {
		return err
	}
	server, err := p.TenantAPIServer(ctx, schema, o.name, o.name)
	if err != nil {
		return err
	}
	defer server.Stop()
	if err := use(server.Config); err != nil {
		return err
	}
	return saveKeys(ctx, p, tcp, pki)
}

// keySecrets maps the Secrets in which Kamaji stores a control plane's CA and service-account keys to their file names.
var keySecrets = map[string][]string{"kube-ca": {"ca.crt", "ca.key"}, "kube-sa-certificate": {"sa.pub", "sa.key"}}

// loadKeys makes an API server start with the existing keys, as Kamaji does.
func loadKeys(ctx context.Context, p *harness.Platform, tcp *kamajiv1alpha1.TenantControlPlane, pki string) error {
	for name := range keySecrets {
		secret := &corev1.Secret{}
		if err := p.Client.Get(ctx, client.ObjectKey{Namespace: tcp.Namespace, Name: name}, secret); client.IgnoreNotFound(err) != nil {
			return err
		}
		for file, content := range secret.Data {
			if err := errors.Join(os.MkdirAll(pki, 0o700), os.WriteFile(filepath.Join(pki, file), content, 0o600)); err != nil {
				return err
			}
		}
	}
	return nil
}

// saveKeys stores the control plane's keys as Kamaji would; the fake Kamaji does not.
func saveKeys(ctx context.Context, p *harness.Platform, tcp *kamajiv1alpha1.TenantControlPlane, pki string) error {
	for name, files := range keySecrets {
		secret := &corev1.Secret{ObjectMeta: named(tcp.Namespace, name), Data: map[string][]byte{}}
		for _, file := range files {
			content, err := os.ReadFile(filepath.Join(pki, file))
			if err != nil {
				return err
			}
			secret.Data[file] = content
		}
		if err := p.Client.Create(ctx, secret); client.IgnoreAlreadyExists(err) != nil {
			return err
		}
	}
	before := tcp.DeepCopy()
	tcp.Status.Certificates.CA.SecretName = "kube-ca"
	tcp.Status.Certificates.SA.SecretName = "kube-sa-certificate"
	return p.Client.Status().Patch(ctx, tcp, client.MergeFrom(before))
}
