package importer

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// Destinations renders the destinations of a BackupClass entry.
type Destinations struct {
	Strategy *strategyv1alpha1.Etcd
	Entry    backupsv1alpha1.BackupClassStrategy
}

// LoadDestinations reads a class and its strategy.
func LoadDestinations(ctx context.Context, reader client.Reader, class string) (Destinations, error) {
	c, s := &backupsv1alpha1.BackupClass{}, &strategyv1alpha1.Etcd{}
	if err := reader.Get(ctx, client.ObjectKey{Name: class}, c); err != nil {
		return Destinations{}, fmt.Errorf("BackupClass %q defines where the snapshots are stored: apply it first, with its strategy: %w", class,
			err)
	}
	entry, err := backupstrategy.Resolve(c, application(""))
	if err != nil {
		return Destinations{}, err
	}
	if !backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
		return Destinations{}, fmt.Errorf("BackupClass %q refers to strategy %q, which is not an Etcd strategy", class, entry.StrategyRef.Name)
	}
	if err := reader.Get(ctx, client.ObjectKey{Name: entry.StrategyRef.Name}, s); err != nil {
		return Destinations{}, fmt.Errorf("strategy %q of BackupClass %q: apply it first: %w", entry.StrategyRef.Name, class, err)
	}
	return Destinations{Strategy: s, Entry: entry}, nil
}

// For returns the destination of an application.
func (p Destinations) For(namespace, name string) (backupstrategy.Destination, error) {
	return backupstrategy.Render(p.Strategy.Spec.Template, backupstrategy.Application(application(name), namespace, nil), p.Entry.Parameters)
}

// Bucket returns the bucket that all namespaces share, or that of the given namespace.
func (p Destinations) Bucket(namespace string) (backupstrategy.Destination, error) {
	one, other, err := p.renderTwo(namespace)
	if err == nil && (one.Bucket != other.Bucket || one.Endpoint != other.Endpoint) {
		err = fmt.Errorf("strategy %q uses a separate bucket for each namespace: select one with -n or --tenant", p.Strategy.Name)
	}
	return one, err
}

// Prefix returns the key prefix that all namespaces share, or that of the given namespace.
func (p Destinations) Prefix(namespace string) (string, error) {
	one, other, err := p.renderTwo(namespace)
	n := 0
	for n < min(len(one.Prefix), len(other.Prefix)) && one.Prefix[n] == other.Prefix[n] {
		n++
	}
	return one.Prefix[:n], err
}

// renderTwo renders the destinations of two applications whose names have no letter in common.
func (p Destinations) renderTwo(namespace string) (one, other backupstrategy.Destination, err error) {
	first, second := namespace, namespace
	if namespace == "" {
		first, second = "a", "b"
	}
	if one, err = p.For(first, "a"); err == nil {
		other, err = p.For(second, "b")
	}
	return one, other, err
}
