package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	tenantNamespace = "tenant-demo"
	fluxInterval    = 2 * time.Second
	className       = "etcd-s3"
	backupName      = "before-damage"
	keyCount        = 300
)

type demo struct {
	report   report
	plugin   string // the path of the binary
	env      *env.Env
	platform *harness.Platform
	shared   sharedEtcd
	cluster  ownCluster
	tenant   *harness.Tenant // has the etcd that is restored as a whole
	client   *clientv3.Client
	backedUp harness.Keys
	oldUID   types.UID
	newUID   types.UID
	stops    []func()
}

type stage struct {
	title string
	do    func(context.Context) error
}

func (d *demo) stages() []stage {
	return []stage{
		{"local environment: API server, cert-manager, S3, fakes", d.startEnvironment},
		{"controller: the binary with its chart's RBAC permissions", d.startController},
		{"cluster: a Kubernetes application with its own etcd", d.createCluster},
		{"delete: that cluster, with its etcd and its CA", d.deleteCluster},
		{"bring back: the deleted cluster, with its last write", d.bringBackCluster},
		{"share: two control planes on one etcd", d.shareEtcd},
		{"change log: a Plan enables it, with a first Backup", d.startChangeLog},
		{"accident: good and bad changes, then a second Backup", d.causeAccident},
		{"point in time: one control plane, between the Backups", d.restoreMoment},
		{"undelete: a namespace of a running API server", d.undelete},
		{"install: another etcd of charts/etcd, 3 members", d.install},
		{"connect: a client built only from the live DataStore", d.connect},
		{"back up: keys written, kubectl cozy-etcd backup", d.backUp},
		{"inspect: kubectl cozy-etcd status", d.status},
		{"damage: keys deleted, changed and added", d.damage},
		{"restore: the whole etcd, in place", d.restore},
		{"stability: three Flux intervals change nothing", d.checkStable},
		{"upgrade: scaling from 3 to 1 members still works", d.scaleDown},
	}
}

func (d *demo) stop() {
	for _, v := range slices.Backward(d.stops) {
		v()
	}
}

func (d *demo) startEnvironment(ctx context.Context) error {
	root, err := env.Root()
	if err != nil {
		return err
	}
	e, err := env.Start(ctx, env.Options{
		Name:     "demo",
		CRDDirs:  append(kube.CRDDirs(root), filepath.Join(root, "tests", "demo", "crds")),
		Progress: func(part string) { d.report.note("%s is up", part) },
	})
	if err != nil {
		return err
	}
	d.env = e
	d.stops = append(d.stops, e.Stop)
	return nil
}

func (d *demo) startController(ctx context.Context) error {
	var err error
	if d.platform, err = harness.Prepare(ctx, d.env); err != nil {
		return err
	}
	controller, err := d.platform.StartController(ctx)
	if err != nil {
		return err
	}
	d.stops = append(d.stops, func() { controller.Stop(10 * time.Second) })
	writer, err := d.platform.StartWriter(ctx)
	if err != nil {
		return err
	}
	d.stops = append(d.stops, func() { writer.Stop(10 * time.Second) })
	if err := d.platform.InstallBackupClass(ctx); err != nil {
		return err
	}
	// The tests' class only checks that a snapshot exists.
	level := `[{"op": "add", "path": "/spec/strategies/0/parameters/` + verificationpolicy.ParameterLevel + `", "value": "Verified"}]`
	class := &backupsv1alpha1.BackupClass{Name: className}
	if err := d.env.Client.Patch(ctx, class, client.RawPatch(types.JSONPatchType, []byte(level))); err != nil {
		return err
	}
	d.report.passed("ready; the strategy and BackupClass from examples/ were accepted")
	return nil
}

// values are the chart's defaults with ECDSA keys. Generating its five RSA keys occasionally takes a minute.
func values(replicas int) map[string]any {
	return map[string]any{"replicas": replicas, "certificates": harness.Quick(replicas)["certificates"]}
}

func (d *demo) install(ctx context.Context) error {
	var err error
	if d.tenant, err = d.platform.InstallTenant(ctx, tenantNamespace, fluxInterval, values(3)); err != nil {
		return err
	}
	cluster, err := d.tenant.AwaitWhole(ctx, 3, 3*time.Minute)
	if err != nil {
		return err
	}
	d.oldUID = cluster.UID
	if _, err := applyPlan(ctx, d.tenant, "plan.yaml"); err != nil {
		return err
	}
	d.report.passed("3 of 3 members ready, etcd %s, cluster ID %s", cluster.Spec.Version, cluster.Status.ClusterID)
	return nil
}

