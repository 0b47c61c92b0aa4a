package importer

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// Places are where a class lets etcds be stored.
type Places struct {
	Strategy *strategyv1alpha1.Etcd
	Row      backupsv1alpha1.BackupClassStrategy
}

// PlacesOf reads a class and its strategy. Their errors say what to apply first.
func PlacesOf(ctx context.Context, reader client.Reader, class string) (Places, error) {
	c, s := &backupsv1alpha1.BackupClass{}, &strategyv1alpha1.Etcd{}
	if err := reader.Get(ctx, client.ObjectKey{Name: class}, c); err != nil {
		return Places{}, fmt.Errorf("BackupClass %q tells where the objects lie: apply it first, with its strategy: %w", class, err)
	}
	row, err := backupstrategy.Resolve(c, application(""))
	if err != nil {
		return Places{}, err
	}
	if !backupstrategy.IsEtcdStrategy(row.StrategyRef) {
		return Places{}, fmt.Errorf("BackupClass %q leads to strategy %q, which backs up no etcd", class, row.StrategyRef.Name)
	}
	if err := reader.Get(ctx, client.ObjectKey{Name: row.StrategyRef.Name}, s); err != nil {
		return Places{}, fmt.Errorf("strategy %q of BackupClass %q: apply it first: %w", row.StrategyRef.Name, class, err)
	}
	return Places{Strategy: s, Row: row}, nil
}

// Of is where the snapshots of an application go.
func (p Places) Of(namespace, name string) (backupstrategy.Destination, error) {
	return backupstrategy.Render(p.Strategy.Spec.Template, backupstrategy.Application(application(name), namespace, nil), p.Row.Parameters)
}

// Bucket is the one that all namespaces have in common, or that of the one namespace.
func (p Places) Bucket(namespace string) (backupstrategy.Destination, error) {
	one, other, err := p.two(namespace)
	if err == nil && (one.Bucket != other.Bucket || one.Endpoint != other.Endpoint) {
		err = fmt.Errorf("strategy %q gives each namespace a bucket of its own: name one with --tenant", p.Strategy.Name)
	}
	return one, err
}

// Prefix is what the keys of all namespaces begin with, or those of the one namespace.
func (p Places) Prefix(namespace string) (string, error) {
	one, other, err := p.two(namespace)
	n := 0
	for n < min(len(one.Prefix), len(other.Prefix)) && one.Prefix[n] == other.Prefix[n] {
		n++
	}
	return one.Prefix[:n], err
}

// two renders for names that have no letter in common.
func (p Places) two(namespace string) (one, other backupstrategy.Destination, err error) {
	first, second := namespace, namespace
	if namespace == "" {
		first, second = "a", "b"
	}
	if one, err = p.Of(first, "a"); err == nil {
		other, err = p.Of(second, "b")
	}
	return one, other, err
}
