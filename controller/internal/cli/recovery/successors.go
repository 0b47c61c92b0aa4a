package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// restoreControlPlanes runs the live restores of single control planes. One that fails does not hold up the others.
func (s *session) restoreControlPlanes(ctx context.Context, t *execution.Etcd) error {
	for _, cp := range t.ControlPlanes {
		if !cp.NeedsRestore || !t.Exists(cp) {
			continue
		}
		if err := s.restoreAlone(ctx, t, cp); err != nil {
			t.Outcome(cp).WhyLacksData = command.Explain(err)
		}
	}
	return ctx.Err()
}

func (s *session) restoreAlone(ctx context.Context, t *execution.Etcd, cp *planning.ControlPlane) error {
	live := kamaji.WholeControlPlane()
	remaining, err := s.Await(ctx, func(ctx context.Context) (string, error) {
		if err := s.client.Get(ctx, cp.Name, live); err != nil || planning.ReportedSchemaOf(live) != "" {
			return "", err
		}
		return "Kamaji has not reported its key prefix", nil
	})
	if remaining != "" {
		return fmt.Errorf("%s after %s", remaining, s.Timeout)
	}
	if err != nil {
		return err
	}
	expected := cp.UID
	if t.Outcome(cp).Created {
		expected = t.Outcome(cp).UID
	}
	if live.GetUID() != expected {
		return errors.New("another client has created it since the plan was made")
	}

	if err := s.moveData(ctx, t, cp, live); err != nil {
		return err
	}
	t.Outcome(cp).RestoredAlone = true
	if cp.Own == nil && planning.SchemaOf(live) != cp.Listed.DataStoreSchema {
		s.printer.Reportf(t, "the previous keys of %s remain below /%s/. Once it works, delete them with etcdctl",
			cp.Name, cp.Listed.DataStoreSchema)
	}
	return nil
}

// moveData gives one control plane its data. Each attempt is a numbered RestoreJob. It skips the attempts that have
// failed, and is done if one has succeeded. Otherwise it follows the running attempt, or creates the next.
func (s *session) moveData(
	ctx context.Context, t *execution.Etcd, cp *planning.ControlPlane, live *unstructured.Unstructured,
) error {
	prefix := t.MoveJobPrefix(t.RestoreJob, cp, live.GetUID())
	for attempt := 1; ; attempt++ {
		job := &backupsv1alpha1.RestoreJob{
			Namespace: t.Name.Namespace, Name: prefix + strconv.Itoa(attempt),
		}
		exists, err := s.GetIfExists(ctx, client.ObjectKeyFromObject(job), job)
		if err != nil {
			return err
		}
		if !exists {
			if err := s.createMoveJob(ctx, t, cp, live, job); err != nil {
				return err
			}
			return s.followJob(ctx, t, job)
		}

		progress := kinds.StateOf(job)
		if planning.DataRestored(progress) {
			return nil
		}
		if !progress.Ended {
			return s.followJob(ctx, t, job)
		}
	}
}

// createMoveJob fills in and creates a RestoreJob that already has its name. The job restores the control plane's own
// state, or else the same Backup and revision as the job that recovered the etcd.
func (s *session) createMoveJob(
	ctx context.Context, t *execution.Etcd, cp *planning.ControlPlane, live *unstructured.Unstructured,
	job *backupsv1alpha1.RestoreJob,
) error {
	jobOptions := restoreflags.Options{
		restoreflags.ControlPlane: cp.Name.String(),
		// The control plane must be included by name, because the base of a change log may not list its predecessor.
		restoreflags.IncludeControlPlanes: cp.Name.String(),
	}
	if planning.SchemaOf(live) != cp.Listed.DataStoreSchema {
		jobOptions[restoreflags.FromPrefix] = string(cp.Listed.DataStoreSchema)
	}

	inherited := []string{"restoreTimeoutSeconds", "allowUnknownEncryptionKeys"}
	recoveryOptions := restoreflags.Options{}
	if t.RestoreJob != nil {
		recoveryOptions = restoreflags.Of(t.RestoreJob)
	}
	if cp.Own == nil {
		job.Spec.BackupRef = t.RestoreJob.Spec.BackupRef
		inherited = append(inherited, restoreflags.RecoveryRevision)
	} else {
		job.Spec.BackupRef.Name = backupName(t, cp.Own.Snapshot)
		if position := cp.Own.Position; position.DiffersFromBase() {
			jobOptions[restoreflags.RecoveryRevision] = position.Recorded
		}
	}
	for _, name := range inherited {
		// The flags of this run take precedence over the options of the job that recovered the etcd.
		if value := cmp.Or(s.RestoreOptions[name], recoveryOptions[name]); value != nil {
			jobOptions[name] = value
		}
	}
	raw, err := jobOptions.Raw()
	if err != nil {
		return err
	}
	job.Spec.Options = raw
	if cp.Own != nil {
		if err := cp.Own.AnnotateLiveRestore(job, live.GetUID()); err != nil {
			return err
		}
	}

	if err := s.storePrivateKey(ctx); err != nil {
		return err
	}
	return s.client.Create(ctx, job)
}