// applyPlan gives a tenant a Plan from examples/backup, and returns its name.
func applyPlan(ctx context.Context, tenant *harness.Tenant, file string) (string, error) {
	objects, err := harness.Example(tenant.Root, "backup", file)
	if err != nil {
		return "", err
	}
	plan := objects[0]
	plan.SetNamespace(tenant.Namespace)
	return plan.GetName(), tenant.Apply(ctx, plan)
}

func (d *demo) connect(ctx context.Context) error {
	c, err := d.tenant.DataStoreClient(ctx)
	if err != nil {
		return err
	}
	d.client = c
	d.stops = append(d.stops, func() { _ = c.Close() })
	if err := harness.Write(ctx, c, "/registry/first", "hello", 1); err != nil {
		return err
	}
	got, err := c.Get(ctx, "/registry/first/00000")
	if err != nil {
		return err
	}
	if len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "hello-00000" {
		return fmt.Errorf("the key read back differs from the key written: %v", got.Kvs)
	}
	d.report.passed("writes and reads with a fresh certificate signed by the DataStore's CA key")
	return d.checkClientAuth(ctx)
}

// checkClientAuth checks that etcd rejects the handshake of a client without a certificate, and of one with a certificate from the peer CA.
func (d *demo) checkClientAuth(ctx context.Context) error {
	own, endpoints, err := kamaji.TLSFromDataStore(ctx, d.env.Client, tenantNamespace, kamaji.RootUser)
	if err != nil {
		return err
	}
	bare, _, err := kamaji.TLSWithoutCertificate(ctx, d.env.Client, tenantNamespace)
	if err != nil {
		return err
	}
	peer, _, err := kamaji.TLSOfOtherCA(ctx, d.env.Client, tenantNamespace, types.NamespacedName{
		Namespace: tenantNamespace, Name: "etcd-peer-ca-tls",
	})
	if err != nil {
		return err
	}
	for _, c := range []struct {
		who    string
		config *tls.Config
		alert  string
	}{
		{"a client with a certificate from the DataStore's CA", own, ""},
		{"a client without a certificate", bare, "tls: certificate required"},
		{"a client with a certificate from the peer CA", peer, "tls: unknown certificate authority"},
	} {
		alert, err := kamaji.Refusal(ctx, c.config, endpoints, d.platform.Resolve)
		if err != nil {
			return fmt.Errorf("%s: etcd neither accepted nor rejected it: %w", c.who, err)
		}
		if alert != c.alert {
			return fmt.Errorf("%s: etcd ended the handshake with alert %q, expected %q (empty means accepted)", c.who, alert, c.alert)
		}
		if alert != "" {
			d.report.passed("%s is rejected: %s", c.who, alert)
		}
	}
	return nil
}

func (d *demo) backUp(ctx context.Context) error {
	if err := harness.Write(ctx, d.client, "/registry/pods", "good", keyCount); err != nil {
		return err
	}
	var err error
	if d.backedUp, err = harness.ReadKeys(ctx, d.client); err != nil {
		return err
	}
	d.report.note("%d keys written", len(d.backedUp))
	if _, err := d.kubectl(ctx, d.tenant, "backup", "--name", backupName, "--wait"); err != nil {
		return err
	}
	backup := &backupsv1alpha1.Backup{}
	if err := d.env.Client.Get(ctx, types.NamespacedName{Namespace: tenantNamespace, Name: backupName}, backup); err != nil {
		return err
	}
	artifact := backup.Status.Artifact
	if artifact == nil {
		return fmt.Errorf("the Backup %s has no artifact", backup.Name)
	}
	key, ok := d.env.S3.Key(artifact.URI)
	if !ok {
		return fmt.Errorf("the artifact %s is not in the bucket", artifact.URI)
	}
	stored, err := d.env.S3.Get(ctx, key)
	if err != nil {
		return err
	}
	if int64(len(stored)) != artifact.SizeBytes {
		return fmt.Errorf("the object has %d bytes, but the Backup records %d", len(stored), artifact.SizeBytes)
	}
	d.report.passed("Backup %s is Ready: %s, %d bytes, %.19s…", backup.Name, artifact.URI, artifact.SizeBytes, artifact.Checksum)
	return nil
}

