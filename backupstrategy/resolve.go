package backupstrategy

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Resolve returns the first entry of the class whose application matches ref. An empty group means apps.cozystack.io.
// If none matches, the error is terminal (NoMatchingStrategy): jobs do not wait for an entry to be added.
func Resolve(
	class *backupsv1alpha1.BackupClass,
	ref corev1.TypedLocalObjectReference,
) (backupsv1alpha1.BackupClassStrategy, error) {
	if entries := entriesFor(class, ref); len(entries) > 0 {
		return entries[0], nil
	}
	return backupsv1alpha1.BackupClassStrategy{}, fault.Terminalf(backupsv1alpha1.ReasonNoMatchingStrategy,
		"BackupClass %q has no entry for kind %q of group %q: add one, or use another class",
		class.Name, ref.Kind, groupOrDefault(ref.APIGroup))
}

// entriesFor returns the entries of a class that match an application. A Kubernetes application is backed up through a
// backup of its etcd. So if an etcd has no entry of its own, it gets the entry for Kubernetes applications, provided
// that this entry uses an Etcd strategy.
func entriesFor(
	class *backupsv1alpha1.BackupClass,
	ref corev1.TypedLocalObjectReference,
) []backupsv1alpha1.BackupClassStrategy {
	var entries []backupsv1alpha1.BackupClassStrategy
	for _, entry := range class.Spec.Strategies {
		if Selects(entry.Application, ref) {
			entries = append(entries, entry)
		}
	}
	if len(entries) == 0 && IsEtcdApplication(ref) {
		if entry, routed := RoutesKubernetes(class); routed {
			return append(entries, entry)
		}
	}
	return entries
}

// Selects reports whether the selector matches the application.
func Selects(selector backupsv1alpha1.ApplicationSelector, ref corev1.TypedLocalObjectReference) bool {
	return selector.Kind == ref.Kind && groupOrDefault(selector.APIGroup) == groupOrDefault(ref.APIGroup)
}

// IsEtcdApplication reports whether ref is of the kind that this strategy backs up: Etcd in apps.cozystack.io.
func IsEtcdApplication(ref corev1.TypedLocalObjectReference) bool {
	return Selects(backupsv1alpha1.ApplicationSelector{Kind: backupsv1alpha1.EtcdApplicationKind}, ref)
}

// Misnamed reports whether ref seems to mean an etcd but has the wrong kind or group, such as EtcdCluster, etcd, or
// Etcd in another group.
func Misnamed(ref corev1.TypedLocalObjectReference) bool {
	switch strings.ToLower(ref.Kind) {
	case "etcd", "etcds", "etcdcluster", "etcdclusters":
		return !IsEtcdApplication(ref)
	}
	return false
}

// InStrategyGroup reports whether a strategy reference is in the API group of Cozystack's strategies.
func InStrategyGroup(ref corev1.TypedLocalObjectReference) bool {
	return ref.APIGroup != nil && *ref.APIGroup == strategyv1alpha1.Group
}

// IsEtcdStrategy reports whether a strategy reference is of the kind that this package implements.
func IsEtcdStrategy(ref corev1.TypedLocalObjectReference) bool {
	return InStrategyGroup(ref) && ref.Kind == strategyv1alpha1.EtcdKind
}

// StrategyRef returns a reference to the Etcd strategy with this name.
func StrategyRef(name string) corev1.TypedLocalObjectReference {
	group := strategyv1alpha1.Group
	return corev1.TypedLocalObjectReference{APIGroup: &group, Kind: strategyv1alpha1.EtcdKind, Name: name}
}

func usesStrategy(entry backupsv1alpha1.BackupClassStrategy, strategy *strategyv1alpha1.Etcd) bool {
	return IsEtcdStrategy(entry.StrategyRef) && entry.StrategyRef.Name == strategy.Name
}

func groupOrDefault(group *string) string {
	if group == nil || *group == "" {
		return backupsv1alpha1.DefaultApplicationGroup
	}
	return *group
}
