package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/check"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/status"
)

// connect opens the cluster and the source, and checks what all etcds need. It changes nothing.
func connect(ctx context.Context, env *command.Env, o *planning.Options) (*session, error) {
	c, err := env.Client()
	if err != nil {
		return nil, err
	}
	s := newSession(env, o, c)
	s.DataCreated = func(ctx context.Context, etcd client.ObjectKey, schema string) (int64, error) {
		return status.DataCreated(ctx, env, c, etcd, schema)
	}
	s.CountKeys = func(ctx context.Context, etcd client.ObjectKey) (int64, error) {
		return status.CountKeys(ctx, env, c, etcd)
	}
	s.NeverWritten = func(ctx context.Context, etcd client.ObjectKey) bool {
		return status.NeverWritten(ctx, env, c, etcd)
	}

	s.PrimaryStore = s.openPrimaryStore

	if s.DedicatedSource, err = check.DedicatedSource(ctx, c); err != nil {
		return nil, err
	}
	if err := s.loadStagingCredentials(ctx); err != nil {
		return nil, err
	}
	if err := s.openSource(ctx); err != nil {
		return nil, err
	}
	// These credentials are copied into tenants' namespaces, so they must not be the mirror's.
	if err := s.Inventory.CheckShareable(s.StagingCredentials); err != nil {
		return nil, command.Errorf(command.ExitUsage, "--credentials: %w", err)
	}
	if o.Rehearse {
		if err := s.prepareRehearsal(ctx); err != nil {
			return nil, err
		}
	}
	if err := s.checkPrivateStaging(ctx); err != nil {
		return nil, err
	}
	if err := s.loadChangeLogKeys(ctx); err != nil {
		return nil, err
	}

	// Cozystack's built-in driver must not be able to run the RestoreJobs. No Backup has been imported yet.
	noBackup := &backupsv1alpha1.Backup{}
	return s, check.RestoreDriver(ctx, c, noBackup, env.Now())
}

// loadStagingCredentials reads the Secret that --credentials names, if it names one for all namespaces. The Secret is
// for the staging store, where a restore puts the snapshot that the new members start from.
func (s *session) loadStagingCredentials(ctx context.Context) error {
	if s.Credentials == "" {
		return nil
	}
	source := s.CredentialsSource()
	example := credentials.SourceFor(source, "tenant")
	possibleNames := backupsv1alpha1.PossibleName(example.Namespace) && backupsv1alpha1.PossibleName(example.Name)
	if !possibleNames || strings.ContainsAny(example.String(), "{}") {
		return command.Errorf(command.ExitUsage, "--credentials does not name a Secret: write NAMESPACE/NAME, "+
			"in which {namespace} stands for the namespace of each etcd")
	}
	if s.CredentialsPerOwner() {
		return nil
	}

	creds, err := importer.SecretCredentials(ctx, s.client, source)
	if err != nil {
		return err
	}
	s.StagingCredentials = creds
	return nil
}

// checkPrivateStaging checks that the controller has the Secret of the staging class, if that class's store is private.
func (s *session) checkPrivateStaging(ctx context.Context) error {
	if !s.Staging.Private() {
		return nil
	}
	if s.Credentials != "" {
		return command.Errorf(command.ExitUsage,
			"strategy %s has a private store, whose key no tenant needs: leave out --credentials", s.Staging.Strategy.Name)
	}
	// All etcds of a private strategy have the same Secret.
	folder, err := s.Staging.For("tenant", "etcd")
	if err == nil {
		_, _, err = credentials.ReadPrivate(ctx, s.client, s.ControllerNamespace, folder)
	}
	return err
}

// openSource opens the mirror or the bucket. A mirror has its own credentials but needs a class, and a bucket has a
// class but needs credentials.
func (s *session) openSource(ctx context.Context) error {
	var err error
	if s.FromMirror() {
		s.Class, err = s.classForMirror(ctx)
	} else {
		err = s.checkBucketSource(ctx)
	}
	if err != nil {
		return err
	}

	s.Inventory, err = s.Open(ctx, s.client, *s.Flags.Namespace, s.bucketCredentials)
	if err != nil {
		return err
	}
	s.Staging = s.Inventory.Destinations

	if s.FromMirror() {
		bucket := &s.Inventory.Mirror.Bucket
		bucket.Store = readOnly(bucket.Store)
		return s.checkMirror(s.Inventory.Mirror.CheckSeparate(ctx))
	}
	return nil
}

// checkBucketSource finds out whether the bucket of --class is a private store, and refuses the flags that need one.
func (s *session) checkBucketSource(ctx context.Context) error {
	class, err := importer.LoadDestinations(ctx, s.client, s.Class)
	if err != nil {
		return err
	}
	s.FromPrivateStore = class.Private()
	if problem := s.SourceProblem(); problem != "" {
		return command.Errorf(command.ExitUsage, "%s", problem)
	}
	return nil
}

// bucketCredentials returns the credentials with which the bucket of --class is read: those in the environment, or
// else those of --credentials. In a rehearsal, --credentials is for another bucket. With {namespace}, each of its keys
// opens only one prefix.
func (s *session) bucketCredentials() (importer.Credentials, error) {
	creds, err := importer.EnvironmentCredentials()
	if err == nil {
		return creds, nil
	}
	if s.Credentials != "" && !s.Rehearse && !s.CredentialsPerOwner() {
		return s.StagingCredentials, nil
	}
	return creds, command.Errorf(command.ExitUsage, "%w. The bucket of BackupClass %q is read with it", err, s.Class)
}

