package backupstrategy

import (
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// IsKubernetesApplication reports whether ref is a tenant's cluster: Kubernetes in apps.cozystack.io.
func IsKubernetesApplication(ref corev1.TypedLocalObjectReference) bool {
	return Selects(backupsv1alpha1.ApplicationSelector{Kind: backupsv1alpha1.KubernetesApplicationKind}, ref)
}

// RoutesKubernetes reports whether a class backs up Kubernetes applications with an Etcd strategy, and returns that
// entry.
func RoutesKubernetes(class *backupsv1alpha1.BackupClass) (backupsv1alpha1.BackupClassStrategy, bool) {
	entry, err := Resolve(class, corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.KubernetesApplicationKind})
	if err != nil {
		return entry, false
	}
	return entry, IsEtcdStrategy(entry.StrategyRef)
}

// kubernetesStrategyKind is the kind of Cozystack's own strategy for Kubernetes applications.
const kubernetesStrategyKind = "Kubernetes"

// IsOfKubernetesStrategy reports whether Cozystack's own strategy for Kubernetes applications has taken a Backup. This
// project only shows such a Backup, and never verifies, expires or restores it.
func IsOfKubernetesStrategy(b *backupsv1alpha1.Backup) bool {
	strategy := b.Spec.StrategyRef
	return InStrategyGroup(strategy) && strategy.Kind == kubernetesStrategyKind &&
		IsKubernetesApplication(b.Spec.ApplicationRef)
}

const (
	defaultDescendantsInterval = time.Hour
	minDescendantsInterval     = time.Minute
	maxDescendantsInterval     = 12 * time.Hour
)

// Descendants says whether the descendants of an etcd's tenant may back up and restore their own control planes.
// Descendants are the child tenants that have no etcd of their own, and so inherit this one.
type Descendants struct {
	Enabled bool
	// Interval limits the snapshots that descendants cause. All of their BackupJobs together cause at most one per
	// interval.
	Interval time.Duration
}

// ParseDescendants reads the settings from the parameters of a BackupClass entry and the annotations of a Plan, which
// take precedence.
func ParseDescendants(parameters, annotations map[string]string) (Descendants, error) {
	d := Descendants{Interval: defaultDescendantsInterval}
	err := parseSettings("descendants.", parameters, annotations, settingParsers{
		"enabled": boolSetting(&d.Enabled),
		"interval": func(text string) error {
			// Text that is not a duration gives 0, which is out of range too.
			d.Interval, _ = spelling.Duration(text)
			if d.Interval < minDescendantsInterval || d.Interval > maxDescendantsInterval {
				return errors.New("write a duration between 1m and 12h, such as 30m")
			}
			return nil
		},
	})
	if err != nil {
		return Descendants{}, err
	}
	return d, nil
}
