package check

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// These are the objects that Cozystack creates for its default bucket. Only the class exists without the bucket.
	defaultClass       = "cozy-default"
	defaultStrategy    = "cozy-default-etcd"
	defaultCredentials = "tenant-root/bucket-cozy-backups-system-credentials" //nolint:gosec // a name, not a credential

	provideDefaultBucket = "Enable seaweedfs and ingress in the Tenant of tenant-root, " +
		"or set the platform's backupStorage to another S3 store. See " + manual.FreshCozystack

	// Cozystack creates defaultCredentials only for a bucket that it provisions itself.
	provideDefaultSource = "If the platform's backupStorage already names another S3 store, " +
		"create the Secret with the keys accessKey, secretKey, endpoint and bucketName. " +
		"Otherwise Cozystack has no bucket for backups yet. " + provideDefaultBucket
)

const (
	dedicatedSourceFlag  = "dedicated-credentials-source"
	dedicatedSourceValue = "controller.dedicatedCredentialsSource"
)

// copiedSource is a setting that names a Secret which the controller copies into the tenants' namespaces.
type copiedSource struct {
	flag       string
	chartValue string
	copyName   string
}

var copiedSources = []copiedSource{
	{flag: "credentials-source", chartValue: "controller.credentialsSource", copyName: credentials.SecretName},
	{flag: dedicatedSourceFlag, chartValue: dedicatedSourceValue, copyName: credentials.DedicatedSecretName},
}

// storeProblems are the reasons of an etcd's problems that checkStore reports.
var storeProblems = []string{protectionv1alpha1.ProblemStoreUnreadable, protectionv1alpha1.ProblemStoreDenied}

// classEntry is what a BackupClass configures for etcds.
type classEntry struct {
	parameters map[string]string
	// strategy is nil if the strategy is missing or invalid.
	strategy *strategyv1alpha1.Etcd
}

// checkStore checks the configuration of the store, its credentials, and the controller's reads. It does not contact
// the store, which is often reachable only from inside the cluster.
func (c *checker) checkStore(ctx context.Context, r *result) error {
	entries, err := c.checkClasses(ctx, r)
	if err != nil {
		return err
	}
	c.entries = entries
	etcds, err := c.etcds()
	if err != nil {
		return err
	}

	secrets := sets.New[client.ObjectKey]()
	secretsOf := map[*fleet.Etcd][]client.ObjectKey{}
	for _, e := range etcds {
		secretsOf[e] = c.checkDestinations(r, e)
		secrets.Insert(secretsOf[e]...)
	}
	changed, credentialsErr := c.checkCredentials(ctx, r, secrets.UnsortedList())

	var untested []*fleet.Etcd
	foundInStore := 0
	for _, e := range etcds {
		// A Backup that only a mirror has gets no verification.
		inStore := e.NewestBackup != nil && e.NewestBackup.Verification != ""
		probes := inStore && changed.HasAny(secretsOf[e]...)
		if probes {
			untested = append(untested, e)
		} else {
			r.addProblems(e, protectionv1alpha1.AreaBackups, storeProblems...)
		}
		if probes || wasFoundInStore(e.NewestBackup) {
			foundInStore++
		}
	}
	c.probeStores(ctx, r, untested)

	if foundInStore == 0 && len(r.Failures) == 0 {
		remedy := "Install an etcd, and back it up."
		if len(etcds) > 0 {
			remedy = "Run: " + etcds[0].CommandOn("backup", "--wait")
		}
		r.warnf("The store is untested, because the controller has read no Backup from it. %s", remedy)
	}

	r.Summary = fmt.Sprintf("%d valid %s; the newest Backup of %s was found in the store",
		len(entries), text.Form(len(entries), "BackupClass", "BackupClasses"), text.Count(foundInStore, "etcd"))
	return cmp.Or(credentialsErr, c.warnOfPlatformKey(ctx, r, etcds))
}

// wasFoundInStore reports whether the controller's last check of a Backup has found its object. backup may be nil.
func wasFoundInStore(backup *protectionv1alpha1.Backup) bool {
	if backup == nil {
		return false
	}
	checked := backup.Verification != "" && backup.Verification != backupsv1alpha1.VerificationPending
	return checked && backup.StoreError == ""
}