func (d *demo) status(ctx context.Context) error {
	if err := d.tenant.AwaitProof(ctx, backupName, backupsv1alpha1.VerificationVerified, time.Minute); err != nil {
		return err
	}
	if err := d.awaitAssessment(ctx); err != nil {
		return err
	}
	output, err := d.kubectl(ctx, d.tenant, "status")
	if err != nil {
		return err
	}
	if !strings.Contains(output, backupName) {
		return fmt.Errorf("the status does not name Backup %s", backupName)
	}
	d.report.passed("the etcd is healthy, and its newest verified Backup is %s", backupName)
	return nil
}

// awaitAssessment waits until the controller has assessed everything that has happened so far, which it confirms by
// renewing a Lease. Before the first renewal, the plugin reports the protection as unknown.
func (d *demo) awaitAssessment(ctx context.Context) error {
	began := time.Now()
	key := client.ObjectKey{Namespace: harness.SystemNamespace, Name: protectionv1alpha1.LeaseName}
	isRenewed := func(ctx context.Context) (bool, error) {
		lease := &coordinationv1.Lease{}
		if err := d.env.Client.Get(ctx, key, lease); err != nil {
			return false, client.IgnoreNotFound(err)
		}
		return lease.Spec.RenewTime != nil && lease.Spec.RenewTime.After(began), nil
	}

	if err := wait.PollUntilContextTimeout(ctx, harness.Poll, 2*time.Minute, true, isRenewed); err != nil {
		return fmt.Errorf("waiting for the controller to renew Lease %s: %w", key, err)
	}
	return nil
}

func (d *demo) damage(ctx context.Context) error {
	if _, err := d.client.Delete(ctx, "/registry/pods/000", clientv3.WithPrefix()); err != nil {
		return err
	}
	if err := harness.Write(ctx, d.client, "/registry/pods", "bad", 50); err != nil {
		return err
	}
	if err := harness.Write(ctx, d.client, "/registry/later", "bad", 50); err != nil {
		return err
	}
	now, err := harness.ReadKeys(ctx, d.client)
	if err != nil {
		return err
	}
	diff := d.backedUp.Diff(now)
	if diff == "" {
		return errors.New("nothing was damaged")
	}
	d.report.passed("compared with the backup: %s", diff)
	return nil
}

func (d *demo) checkStable(ctx context.Context) error {
	before, err := d.tenant.Cluster(ctx)
	if err != nil {
		return err
	}
	if err := sleep(ctx, 3*fluxInterval+fluxInterval/2); err != nil {
		return err
	}
	after, err := d.tenant.Cluster(ctx)
	if err != nil {
		return err
	}
	if after.UID != before.UID || after.Generation != before.Generation || after.Spec.Bootstrap == nil {
		return fmt.Errorf("the EtcdCluster changed: generation %d, was %d; bootstrap kept: %v", after.Generation, before.Generation,
			after.Spec.Bootstrap != nil)
	}
	release := &fluxv2.HelmRelease{}
	if err := d.env.Client.Get(ctx, types.NamespacedName{Namespace: tenantNamespace, Name: harness.ReleaseName}, release); err != nil {
		return err
	}
	if release.Spec.Suspend {
		return errors.New("the HelmRelease is still suspended")
	}
	if err := d.checkKeys(ctx); err != nil {
		return err
	}
	d.report.passed("EtcdCluster at generation %d, HelmRelease active, same keys", after.Generation)
	return nil
}

func (d *demo) scaleDown(ctx context.Context) error {
	if err := d.tenant.SetValues(ctx, values(1)); err != nil {
		return err
	}
	if _, err := d.tenant.AwaitWhole(ctx, 1, time.Minute); err != nil {
		return err
	}
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		members, err := d.client.MemberList(ctx)
		return err == nil && len(members.Members) == 1, nil
	})
	if err != nil {
		return fmt.Errorf("etcd's member list does not have exactly one member: %w", err)
	}
	if err := d.checkKeys(ctx); err != nil {
		return err
	}
	d.report.passed("the operator and etcd both report 1 member, same keys")
	return nil
}
