package restores

import (
	"context"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// backup is what only its Backup says about a job. It is empty if that is gone.
type backup struct {
	application corev1.TypedLocalObjectReference
	// controlPlanes is nil unless the Backup lists them, and --control-plane is set.
	controlPlanes backupstrategy.ControlPlanes
}

type backupIndex map[client.ObjectKey]backup

func readBackups(ctx context.Context, c client.Reader, namespace string, o flags) (backupIndex, error) {
	index := backupIndex{}
	err := command.Each(ctx, c, kinds.Backup.NewList(), func(b *backupsv1alpha1.Backup) {
		entry := backup{application: b.Spec.ApplicationRef}
		if o.controlPlane != "" {
			entry.controlPlanes = backupstrategy.ControlPlanesIn(b)
		}
		index[client.ObjectKeyFromObject(b)] = entry
	}, client.InNamespace(namespace))
	return index, err
}

func (index backupIndex) hasAnyOf(target command.Target) bool {
	for _, b := range index {
		if restored := command.TargetOf(b.application); restored != (command.Target{}) && target.Matches(b.application) {
			return true
		}
	}
	return false
}

// restores reports whether a job of this Backup may cover a control plane. namespace is that of the job.
func (b backup) restores(controlPlane, namespace string, options checkpoint.Options) bool {
	if application := command.TargetOf(b.application).Kubernetes; application != "" {
		return sameControlPlane(controlPlane, namespace+"/"+cozystack.KubernetesReleasePrefix+application)
	}
	if options.ControlPlane != "" && !sameControlPlane(controlPlane, options.ControlPlane) {
		return false
	}
	if strings.Contains(options.ControlPlane, "/") {
		return true
	}

	// The job has a bare name, a prefix, or no scope. The Backup says whose data those are.
	anyPrefix := options.Prefix == "" || options.AllControlPlanes()
	if b.controlPlanes == nil {
		return anyPrefix
	}
	return slices.ContainsFunc(b.controlPlanes, func(listed backupstrategy.ManifestControlPlane) bool {
		covered := anyPrefix || options.Prefix == listed.Prefix()
		return covered && sameControlPlane(controlPlane, listed.QualifiedName())
	})
}

// sameControlPlane compares two names, each of which is NAME or NAMESPACE/NAME.
func sameControlPlane(a, b string) bool { return a == b || path.Base(a) == b || a == path.Base(b) }
