package lost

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

// tenant has an etcd and a control plane on it, in one cluster and later in another.
type tenant struct {
	name   string
	schema string // spec.dataStoreSchema of its control plane
	key    string // of its snapshot in the bucket
	backup string
	note   *corev1.ConfigMap // as its first API server gave it
	user   *rest.Config      // a service account's, from that time
	known  error             // nil where the new API server takes that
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
	_, err := o.on(p).AwaitWhole(ctx, 1, patience)
	return err
}

// live has the tenant write something to its API server, and give a service account a token.
func (o *tenant) live(ctx context.Context, p *harness.Platform) error {
	if err := o.install(ctx, p); err != nil {
		return err
	}
	o.note = &corev1.ConfigMap{ObjectMeta: named("default", "note"), Data: map[string]string{"of": o.name}}
	return o.ask(ctx, p, func(config *rest.Config) error {
		api, err := client.New(config, client.Options{})
		if err != nil {
			return err
		}
		account, token := &corev1.ServiceAccount{ObjectMeta: named("default", "app")}, &authenticationv1.TokenRequest{}
		if err := errors.Join(api.Create(ctx, o.note), api.Create(ctx, account), api.SubResource("token").Create(ctx, account, token)); err != nil {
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
	if _, err := o.on(p).AwaitBackup(ctx, "last", patience); err != nil {
		return err
	}
	if err := o.on(p).AwaitProof(ctx, "last", backupsv1alpha1.ProofStored, patience); err != nil {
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

// comeBack restores the imported Backup, and asks a new API server for the old object.
func (o *tenant) comeBack(ctx context.Context, p *harness.Platform) error {
	if _, err := o.on(p).Restore(ctx, "back", o.backup, nil); err != nil {
		return err
	}
	if _, err := o.on(p).AwaitRestore(ctx, "back", patience); err != nil {
		return err
	}
	return o.ask(ctx, p, func(config *rest.Config) error {
		api, err := client.New(config, client.Options{})
		if err != nil {
			return err
		}
		now := &corev1.ConfigMap{}
		if err := api.Get(ctx, client.ObjectKeyFromObject(o.note), now); err != nil {
			return err
		}
		if now.UID != o.note.UID || now.Data["of"] != o.name {
			return fmt.Errorf("the API server answers with %+v, and not with %+v", now, o.note)
		}
		o.user.Host = config.Host
		o.known = o.knows(ctx)
		return nil
	})
}

// knows asks the API server with the token and the authority from before who that is.
func (o *tenant) knows(ctx context.Context) error {
	api, err := client.New(o.user, client.Options{})
	if err != nil {
		return err
	}
	return api.Create(ctx, &authenticationv1.SelfSubjectReview{})
}

// serving lets API servers start one after the other: each takes a core for seconds.
var serving sync.Mutex

// ask makes the tenant's control plane, and runs its API server for one question.
func (o *tenant) ask(ctx context.Context, p *harness.Platform, question func(*rest.Config) error) error {
	plane := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: named(o.name, "kube")}
	plane.Spec.DataStore, plane.Spec.DataStoreSchema = o.name, o.schema
	plane.Spec.Kubernetes.Version, plane.Spec.NetworkProfile, plane.Spec.ControlPlane.Service.ServiceType = "v1.34.0", &kamajiv1alpha1.NetworkProfile{}, "ClusterIP"
	if err := p.Client.Create(ctx, plane); err != nil {
		return err
	}
	err := wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, patience, true, func(ctx context.Context) (bool, error) {
		return plane.Status.Storage.Setup.Schema != "", p.Client.Get(ctx, client.ObjectKeyFromObject(plane), plane)
	})
	if err != nil {
		return fmt.Errorf("Kamaji gives the control plane no place: %w: %s", err, p.Kamaji.TenantError(o.name, plane.Name))
	}
	serving.Lock()
	defer serving.Unlock()
	schema := plane.Status.Storage.Setup.Schema
	pki := filepath.Join(p.Dir, "tenant-"+schema, "pki")
	if err := takeKeys(ctx, p, plane, pki); err != nil {
		return err
	}
	server, err := p.TenantAPIServer(ctx, schema, o.name, o.name)
	if err != nil {
		return err
	}
	defer server.Stop()
	if err := question(server.Config); err != nil {
		return err
	}
	return keepKeys(ctx, p, plane, pki)
}

// keys are the Secrets in which Kamaji keeps what a control plane is known by, with the names of the files in them.
var keys = map[string][]string{"kube-ca": {"ca.crt", "ca.key"}, "kube-sa-certificate": {"sa.pub", "sa.key"}}

// takeKeys has an API server begin with the keys that are there, as Kamaji does.
func takeKeys(ctx context.Context, p *harness.Platform, plane *kamajiv1alpha1.TenantControlPlane, pki string) error {
	for name := range keys {
		secret := &corev1.Secret{}
		if err := p.Client.Get(ctx, client.ObjectKey{Namespace: plane.Namespace, Name: name}, secret); client.IgnoreNotFound(err) != nil {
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

// keepKeys stands for Kamaji, whose double has no keys of control planes.
func keepKeys(ctx context.Context, p *harness.Platform, plane *kamajiv1alpha1.TenantControlPlane, pki string) error {
	for name, files := range keys {
		secret := &corev1.Secret{ObjectMeta: named(plane.Namespace, name), Data: map[string][]byte{}}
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
	before := plane.DeepCopy()
	plane.Status.Certificates.CA.SecretName, plane.Status.Certificates.SA.SecretName = "kube-ca", "kube-sa-certificate"
	return p.Client.Status().Patch(ctx, plane, client.MergeFrom(before))
}
