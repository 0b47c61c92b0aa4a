package importer

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// Destinations renders the destinations of a BackupClass entry: the bucket and the folder of each etcd.
type Destinations struct {
	Strategy *strategyv1alpha1.Etcd
	Entry    backupsv1alpha1.BackupClassStrategy
}

// LoadDestinations reads a BackupClass and its strategy for etcds.
func LoadDestinations(ctx context.Context, reader client.Reader, className string) (Destinations, error) {
	class := &backupsv1alpha1.BackupClass{}
	if err := reader.Get(ctx, client.ObjectKey{Name: className}, class); err != nil {
		return Destinations{}, fmt.Errorf("BackupClass %q defines where the snapshots are stored: "+
			"apply it first, with its strategy: %w", className, err)
	}

	// A class has an entry for each kind of application, so the name does not matter.
	anyEtcd := etcdApplication("")
	entry, err := backupstrategy.Resolve(class, anyEtcd)
	if err != nil {
		return Destinations{}, err
	}
	strategyName := entry.StrategyRef.Name
	if !backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
		return Destinations{}, fmt.Errorf("BackupClass %q refers to strategy %q, which is not an Etcd strategy",
			className, strategyName)
	}

	strategy := &strategyv1alpha1.Etcd{}
	if err := reader.Get(ctx, client.ObjectKey{Name: strategyName}, strategy); err != nil {
		return Destinations{}, fmt.Errorf("strategy %q of BackupClass %q: apply it first: %w",
			strategyName, className, err)
	}
	return Destinations{Strategy: strategy, Entry: entry}, nil
}

// Private reports whether the destinations are in a private store.
func (d Destinations) Private() bool {
	return backupstrategy.IsPrivate(d.Strategy)
}

// For returns the destination of an application. In a private store, that is the parent of its encrypted folders.
func (d Destinations) For(namespace, name string) (backupstrategy.Destination, error) {
	// This is the value .Application in the strategy's template. It has no chart values.
	application := backupstrategy.Application(etcdApplication(name), namespace, nil)
	const anyNamespaceUID = ""
	return backupstrategy.RenderIn(d.Strategy, application, d.Entry.Parameters, anyNamespaceUID)
}

// Bucket returns a destination in the bucket that all etcds of the given namespace share. If the namespace is empty, all
// namespaces must share one bucket.
func (d Destinations) Bucket(namespace string) (backupstrategy.Destination, error) {
	// This comes first, because selecting a namespace does not help if the bucket depends on the etcd's name.
	first, second, err := d.renderSamples(cmp.Or(namespace, "a"))
	if err != nil {
		return first, err
	}
	if !sameBucket(first, second) {
		return first, fmt.Errorf("strategy %q derives the bucket from the etcd's name, which is not known yet: "+
			"set --class to a BackupClass whose strategy names the bucket literally",
			d.Strategy.Name)
	}

	first, second, err = d.renderSamples(namespace)
	if err != nil {
		return first, err
	}
	if !sameBucket(first, second) {
		return first, fmt.Errorf("strategy %q uses a separate bucket for each namespace: "+
			"select one with -n or --tenant", d.Strategy.Name)
	}
	return first, nil
}

func sameBucket(a, b backupstrategy.Destination) bool {
	return a.Bucket == b.Bucket && a.Endpoint == b.Endpoint
}

// Prefix returns the key prefix that all etcds of the given namespace share. An empty namespace means all namespaces.
func (d Destinations) Prefix(namespace string) (string, error) {
	first, second, err := d.renderSamples(namespace)
	return commonPrefix(first.Prefix, second.Prefix), err
}

func commonPrefix(a, b string) string {
	shorter := min(len(a), len(b))
	for i := range shorter {
		if a[i] != b[i] {
			return a[:i]
		}
	}
	return a[:shorter]
}

// renderSamples renders the destinations of two made-up applications whose names have no letter in common. Whatever the
// two destinations share does not depend on the name. If the namespace is empty, the namespaces are made up too.
func (d Destinations) renderSamples(namespace string) (first, second backupstrategy.Destination, err error) {
	first, err = d.For(cmp.Or(namespace, "a"), "a")
	if err != nil {
		return first, second, err
	}
	second, err = d.For(cmp.Or(namespace, "b"), "b")
	return first, second, err
}

// etcdApplication returns a reference to the Etcd application with this name.
func etcdApplication(name string) corev1.TypedLocalObjectReference {
	group := backupsv1alpha1.DefaultApplicationGroup
	return corev1.TypedLocalObjectReference{APIGroup: &group, Kind: backupsv1alpha1.EtcdApplicationKind, Name: name}
}
