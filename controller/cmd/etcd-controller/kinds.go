package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

const (
	// cacheSyncTimeout is effectively unlimited. A platform may install its CRDs in any order, and exiting would only
	// add a growing restart backoff to the wait.
	cacheSyncTimeout = 10 * 365 * 24 * time.Hour
	// kindsRecheck is how often a missing kind is looked up once its API group has appeared. The kind may be served a
	// moment later, or never.
	kindsRecheck = 30 * time.Second
)

// requiredKinds are watched from the start; the controllers wait until they are served.
func requiredKinds() []schema.GroupVersionKind {
	kinds := []schema.GroupVersionKind{strategyv1alpha1.GroupVersion.WithKind(strategyv1alpha1.EtcdKind)}
	for _, kind := range []string{"BackupClass", "BackupJob", "Backup", "RestoreJob", "Plan"} {
		kinds = append(kinds, backupsv1alpha1.GroupVersion.WithKind(kind))
	}
	for _, kind := range []string{"EtcdCluster", "EtcdMember", "EtcdSnapshot"} {
		kinds = append(kinds, etcdv1alpha2.GroupVersion.WithKind(kind))
	}
	return kinds
}

var (
	opsKind        = opsv1alpha1.GroupVersion.WithKind("EtcdOpsRequest")
	gitopsKind     = gitopsv1alpha1.GroupVersion.WithKind("Etcd")
	autoscalerKind = autoscalingv1alpha1.GroupVersion.WithKind("EtcdAutoscaler")
	mirrorKind     = mirrorv1alpha1.GroupVersion.WithKind(mirrorv1alpha1.Kind)
	protectionKind = protectionv1alpha1.GroupVersion.WithKind("EtcdProtection")
	kamajiKind     = kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane")

	kubernetesProtectionKind = protectionv1alpha1.GroupVersion.WithKind("KubernetesProtection")
)

// optionalKinds are used only if they are served when the process starts.
var optionalKinds = []schema.GroupVersionKind{
	fluxv2.GroupVersion.WithKind("HelmRelease"), location.ApplicationKind,
	opsKind, gitopsKind, autoscalerKind, mirrorKind, protectionKind, kubernetesProtectionKind, kamajiKind,
}

// missingKinds returns the kinds that the API server does not serve.
func missingKinds(mapper meta.RESTMapper, kinds []schema.GroupVersionKind) []schema.GroupVersionKind {
	isServed := func(kind schema.GroupVersionKind) bool { return !apis.Missing(mapper, kind) }
	return slices.DeleteFunc(slices.Clone(kinds), isServed)
}

// kindsServed is the readiness check for required kinds. It calls the API server only while one is missing.
func kindsServed(mapper meta.RESTMapper) func(*http.Request) error {
	return func(*http.Request) error {
		missing := missingKinds(mapper, requiredKinds())
		if len(missing) == 0 {
			return nil
		}
		names := make([]string, 0, len(missing))
		for _, kind := range missing {
			names = append(names, fmt.Sprintf("%s of %s", kind.Kind, kind.GroupVersion()))
		}
		return fmt.Errorf("the API server does not serve %s: install their CustomResourceDefinitions; "+
			"the controllers then start automatically", strings.Join(names, ", "))
	}
}

// +kubebuilder:rbac:groups=apiregistration.k8s.io,resources=apiservices,verbs=list;watch

// kindWatcher exits the process when a missing optional kind is installed, so that the restarted process watches it.
type kindWatcher struct {
	mapper  meta.RESTMapper
	waiting []schema.GroupVersionKind
	apis    cache.Informers
	every   time.Duration
}

// NeedLeaderElection implements manager.LeaderElectionRunnable: a replica that takes over must know the kinds, too.
func (*kindWatcher) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable. It starts polling only after one of the awaited groups has appeared.
func (w *kindWatcher) Start(ctx context.Context) error {
	if len(w.waiting) == 0 {
		return nil
	}
	ctrl.LoggerFrom(ctx).Info("some kinds are missing: the controller runs without them, and restarts when one "+
		"is installed", "kinds", w.waiting)

	announced, err := w.watchGroups(ctx)
	if ctx.Err() != nil {
		return nil //nolint:nilerr // stopped before the watch had started
	}
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case <-announced:
	}

	err = wait.PollUntilContextCancel(ctx, w.every, pollAtOnce, func(context.Context) (bool, error) {
		for _, kind := range w.waiting {
			// A discovery error does not mean that the kind was installed.
			if _, err := w.mapper.RESTMapping(kind.GroupKind(), kind.Version); err == nil {
				return true, fmt.Errorf("%s has been installed: the controller restarts to watch it", kind)
			}
		}
		return false, nil
	})
	if wait.Interrupted(err) {
		return nil
	}
	return err
}

// watchGroups signals at least once when an APIService for an awaited group and version exists. The API server has an
// APIService for everything that it serves, including CustomResourceDefinitions.
func (w *kindWatcher) watchGroups(ctx context.Context) (<-chan struct{}, error) {
	names := map[string]bool{}
	for _, kind := range w.waiting {
		names[kind.Version+"."+kind.Group] = true
	}
	services := apis.Metadata(schema.GroupVersionKind{
		Group:   "apiregistration.k8s.io",
		Version: "v1",
		Kind:    "APIService",
	})
	informer, err := w.apis.GetInformer(ctx, services)
	if err != nil {
		return nil, fmt.Errorf("watch APIServices: %w", err)
	}

	announced := make(chan struct{}, 1)
	_, err = informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{AddFunc: func(o any) {
		if service, ok := o.(*metav1.PartialObjectMetadata); ok && names[service.Name] {
			select {
			case announced <- struct{}{}:
			default: // A signal is pending already.
			}
		}
	}})
	return announced, err
}
