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

// prepareStaging assigns the snapshots to the store that stages their restores, and looks for its credentials.
func (p *Planner) prepareStaging(ctx context.Context, t *EtcdPlan) error {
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
func (p *Planner) redirectToStaging(t *EtcdPlan) error {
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
	if p.FromPrivateStore && !p.Staging.Private() {
		t.Warnf("the rehearsal stores its snapshot unencrypted, because BackupClass %s has no private store", p.StagingClass)
	}
	stagingBucket := t.Snapshot.Object().Bucket
	if stagingBucket == sourceBucket {
		return fmt.Errorf("BackupClass %q has the source's bucket %q, so the restore could write to the source: "+
			"give --staging-class a bucket with another name", p.StagingClass, sourceBucket)
	}
	return nil
}

func (p *Planner) observeCredentials(ctx context.Context, t *EtcdPlan) error {
	t.stagingStrategy = p.Staging.Strategy.Name
	t.ownKeyErr = nil
	t.NewCredentials = importer.Credentials{}
	if t.Resumed() {
		return nil
	}
	if t.Snapshot.NeedsPrivateFolder() {
		namespace := &corev1.Namespace{}
		exists, err := p.GetIfExists(ctx, client.ObjectKey{Name: t.Name.Namespace}, namespace)
		t.InheritsFolder = exists && t.Snapshot.IsForeignTo(namespace)
		if err != nil || t.Snapshot.Object().Private {
			return err
		}
	}
	name := client.ObjectKey{Namespace: t.Name.Namespace, Name: t.Snapshot.Object().CredentialsSecretName}
	hasOwnKey := p.HasKeyPerOwner(name.Name)
	if !p.needsStagingSecret(t) && !hasOwnKey && p.Credentials == "" {
		return nil
	}
	secret := &corev1.Secret{}
	var err error
	if t.hasStagingSecret, err = p.GetIfExists(ctx, name, secret); err != nil {
		return err
	}

	switch {
	case t.hasStagingSecret:
	case hasOwnKey:
		t.ownKeyErr = p.checkOwnKey(ctx, name.Namespace)
	default:
		t.NewCredentials, t.ownKeyErr = p.CredentialsFor(ctx, name.Namespace)
	}

	createdByUser := t.hasStagingSecret && !credentials.IsCopy(secret)
	if hasOwnKey && !createdByUser {
		t.ReleasesKey, err = p.KeyBinding(t).IsStale(ctx, p.Reader)
	}
	return err
}

// HasKeyPerOwner reports whether the controller fills the Secret of this name with another key in each namespace.
func (p *Planner) HasKeyPerOwner(secretName string) bool {
	return secretName == credentials.DedicatedSecretName && credentials.IsPerOwner(p.DedicatedSource)
}

// checkOwnKey checks that the controller can give a namespace its own key, and that this run gives it no other key.
func (p *Planner) checkOwnKey(ctx context.Context, namespace string) error {
	name := credentials.SourceFor(p.DedicatedSource, namespace)
	if p.Credentials != "" {
		return fmt.Errorf("its S3 key comes from Secret %s, which the controller copies, so leave out --credentials. "+
			"A bucket is then read with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", name)
	}

	source := &corev1.Secret{}
	exists, err := p.GetIfExists(ctx, name, source)
	if err == nil && !exists {
		return credentials.OwnerHasNoKey(name)
	}
	if err == nil {
		err = credentials.ValidateSource(source.Data)
	}
	if err != nil {
		return fmt.Errorf("Secret %s with its S3 key: %w", name, err)
	}
	return nil
}

// isSharedSecret reports whether Cozystack, the controller or a restore copies a Secret into the namespace.
func isSharedSecret(name string) bool {
	return name == credentials.SecretName || name == credentials.DedicatedSecretName
}

// needsStagingSecret reports whether the namespace must have the S3 credentials already, because nothing copies them.
func (o *Options) needsStagingSecret(t *EtcdPlan) bool {
	copiedByThisRun := o.Credentials != ""
	if t.Resumed() || copiedByThisRun {
		return false
	}
	// A shared Secret is copied for a job, but a rehearsal from a bucket needs it before it creates one.
	return !isSharedSecret(t.Snapshot.Object().CredentialsSecretName) || o.RehearsesFromBucket()
}

// checkCredentials checks that the restore will have the S3 credentials to stage its snapshot.
func (o *Options) checkCredentials(t *EtcdPlan) error {
	if t.Resumed() || t.Snapshot.Object().Private {
		return nil
	}
	if t.ownKeyErr != nil {
		return t.ownKeyErr
	}
	if t.otherKeyHolder != "" {
		return t.errSharedKey()
	}
	name := t.Snapshot.Object().CredentialsSecretName
	shared := isSharedSecret(name)
	if o.Rehearse && o.Credentials != "" && shared {
		t.Warnf("the shared S3 credentials can overwrite those of --credentials in Secret %s: "+
			"name another Secret in strategy %s", name, t.stagingStrategy)
	}
	if !o.needsStagingSecret(t) || t.hasStagingSecret {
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