// checkClasses validates the BackupClasses that have an entry for etcds. It returns these entries by the class's name.
func (c *checker) checkClasses(ctx context.Context, r *result) (map[string]classEntry, error) {
	classes := &backupsv1alpha1.BackupClassList{}
	if err := c.List(ctx, classes); err != nil {
		return nil, err
	}
	strategies := &strategyv1alpha1.EtcdList{}
	if err := c.List(ctx, strategies); err != nil {
		return nil, err
	}

	entries := map[string]classEntry{}
	for i := range classes.Items {
		class := &classes.Items[i]
		if class.Name == defaultClass && !c.needsDefaultClass() {
			continue
		}
		anyEtcd := command.Application("") // A class selects its entry by the kind, and not by the name.
		resolved, err := backupstrategy.Resolve(class, anyEtcd)
		if err != nil {
			// The class has no entry for etcds.
			continue
		}
		entries[class.Name] = classEntry{
			parameters: resolved.Parameters,
			strategy:   checkStrategy(r, class, resolved.StrategyRef, strategies.Items),
		}
	}

	if len(entries) == 0 {
		r.failf("No BackupClass has an entry for kind Etcd. Create a strategy and a class, as in %s.",
			manual.ExampleBackupClass)
	}
	return entries, nil
}

// needsDefaultClass reports whether Cozystack's own class must work. With a dedicated bucket, only Plans can need it.
func (c *checker) needsDefaultClass() bool {
	controller, _ := c.controller() // The check Controller reports the error.
	if flagOf(controller, dedicatedSourceFlag) == "" {
		return true
	}
	etcds, _ := c.etcds() // checkStore reports the error.
	for _, e := range etcds {
		for _, plan := range e.Plans {
			if plan.Class == defaultClass {
				return true
			}
		}
	}
	return false
}

// checkStrategy returns the strategy that a BackupClass refers to. If that strategy is missing, or invalid with the
// class's parameters, it fails the check and returns nil.
func checkStrategy(
	r *result, class *backupsv1alpha1.BackupClass, ref corev1.TypedLocalObjectReference, all []strategyv1alpha1.Etcd,
) *strategyv1alpha1.Etcd {
	i := slices.IndexFunc(all, func(strategy strategyv1alpha1.Etcd) bool { return strategy.Name == ref.Name })
	isDefaultStrategy := backupstrategy.IsEtcdStrategy(ref) && ref.Name == defaultStrategy
	if i < 0 && isDefaultStrategy {
		r.failf("BackupClass %s refers to the strategy %s, which Cozystack creates only once it has a bucket for "+
			"backups. %s", class.Name, ref.Name, provideDefaultBucket)
		return nil
	}
	if i < 0 || !backupstrategy.IsEtcdStrategy(ref) {
		r.failf("BackupClass %s refers to %s %q, which is not an existing Etcd strategy. "+
			"Create it, or correct strategyRef.", class.Name, ref.Kind, ref.Name)
		return nil
	}

	strategy := &all[i]
	problems := backupstrategy.Check(strategy, []backupsv1alpha1.BackupClass{*class})
	if len(problems) > 0 {
		r.failf("Strategy %s: %s", ref.Name, strings.Join(problems, "; "))
		return nil
	}
	return strategy
}

// checkDestinations checks that each Plan of an etcd has a destination. It returns the Secrets with the credentials for
// those destinations.
func (c *checker) checkDestinations(r *result, e *fleet.Etcd) []client.ObjectKey {
	var secrets []client.ObjectKey
	for _, plan := range e.Plans {
		entry, found := c.entries[plan.Class]
		if !found {
			r.failf("Plan %s/%s: BackupClass %q does not exist or has no entry for kind Etcd. "+
				"Create it, or correct backupClassName.", e.Namespace, plan.NameToEdit, plan.Class)
			continue
		}
		// checkClasses has reported the missing or invalid strategy.
		class, isValid := entry.destinations()
		if !isValid {
			continue
		}

		// The strategy's template is rendered with the etcd's name and namespace, but without its chart values.
		destination, err := class.For(e.Namespace, e.Name)
		if err != nil {
			r.failf("Plan %s/%s: %s. Correct strategy %s.", e.Namespace, plan.NameToEdit, err, entry.strategy.Name)
			continue
		}
		secret := client.ObjectKey{Namespace: e.Namespace, Name: destination.CredentialsSecretName}
		if destination.Private {
			controller, _ := c.controller() // The check Controller reports the error.
			if controller == nil {
				continue
			}
			secret.Namespace = controller.Namespace
		}
		secrets = append(secrets, secret)
	}
	return secrets
}

// checkCredentials checks the Secrets with the store's credentials, and the sources from which they are copied. It
// returns the Secrets that have changed recently, or whose source has.
func (c *checker) checkCredentials(
	ctx context.Context, r *result, secrets []client.ObjectKey,
) (changed sets.Set[client.ObjectKey], err error) {
	changed, err = c.checkSecrets(ctx, r, secrets)
	if err != nil {
		return changed, err
	}
	for _, setting := range copiedSources {
		sourceChanged, err := c.checkCredentialsSource(ctx, r, setting)
		if err != nil {
			return changed, err
		}
		for _, key := range secrets {
			if sourceChanged && key.Name == setting.copyName {
				changed.Insert(key)
			}
		}
	}
	return changed, nil
}

