package misspelling

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestMisspelledAnnotationGetsAnEvent(t *testing.T) {
	e := controlPlane.Env(t)
	namespace := controlPlane.Namespace(t)
	mgr, err := ctrl.NewManager(e.Config, ctrl.Options{
		Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	require.NoError(t, err)
	recorder := events.NewFakeRecorder(100)
	r := &Reconciler{Client: mgr.GetClient(), Events: recorder, Now: time.Now}
	require.NoError(t, r.SetupWithManager(mgr, deps.Unguarded))
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- mgr.Start(ctx) }()
	defer func() { stop(); require.NoError(t, <-ended) }()
	expect := func(want string) {
		t.Helper()
		timeout := time.After(time.Minute)
		for {
			select {
			case event := <-recorder.Events:
				if strings.Contains(event, want) {
					return
				}
			case <-timeout:
				t.Fatalf("no event with %s", want)
			}
		}
	}

	application := corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	plan := &backupsv1alpha1.Plan{Namespace: namespace, Name: "nightly"}
	plan.Spec.ApplicationRef = application
	plan.Spec.BackupClassName = "daily"
	plan.Spec.Schedule.Cron = "0 2 * * *"
	plan.Annotations = map[string]string{"cozy-etcd.io/schedule.windows": "1h"}
	require.NoError(t, e.Client.Create(ctx, plan))
	expect(`write "cozy-etcd.io/schedule.window"`)

	backup := builder.Backup(namespace, "b").Build()
	require.NoError(t, e.Client.Create(ctx, backup))
	backup.Annotations = map[string]string{"cozy-etcd.io/Remove": "false"}
	require.NoError(t, e.Client.Update(ctx, backup))
	expect(`write "cozy-etcd.io/remove"`)
}
