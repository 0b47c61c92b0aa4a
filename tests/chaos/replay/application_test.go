package replay

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// ofApplication backs up a Kubernetes application, damages it and restores it.
var ofApplication = scenario{
	name:      "application",
	adminRole: true,
	prepare:   func(_ context.Context, s *session) { stage.ControlPlane(s.t, s.tenant, "kubernetes-kube", "registry") },
	create: func(ctx context.Context, s *session) error {
		job := &backupsv1alpha1.BackupJob{Namespace: s.tenant.Namespace, Name: "k"}
		job.Spec.ApplicationRef.Kind = "Kubernetes"
		job.Spec.ApplicationRef.Name = "kube"
		job.Spec.BackupClassName = "clusters"
		return s.tenant.Client.Create(ctx, job)
	},
	await: func(ctx context.Context, s *session) error {
		if _, err := s.tenant.AwaitBackup(ctx, "k", time.Minute); err != nil {
			return err
		}
		etcd, err := s.tenant.DataStoreClient(ctx)
		if err == nil {
			err = errors.Join(harness.Write(ctx, etcd, "/registry", "worse", 5), etcd.Close())
		}
		if err == nil {
			job := &backupsv1alpha1.RestoreJob{Namespace: s.tenant.Namespace, Name: "r"}
			job.Spec.BackupRef.Name = "k"
			job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"pauseControlPlane":false}`)}
			err = s.tenant.Client.Create(ctx, job)
		}
		if err != nil {
			return err
		}
		return restore.await(ctx, s)
	},
}

// Each job has one delegate, and the application gets one reference for its backup and one for the safety snapshot. Cozystack's
// built-in driver runs throughout, and would fail both jobs.
func TestKubernetesApplicationDisturbedAtEachWrite(t *testing.T) {
	p := acquire(t)
	stage.KubernetesClass(t, p.Client, "etcd-s3", "clusters")
	rival, err := p.StartRival(t.Context())
	require.NoError(t, err)
	defer rival.Stop()
	d := ofApplication
	d.builtinDriver = rival
	end := p.replay(t, d, 1)
	require.Equal(t, "bad-00000", end.keys["/registry/00000"])
	require.Subset(t, end.writes, []string{"PATCH backupjobs/k/status", "PATCH restorejobs/r/status"})
}

// newPrefix gives a control plane the keys that no other one has.
var newPrefix = scenario{
	name: "new-prefix",
	prepare: func(ctx context.Context, s *session) {
		require.NoError(s.t, harness.WriteAdminRole(ctx, stage.Login(s.t, s.tenant), "/registry"))
		stage.Backup(s.t, s.tenant, "old")
		stage.ControlPlane(s.t, s.tenant, "kube", "successor")
	},
	create: func(ctx context.Context, s *session) error {
		_, err := s.tenant.Restore(ctx, "r", "old", map[string]any{
			"controlPlane": "kube", "fromPrefix": "registry", "includeControlPlanes": "kube", "safetySnapshot": false,
		})
		return err
	},
	await: restore.await,
}

// A controller that takes over reads and writes below the same prefixes.
func TestNewPrefixDisturbedAtEachWrite(t *testing.T) {
	skipSlow(t)
	end := acquire(t).replay(t, newPrefix, 1)
	require.Subset(t, end.keys, harness.Keys{"/successor/00000": "bad-00000", "/registry/00000": "bad-00000"})
}