// checkSecrets checks the Secrets of tenants, and returns those that have changed recently. It gets each Secret by
// name, because a list would transfer every Secret of the cluster.
func (c *checker) checkSecrets(
	ctx context.Context, r *result, secrets []client.ObjectKey,
) (sets.Set[client.ObjectKey], error) {
	controller, _ := c.controller() // The check Controller reports the error.
	controllerCopies := map[string]bool{}
	for _, setting := range copiedSources {
		controllerCopies[setting.copyName] = flagOf(controller, setting.flag) != ""
	}

	problems := make([]string, len(secrets))
	contents := make([]corev1.Secret, len(secrets))
	ownSources := make([]corev1.Secret, len(secrets))
	dedicated := objectOfFlag(controller, dedicatedSourceFlag)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for i, key := range secrets {
		group.Go(func() error {
			var err error
			problems[i], err = c.secretProblem(ctx, key, &contents[i], controllerCopies[key.Name])
			hasOwnSource := key.Name == credentials.DedicatedSecretName && credentials.IsPerOwner(dedicated)
			createdByUser := contents[i].Name != "" && !credentials.IsCopy(&contents[i])
			if err == nil && problems[i] == "" && hasOwnSource && !createdByUser {
				source := credentials.SourceFor(dedicated, key.Namespace)
				problems[i], err = c.sourceProblem(ctx, source, &ownSources[i], dedicatedSourceValue)
				if err == nil && problems[i] == "" {
					problems[i], err = c.bindingProblem(ctx, controller.Namespace, key.Namespace)
				}
			}
			return err
		})
	}
	err := group.Wait()

	changed := sets.New[client.ObjectKey]()
	for i, key := range secrets {
		if problems[i] == "" && (c.changedRecently(&contents[i]) || c.changedRecently(&ownSources[i])) {
			changed.Insert(key)
		}
	}

	// The problems that were found are reported even if another Secret could not be read.
	slices.Sort(problems)
	for _, problem := range problems {
		if problem != "" {
			r.Failures = append(r.Failures, problem)
		}
	}
	return changed, err
}

// secretProblem reads a Secret with the store's credentials, and says what is wrong with it, or returns "".
// controllerCopies means that the controller creates this Secret when it is first needed.
func (c *checker) secretProblem(
	ctx context.Context, key client.ObjectKey, secret *corev1.Secret, controllerCopies bool,
) (string, error) {
	err := c.Get(ctx, key, secret)
	if apierrors.IsNotFound(err) {
		// checkCredentialsSource checks the original.
		if controllerCopies {
			return "", nil
		}
		if key.Name == credentials.DedicatedSecretName {
			return fmt.Sprintf("Secret %s with the store's credentials is missing. "+
				"Set the chart value controller.dedicatedCredentialsSource.", key), nil
		}
		return fmt.Sprintf("Secret %s with the store's credentials is missing. "+
			"Create it, as in %s.", key, manual.ExampleCredentials), nil
	}
	if err != nil {
		return "", err
	}

	if name, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		return fmt.Sprintf("Secret %s: %s %s.", key, name, problem), nil
	}
	return "", nil
}

// checkCredentialsSource checks the Secret that the controller copies into the tenants' namespaces, if there is one.
// It reports whether that Secret is valid, and has changed recently.
func (c *checker) checkCredentialsSource(ctx context.Context, r *result, setting copiedSource) (bool, error) {
	controller, _ := c.controller() // The check Controller reports the error.
	key := objectOfFlag(controller, setting.flag)
	// checkSecrets has checked the source of each owner.
	if key.Name == "" || credentials.IsPerOwner(key) {
		return false, nil
	}

	source := &corev1.Secret{}
	problem, err := c.sourceProblem(ctx, key, source, setting.chartValue)
	if problem != "" {
		r.Failures = append(r.Failures, problem)
	}
	return problem == "" && err == nil && c.changedRecently(source), err
}

// sourceProblem reads a Secret that a chart value names, and says why the controller cannot copy it, or returns "".
func (c *checker) sourceProblem(
	ctx context.Context, key client.ObjectKey, source *corev1.Secret, chartValue string,
) (string, error) {
	err := c.Get(ctx, key, source)
	if apierrors.IsNotFound(err) {
		remedy := "Create it with the keys accessKey and secretKey, or correct that chart value."
		if key.String() == defaultCredentials {
			remedy = provideDefaultSource
		}
		return fmt.Sprintf("Secret %s, which %s names, is missing. %s", key, chartValue, remedy), nil
	}
	if err != nil {
		return "", err
	}

	if err := credentials.ValidateSource(source.Data); err != nil {
		return fmt.Sprintf("Secret %s, which %s names: %s.", key, chartValue, err), nil
	}
	return "", nil
}
