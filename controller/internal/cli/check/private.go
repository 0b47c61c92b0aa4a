package check

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// storeAnswerTime is how long a private store may take for its first answer.
const storeAnswerTime = 10 * time.Second

const contactStore = "If it is reachable only inside the cluster, forward a port to it and pass --endpoint"

// addStoreFlags adds the flags of import that say how a store is reached.
func addStoreFlags(cmd *cobra.Command, source *importer.Source) {
	all := flag.NewFlagSet(cmd.Name(), flag.ContinueOnError)
	source.Register(all)
	for name, usage := range map[string]string{
		"endpoint":  "S3 endpoint `URL` of the private store to use instead of the strategy's, such as a port-forward",
		"ca-bundle": "PEM `file` with the CA of the private store (default: $AWS_CA_BUNDLE)",
	} {
		shared := all.Lookup(name)
		shared.Usage = usage
		cmd.Flags().AddGoFlag(shared)
	}
}

// privateStore is the part of a bucket to which a private strategy writes.
type privateStore struct {
	*importer.PrivateStore
	class importer.Destinations
	// root is the folder that has the objects of all checked etcds.
	root backupstrategy.Destination
	// backups are the objects that Backups claim in the bucket, by the Backups' namespace.
	backups map[string][]backupstrategy.S3Object
}

// checkPrivateStores checks the Secret of each private store, and contacts the store. It finds Backups that the Secret
// does not decrypt, tenants' keys that open the store, and folders that belong to nothing.
func (c *checker) checkPrivateStores(ctx context.Context, r *result) error {
	var roots []backupstrategy.Destination
	for _, name := range slices.Sorted(maps.Keys(c.entries)) {
		class, isValid := c.entries[name].destinations()
		if !isValid || !class.Private() {
			continue
		}
		root, err := class.Bucket(c.namespace)
		if err == nil {
			root.Prefix, err = class.Prefix(c.namespace)
		}
		if err != nil {
			r.warnf("The private store of BackupClass %s is not checked: %s.", name, err)
			continue
		}
		if slices.Contains(roots, root) {
			continue
		}
		roots = append(roots, root)
		if err := c.checkPrivateStore(ctx, r, &privateStore{class: class, root: root}); err != nil {
			return err
		}
	}
	if len(roots) == 0 && len(r.Warnings) == 0 {
		return errUnused
	}
	r.Summary = "the Secret decrypts the Backups, and no tenant's key opens the store"
	return nil
}

func (c *checker) checkPrivateStore(ctx context.Context, r *result, s *privateStore) error {
	controller, err := c.requireController()
	if err != nil {
		return err
	}
	c.stores.ControllerNamespace = controller.Namespace
	s.PrivateStore, err = c.stores.OpenPrivate(ctx, c, s.root, c.stores.ClassEndpoint())
	if apierrors.IsForbidden(err) {
		return err
	}
	if err != nil {
		r.failf("Strategy %s protects nothing: %s.", s.class.Strategy.Name, err)
		return nil
	}
	if s.backups, err = c.claimedIn(ctx, s.root.Bucket); err != nil {
		return err
	}
	keys, err := c.tenantKeys(ctx, s)
	if err != nil {
		return err
	}

	err = tryListing(ctx, s, s.root.Prefix)
	notContacted := errors.Is(err, store.ErrUnavailable) || errors.Is(err, store.ErrTrust)
	s.checkTenantKeys(ctx, r, keys, !notContacted)
	if notContacted {
		r.warnf("The identity, the tenants' keys and the folders of %s are not checked: %s. %s.", s.root, err, contactStore)
		return nil
	}
	var folders map[string]*folder
	if err == nil {
		folders, err = s.listFolders(ctx)
	}
	if err != nil {
		r.failf("The private store of strategy %s cannot be listed: %s.", s.class.Strategy.Name, err)
		return nil
	}
	s.checkIdentities(ctx, r, folders)
	return c.warnOfUnownedFolders(ctx, r, s, folders)
}

// tryListing returns nil if a store lists a prefix in time.
func tryListing(ctx context.Context, bucket store.Lister, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, storeAnswerTime)
	defer cancel()
	for _, err := range bucket.List(ctx, prefix) {
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("%w: it did not answer within %s", store.ErrUnavailable, storeAnswerTime)
		}
		return err
	}
	return nil
}

// claimedIn returns the objects that Backups claim in a bucket. Endpoints are not compared, because a store can move.
func (c *checker) claimedIn(ctx context.Context, bucket string) (map[string][]backupstrategy.S3Object, error) {
	claimed := map[string][]backupstrategy.S3Object{}
	err := command.Each(ctx, c, &backupsv1alpha1.BackupList{}, func(backup *backupsv1alpha1.Backup) {
		if object, err := backupstrategy.ClaimedObject(backup); err == nil && object.Bucket == bucket {
			claimed[backup.Namespace] = append(claimed[backup.Namespace], object)
		}
	}, client.InNamespace(c.namespace))
	return claimed, err
}

// checkIdentities reads the headers of each folder's oldest and newest Backup. A wrong identity fails the newest, and a
// previous identity that was removed too early fails the oldest.
func (s *privateStore) checkIdentities(ctx context.Context, r *result, folders map[string]*folder) {
	byFolder := map[string][]store.Listed{}
	for _, object := range slices.Concat(slices.Collect(maps.Values(s.backups))...) {
		prefix := object.Folder().Prefix
		if found := folders[prefix]; found != nil && object.Encrypted() {
			if listed, exists := found.snapshots[object.Key]; exists {
				byFolder[prefix] = append(byFolder[prefix], listed)
			}
		}
	}
	var keys []string
	byAge := func(a, b store.Listed) int { return cmp.Or(a.Modified.Compare(b.Modified), cmp.Compare(a.Key, b.Key)) }
	for _, listed := range byFolder {
		keys = append(keys, slices.MinFunc(listed, byAge).Key, slices.MaxFunc(listed, byAge).Key)
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)

	errs := make([]error, len(keys))
	workqueue.ParallelizeUntil(ctx, parallelRequests, len(keys), func(i int) { errs[i] = s.CheckIdentity(ctx, keys[i]) })
	var wrong []error
	for _, err := range errs {
		switch {
		case errors.Is(err, private.ErrWrongIdentity):
			wrong = append(wrong, err)
		case err != nil && !errors.Is(err, store.ErrNotFound): // Retention may have deleted it since the listing.
			r.warnf("The identity could not be tried: %s. Run the check again.", err)
		}
	}
	if len(wrong) > 0 {
		r.failf("Secret %s does not decrypt %d of %s tried. The first is %s.",
			s.root.CredentialsSecretName, len(wrong), text.Count(len(keys), "snapshot"), wrong[0])
	}
}

// destinations returns the entry's destinations, or false if its strategy is missing or invalid.
func (e classEntry) destinations() (importer.Destinations, bool) {
	entry := backupsv1alpha1.BackupClassStrategy{Parameters: e.parameters}
	return importer.Destinations{Strategy: e.strategy, Entry: entry}, e.strategy != nil
}

// usesOnlyPrivateStores reports whether no Plan makes the operator's Pods reach a store.
func (c *checker) usesOnlyPrivateStores(etcds []*fleet.Etcd) bool {
	isPrivate := func(e classEntry) bool { return e.strategy != nil && backupstrategy.IsPrivate(e.strategy) }
	for _, e := range etcds {
		for _, plan := range e.Plans {
			if !isPrivate(c.entries[plan.Class]) {
				return false
			}
		}
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(c.entries)), isPrivate)
}