// openPrimaryStore opens the store of a class, to read it. It takes the credentials from the etcd's namespace, its
// nearest ancestor that has them, --credentials or the environment. For the staging bucket, --credentials comes first.
func (s *session) openPrimaryStore(
	ctx context.Context, namespace string, object backupstrategy.S3Object,
) (changelog.Bucket, error) {
	// An error means that the bucket depends on the etcd's name. The endpoint is still known then.
	staging, _ := s.Staging.Bucket(namespace)
	endpoint := ""
	if object.Endpoint == staging.Endpoint {
		endpoint = s.ForwardedEndpoint()
	}
	if object.Private {
		return s.OpenPrivate(ctx, s.client, object.Folder(), endpoint)
	}
	holders := append(tenancy.Ancestors(namespace), namespace)
	if s.HasKeyPerOwner(object.CredentialsSecretName) {
		holders = []string{namespace}
	}
	// The plan reports a missing Secret, if the etcd needs it.
	given, _ := s.CredentialsFor(ctx, namespace)
	if given.Data != nil && object.Bucket == staging.Bucket {
		holders = nil
	}
	for _, holder := range slices.Backward(holders) {
		secret := client.ObjectKey{Namespace: holder, Name: object.CredentialsSecretName}
		if creds, err := importer.SecretCredentials(ctx, s.client, secret); err == nil {
			return s.Store(object.Folder(), endpoint, creds), nil
		}
	}
	if given.Data != nil {
		return s.Store(object.Folder(), endpoint, given), nil
	}
	creds, err := importer.EnvironmentCredentials()
	if err != nil {
		return nil, fmt.Errorf("no Secret %s has its credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "+
			"or pass them with --credentials NAMESPACE/NAME", object.CredentialsSecretName)
	}
	return s.Store(object.Folder(), endpoint, creds), nil
}

// classForMirror returns the BackupClass whose store stages the restores from a mirror. If no flag names a class,
// exactly one BackupClass must cover etcds, or only those of Cozystack and of the package.
func (s *session) classForMirror(ctx context.Context) (string, error) {
	if s.Rehearse {
		return s.StagingClass, nil
	}
	if s.Class != "" {
		return s.Class, nil
	}

	names, err := planning.EtcdClasses(ctx, s.client)
	if err != nil {
		return "", fmt.Errorf("list BackupClasses: %w", err)
	}
	if len(names) == 0 {
		return "", command.Errorf(command.ExitNotFound, "no BackupClass covers etcds. "+
			"A restore stages its snapshot in the store of one: apply a BackupClass and its strategy first")
	}
	if slices.Contains(names, packageClass) && !slices.ContainsFunc(names, isCustomClass) {
		return packageClass, nil
	}
	if len(names) > 1 {
		return "", command.Errorf(command.ExitUsage, "several BackupClasses cover etcds: %s. "+
			"Select the one whose store stages the restores with --class", strings.Join(names, ", "))
	}
	return names[0], nil
}

// packageClass is the BackupClass that the package for Cozystack installs.
const packageClass = "cozy-etcd"

func isCustomClass(name string) bool {
	return !slices.Contains([]string{"cozy-default", packageClass, packageClass + "-shared"}, name)
}

// checkMirror acts on the result of CheckSeparate, which checks that the mirror shares no bucket with a BackupClass. A
// mirror that shares one is still read, but is not trusted, because tenants can write to it. checkMirror therefore
// refuses --apply and --full.
func (s *session) checkMirror(separateErr error) error {
	s.MirrorInClassBucket = fault.ClassOf(separateErr) == fault.Terminal
	if !s.MirrorInClassBucket {
		return separateErr
	}
	if s.CreatesControlPlanes() {
		return command.Errorf(command.ExitFailed,
			"%w. Until then, leave out --apply and --full, and review the printed manifests", separateErr)
	}
	return nil
}

// loadChangeLogKeys collects the public keys that may have signed a change log. They come from --signing-keys, and from
// the mirror, the private store or the controller's namespace. It reads none from a bucket that tenants can write.
func (s *session) loadChangeLogKeys(ctx context.Context) error {
	var stored changelog.Keys
	var err error
	if s.FromMirror() {
		stored, err = s.Inventory.Mirror.SigningKeys(ctx)
	} else {
		stored, err = changelogstate.TrustedKeys(ctx, s.client, s.ControllerNamespace)
	}
	if s.FromPrivateStore && err == nil {
		err = s.addKeysOfPrivateStore(ctx)
	}
	// If only snapshots are recovered, the keys just serve to say that a log has newer data.
	needed := !s.Choice.Target.IsZero() || len(s.Choices) > 0
	if err != nil && needed {
		return s.Explain(err)
	}

	s.LogKeys = changelog.Keys{}
	maps.Copy(s.LogKeys, stored)
	maps.Copy(s.LogKeys, s.SigningKeys)
	return nil
}

// addKeysOfPrivateStore adds the store's public keys to those that this run makes the controller trust.
func (s *session) addKeysOfPrivateStore(ctx context.Context) error {
	keys, err := s.Inventory.Private.UntrustedKeys(ctx, s.client, s.ControllerNamespace)
	if err != nil {
		return err
	}
	maps.Copy(keys, s.SigningKeys)
	s.SigningKeys = keys
	return nil
}
