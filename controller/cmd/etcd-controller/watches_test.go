package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

// If nothing changes, a recovered watch has no newer resource version for some time.
func TestSingleWatchFailureIsTolerated(t *testing.T) {
	w := &watchHealth{gracePeriod: 10 * time.Millisecond}
	quiet := toolscache.NewReflector(&toolscache.ListWatch{}, &backupsv1alpha1.Plan{}, toolscache.NewStore(toolscache.MetaNamespaceKeyFunc), 0)
	require.False(t, w.anyFailing())
	w.failed(t.Context(), quiet, errors.New("connection reset by peer"))
	require.True(t, w.anyFailing(), "backups stop using the cache at once")
	time.Sleep(2 * w.gracePeriod)
	require.NoError(t, w.check(nil))
	w.failed(t.Context(), quiet, errors.New("connection reset by peer"))
	require.ErrorContains(t, w.check(nil), "connection reset by peer")
}

// A controller that cannot list one kind starts no work at all.
func TestMissingPermissionFailsReadiness(t *testing.T) {
	controlPlane := &shared.ControlPlane{Name: "watches"}
	t.Cleanup(controlPlane.Stop)
	e := controlPlane.Env(t)
	config := rest.CopyConfig(e.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: "nobody"}
	w := &watchHealth{gracePeriod: time.Second}
	first := make(chan error, 1)
	plans, err := cache.New(config, cache.Options{
		Scheme: api.NewScheme(), Mapper: e.Client.RESTMapper(), DefaultWatchErrorHandler: func(ctx context.Context, r *toolscache.Reflector,
			err error) {
			w.failed(ctx, r, err)
			select {
			case first <- w.check(nil):
			default: // it is not the first one
			}
		},
	})
	require.NoError(t, err)
	go func() { _ = plans.Start(t.Context()) }()
	_, err = plans.GetInformer(t.Context(), &backupsv1alpha1.Plan{}, cache.BlockUntilSynced(false))
	require.NoError(t, err)
	require.NoError(t, <-first, "a single failure is tolerated")
	require.Eventually(t, func() bool { return w.check(nil) != nil }, time.Minute, 50*time.Millisecond)
	require.ErrorContains(t, w.check(nil), `cannot list resource "plans"`)

	name := metav1.ObjectMeta{Name: "readers-of-plans"}
	require.NoError(t, e.Client.Create(t.Context(), &rbacv1.ClusterRole{ObjectMeta: name, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{backupsv1alpha1.GroupVersion.Group}, Resources: []string{"plans"}, Verbs: []string{"list", "watch"}},
	}}))
	require.NoError(t, e.Client.Create(t.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: name, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: name.Name},
		Subjects: []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: "nobody"}},
	}))
	require.Eventually(t, func() bool { return w.check(nil) == nil }, 70*time.Second, 100*time.Millisecond, "the next attempt succeeds")
}
