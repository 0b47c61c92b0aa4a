package check

import (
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// store is what a BackupClass configures for etcds.
type store struct {
	parameters map[string]string
	strategy   *strategyv1alpha1.Etcd // nil if it is missing or invalid
}

func (c *checker) checkStore(ctx context.Context, r *result) error {
	stores, err := c.checkClasses(ctx, r)
	if err != nil {
		return err
	}
	etcds, err := c.etcds()
	if err != nil {
		return err
	}
	secrets, read := sets.New[client.ObjectKey](), 0
	for _, e := range etcds {
		secrets.Insert(checkDestinations(r, e, stores)...)
		r.present(e, protectionv1alpha1.AreaBackups, protectionv1alpha1.ProblemStoreUnreadable)
		if b := e.NewestBackup; b != nil && b.Verification != "" && b.Verification != backupsv1alpha1.ProofPending && b.StoreError == "" {
			read++
		}
	}
	if read == 0 && len(r.Failures) == 0 {
		remedy := "Install an etcd, and back it up."
		if len(etcds) > 0 {
			remedy = "Run: " + etcds[0].CommandOn("backup", "--wait")
		}
		r.warnf("The store is untested, because the controller has read no Backup from it. %s", remedy)
	}
	r.Summary = fmt.Sprintf("%d valid %s; the newest Backup of %s was found in the store",
		len(stores), text.Form(len(stores), "BackupClass", "BackupClasses"), text.Count(read, "etcd"))
	return c.checkCredentials(ctx, r, secrets.UnsortedList())
}

// checkClasses validates the BackupClasses that have an entry for etcds, and returns them by name.
func (c *checker) checkClasses(ctx context.Context, r *result) (map[string]store, error) {
	classes, strategies := &backupsv1alpha1.BackupClassList{}, &strategyv1alpha1.EtcdList{}
	for _, list := range []client.ObjectList{classes, strategies} {
		if err := c.List(ctx, list); err != nil {
			return nil, err
		}
	}
	stores := map[string]store{}
	for i := range classes.Items {
		class := &classes.Items[i]
		entry, err := backupstrategy.Resolve(class, command.Application(""))
		if err != nil {
			continue
		}
		s := store{parameters: entry.Parameters}
		at := slices.IndexFunc(strategies.Items, func(s strategyv1alpha1.Etcd) bool { return s.Name == entry.StrategyRef.Name })
		if at < 0 || !backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
			r.failf("BackupClass %s refers to %s %q, which is not an existing Etcd strategy. Create it, or correct strategyRef.",
				class.Name, entry.StrategyRef.Kind, entry.StrategyRef.Name)
		} else if problems := backupstrategy.Check(&strategies.Items[at], classes.Items[i:i+1]); len(problems) > 0 {
			r.failf("Strategy %s: %s", entry.StrategyRef.Name, strings.Join(problems, "; "))
		} else {
			s.strategy = &strategies.Items[at]
		}
		stores[class.Name] = s
	}
	if len(stores) == 0 {
		r.failf("No BackupClass has an entry for kind Etcd. Create a strategy and a class, as in examples/backup.")
	}
	return stores, nil
}

// checkDestinations checks that each Plan of an etcd has a destination, and returns the Secrets with their credentials.
func checkDestinations(r *result, e *fleet.Etcd, stores map[string]store) (secrets []client.ObjectKey) {
	for _, p := range e.Plans {
		s, found := stores[p.Class]
		if !found {
			r.failf("Plan %s/%s: BackupClass %q does not exist or has no entry for kind Etcd. Create it, or correct backupClassName.",
				e.Namespace, p.Name, p.Class)
		}
		if s.strategy == nil {
			continue
		}
		object := backupstrategy.Application(command.Application(e.Name), e.Namespace, nil)
		to, err := backupstrategy.Render(s.strategy.Spec.Template, object, s.parameters)
		if err != nil {
			r.failf("Plan %s/%s: %s. Correct strategy %s.", e.Namespace, p.Name, err, s.strategy.Name)
			continue
		}
		secrets = append(secrets, client.ObjectKey{Namespace: e.Namespace, Name: to.CredentialsSecretName})
	}
	return secrets
}

// checkCredentials gets each Secret by name. A list would transfer every Secret of the cluster.
func (c *checker) checkCredentials(ctx context.Context, r *result, secrets []client.ObjectKey) error {
	controller, _ := c.controller() // its own check reports the error
	copied := flagOf(controller, "credentials-source") != ""
	problems := make([]string, len(secrets))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for i, key := range secrets {
		group.Go(func() error {
			secret := &corev1.Secret{}
			switch err := c.Get(ctx, key, secret); {
			case apierrors.IsNotFound(err) && copied && key.Name == credentials.SecretName: // the first job copies it
			case apierrors.IsNotFound(err):
				problems[i] = fmt.Sprintf("Secret %s with the store's credentials is missing. Create it, as in examples/backup/credentials.yaml.", key)
			case err != nil:
				return err
			default:
				if name, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
					problems[i] = fmt.Sprintf("Secret %s: %s %s.", key, name, problem)
				}
			}
			return nil
		})
	}
	err := group.Wait()
	slices.Sort(problems)
	r.Failures = append(r.Failures, slices.DeleteFunc(problems, func(p string) bool { return p == "" })...)
	return err
}
