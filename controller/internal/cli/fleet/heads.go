package fleet

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// readHeads adds the head of each open change log to its etcd. The head is the time up to which the log is stored. It
// is read from a ConfigMap in the controller's namespace. Tenants may not read that ConfigMap, and then rely on the
// Plan's condition.
func (s Source) readHeads(ctx context.Context, etcds []*assessment.Etcd) error {
	// The key includes the controller's namespace, because any tenant can create a ConfigMap with the same name.
	etcdByConfigMap := map[client.ObjectKey]*assessment.Etcd{}
	for _, e := range etcds {
		if e.ChangeLog.Enabled() && len(e.ChangeLog.Windows) > 0 {
			key := client.ObjectKey{Namespace: e.ControllerNamespace, Name: changelogstate.Name(e.Namespace, e.Name)}
			etcdByConfigMap[key] = e
		}
	}

	keys := slices.Collect(maps.Keys(etcdByConfigMap))
	err := s.visitLogConfigMaps(ctx, keys, func(configMap *corev1.ConfigMap) {
		if e := etcdByConfigMap[client.ObjectKeyFromObject(configMap)]; e != nil {
			s.addHead(e, configMap)
		}
	})
	if apierrors.IsForbidden(err) {
		return nil
	}
	return client.IgnoreNotFound(err)
}

// visitLogConfigMaps visits the ConfigMaps with these keys. For several keys it lists the ConfigMaps of all change
// logs, so visit may get others too.
func (s Source) visitLogConfigMaps(ctx context.Context, keys []client.ObjectKey, visit func(*corev1.ConfigMap)) error {
	if len(keys) == 0 {
		return nil
	}
	if len(keys) > 1 {
		return command.Each(ctx, s.Reader, &corev1.ConfigMapList{}, visit, client.HasLabels{changelogstate.Label})
	}

	// The controller's namespace may be unknown, or invalid because it comes from a Backup's annotation.
	if !backupsv1alpha1.PossibleName(keys[0].Namespace) {
		return nil
	}
	configMap := &corev1.ConfigMap{}
	if err := s.Reader.Get(ctx, keys[0], configMap); err != nil {
		return err
	}
	visit(configMap)
	return nil
}

// addHead adds the head from the ConfigMap of an etcd's change log. It ignores a ConfigMap that cannot be decoded.
func (s Source) addHead(e *assessment.Etcd, configMap *corev1.ConfigMap) {
	state, err := changelogstate.Decode(configMap)
	if err != nil {
		return
	}
	if state.Logs.Open == nil || state.Assignment == nil {
		return
	}

	through := state.Logs.Open.Head.Through
	lagging := s.Now.Sub(through) > changelogstate.MaxLag(state.Assignment.FlushInterval.Duration)
	e.AddHead(through, lagging)
}
