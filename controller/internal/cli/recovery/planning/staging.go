package planning

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// observeStaging finds the store in which the etcd's restores are staged, and reads what the cluster has for that.
func (p *Planner) observeStaging(ctx context.Context, t *Tenant) error {
	if nothingReturns := t.Snapshot == nil; nothingReturns {
		return nil
	}
	if err := p.redirectToStaging(t); err != nil {
		return err
	}
	return p.observeCredentials(ctx, t)
}

// redirectToStaging assigns the snapshots of a rehearsal to the staging class. It refuses the etcd if that class has
// the source's bucket. Only the buckets' names are compared, because one store can have several endpoints.
func (p *Planner) redirectToStaging(t *Tenant) error {
	if !p.Rehearse {
		return nil
	}
	sourceBucket := t.Snapshot.Object().Bucket
	if p.FromMirror() {
		sourceBucket = p.Inventory.Mirror.Destination.Bucket
	}

	snapshots := []*importer.Item{t.Snapshot}
	for _, cp := range t.candidates {
		snapshots = append(snapshots, t.StateOf(cp).Snapshot)
	}
	for _, snapshot := range snapshots {
		if err := snapshot.StoreIn(p.Staging); err != nil {
			return err
		}
	}
	stagingBucket := t.Snapshot.Object().Bucket
	if stagingBucket == sourceBucket {
		return fmt.Errorf("BackupClass %q has the source's bucket %q, so the restore could write to the source: "+
			"give --staging-class a bucket with another name", p.StagingClass, sourceBucket)
	}
	return nil
}

func (p *Planner) observeCredentials(ctx context.Context, t *Tenant) error {
	t.stagingStrategy = p.Staging.Strategy.Name
	secret := client.ObjectKey{Namespace: t.Name.Namespace, Name: t.Snapshot.Object().CredentialsSecretName}
	var err error
	t.hasStagingSecret, err = p.GetIfExists(ctx, secret, &corev1.Secret{})
	return err
}

// checkCredentials checks that the restore will have the S3 credentials to stage its snapshot.
func (o *Options) checkCredentials(t *Tenant) error {
	if t.Resumed() {
		return nil
	}
	name := t.Snapshot.Object().CredentialsSecretName
	copiedByThisRun := o.Credentials != ""
	copiedByPlatform := name == credentials.SecretName // by Cozystack or by the controller
	copiedByRestore := name == credentials.DedicatedSecretName
	shared := copiedByPlatform || copiedByRestore
	if o.Rehearse && copiedByThisRun && shared {
		t.Warnf("the shared S3 credentials can overwrite those of --credentials in Secret %s: "+
			"name another Secret in strategy %s", name, t.stagingStrategy)
	}
	// A shared Secret is copied for a job, but a rehearsal from a bucket needs it before it creates one.
	copiedInTime := shared && !o.RehearsesFromBucket()
	if copiedByThisRun || copiedInTime || t.hasStagingSecret {
		return nil
	}
	if shared {
		return fmt.Errorf("a rehearsal from a bucket needs Secret %s before the controller copies it: "+
			"name another Secret in strategy %s, and give its S3 credentials with --credentials NAMESPACE/NAME",
			name, t.stagingStrategy)
	}

	problem := "a restore needs Secret " + name + " in its namespace, with the S3 credentials of strategy " +
		t.stagingStrategy + ": create it, or name one to copy with --credentials NAMESPACE/NAME"
	if o.Full && !t.NamespaceExists {
		// The administrator can create the Secret only once this run has created the namespace.
		t.Warnf("%s", problem)
		return nil
	}
	return errors.New(problem)
}
