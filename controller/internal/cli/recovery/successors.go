package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// observeSuccessor plans for a successor: a control plane that was created again, and to which Kamaji has given
// another schema. Names are reused, so a successor gets its predecessor's data only if the user names it.
func (p *planner) observeSuccessor(t *tenant, cp *controlPlane, live *unstructured.Unstructured) {
	if t.dataWasMoved(cp, live.GetCreationTimestamp()) {
		cp.restoredAlone = true
		return
	}

	reportedSchema := reportedSchemaOf(live)
	included := p.includesControlPlane(cp)
	switch {
	case reportedSchema == "" && included:
		cp.whyLacksData = "Kamaji has not reported its key prefix yet"
	case reportedSchema == "":
		t.Warnf("Kamaji has not reported the key prefix of control plane %s yet. Run this command again once it has",
			cp.name)
	case cp.listed.HalfRestored:
		cp.whyLacksData = "it has a new key prefix, and is half restored in this snapshot"
	case !included:
		cp.whyLacksData = "it has a new key prefix. " +
			"To replace its data with its predecessor's, Secrets included, add " + p.adviseInclude(t, cp)
	default:
		cp.needsRestore = true
	}
}

// includesControlPlane reports whether --include-control-planes names a control plane. With -A, the name must have the
// namespace.
func (p *planner) includesControlPlane(cp *controlPlane) bool {
	names := p.restoreOptions.Names(restoreflags.IncludeControlPlanes)
	if slices.Contains(names, cp.name.String()) {
		return true
	}
	return !p.allNamespaces && slices.Contains(names, cp.name.Name)
}

// includeFlag returns the flag that lets the control plane's successor get the data.
func (cp *controlPlane) includeFlag() string {
	return "--include-control-planes=" + cp.name.String()
}

// dataWasMoved reports whether any RestoreJob has given a successor its data since the etcd was recovered. It reads the
// cluster's history of restores, because that job may have been deleted.
func (t *tenant) dataWasMoved(cp *controlPlane, successorCreated metav1.Time) bool {
	if !t.restored {
		return false
	}
	previousPrefix := "/" + cp.listed.DataStoreSchema + "/"
	for _, entry := range clusterspec.History(t.cluster) {
		if entry.FromPrefix != previousPrefix {
			continue
		}
		sinceSuccessorExists := !entry.At.Before(&successorCreated)
		sinceRecovery := !entry.At.Before(&t.job.CreationTimestamp)
		if sinceSuccessorExists && sinceRecovery {
			return true
		}
	}
	return false
}

// moveJobPrefix begins the names of the jobs that give one TenantControlPlane the recovered state.
func (t *tenant) moveJobPrefix(controlPlane types.UID) string {
	if t.deleted != nil {
		return state.SuccessorJobPrefix(t.Origin(), controlPlane)
	}
	return state.SuccessorJobPrefix(string(t.job.UID), controlPlane)
}

// wasRestoredAlone reports whether an earlier run has given this very TenantControlPlane the recovered state. Kamaji
// deletes those data only together with the object.
func (t *tenant) wasRestoredAlone(controlPlane types.UID) bool {
	if t.startsRestore() || t.cluster == nil {
		return false
	}
	return slices.ContainsFunc(clusterspec.History(t.cluster), func(entry clusterspec.HistoryEntry) bool {
		return strings.HasPrefix(entry.Job, t.moveJobPrefix(controlPlane))
	})
}

// restoreControlPlanes runs the live restores of single control planes. One that fails does not hold up the others.
func (s *session) restoreControlPlanes(ctx context.Context, t *tenant) error {
	for _, cp := range t.controlPlanes {
		if !cp.needsRestore || !cp.exists {
			continue
		}
		if err := s.restoreAlone(ctx, t, cp); err != nil {
			cp.whyLacksData = command.Explain(err)
		}
	}
	return ctx.Err()
}

func (s *session) restoreAlone(ctx context.Context, t *tenant, cp *controlPlane) error {
	live := kamaji.WholeControlPlane()
	remaining, err := s.await(ctx, func(ctx context.Context) (string, error) {
		if err := s.client.Get(ctx, cp.name, live); err != nil || reportedSchemaOf(live) != "" {
			return "", err
		}
		return "Kamaji has not reported its key prefix", nil
	})
	if remaining != "" {
		return fmt.Errorf("%s after %s", remaining, s.timeout)
	}
	if err != nil {
		return err
	}
	if cp.uid != live.GetUID() {
		return errors.New("another client has created it since the plan was made")
	}

	if err := s.moveData(ctx, t, cp, live); err != nil {
		return err
	}
	cp.restoredAlone = true
	if t.deleted == nil && schemaOf(live) != cp.listed.DataStoreSchema {
		s.reportf(t, "the previous keys of %s remain below /%s/. Once it works, delete them with etcdctl",
			cp.name, cp.listed.DataStoreSchema)
	}
	return nil
}

// moveData gives one control plane its data. Each attempt is a numbered RestoreJob. It skips the attempts that have
// failed, and is done if one has succeeded. Otherwise it follows the running attempt, or creates the next.
func (s *session) moveData(ctx context.Context, t *tenant, cp *controlPlane, live *unstructured.Unstructured) error {
	prefix := t.moveJobPrefix(live.GetUID())
	for attempt := 1; ; attempt++ {
		job := &backupsv1alpha1.RestoreJob{
			ObjectMeta: metav1.ObjectMeta{Namespace: t.name.Namespace, Name: prefix + strconv.Itoa(attempt)},
		}
		exists, err := s.getIfExists(ctx, client.ObjectKeyFromObject(job), job)
		if err != nil {
			return err
		}
		if !exists {
			if err := s.createMoveJob(ctx, t, cp, schemaOf(live), job); err != nil {
				return err
			}
			return s.followJob(ctx, t, job)
		}

		progress := kinds.StateOf(job)
		if dataRestored(progress) {
			return nil
		}
		if !progress.Ended {
			return s.followJob(ctx, t, job)
		}
	}
}

// createMoveJob fills in and creates a RestoreJob that already has its name. The job restores the same Backup and
// revision as the job that recovered the etcd, if there is one.
func (s *session) createMoveJob(
	ctx context.Context, t *tenant, cp *controlPlane, schema string, job *backupsv1alpha1.RestoreJob,
) error {
	jobOptions := restoreflags.Options{
		restoreflags.ControlPlane: cp.name.String(),
		// The control plane must be included by name, because the base of a change log may not list its predecessor.
		restoreflags.IncludeControlPlanes: cp.name.String(),
	}
	if schema != cp.listed.DataStoreSchema {
		jobOptions[restoreflags.FromPrefix] = cp.listed.DataStoreSchema
	}

	job.Spec.BackupRef.Name = t.Snapshot.Backup
	recoveryOptions := restoreflags.Options{}
	if t.job != nil {
		job.Spec.BackupRef = t.job.Spec.BackupRef
		recoveryOptions = restoreflags.Of(t.job)
	} else if t.Position.DiffersFromBase() {
		recoveryOptions[restoreflags.RecoveryRevision] = t.Position.Recorded
	}
	inherited := []string{restoreflags.RecoveryRevision, "restoreTimeoutSeconds", "allowUnknownEncryptionKeys"}
	for _, name := range inherited {
		// The flags of this run take precedence over the options of the job that recovered the etcd.
		if value := cmp.Or(s.restoreOptions[name], recoveryOptions[name]); value != nil {
			jobOptions[name] = value
		}
	}
	raw, err := jobOptions.Raw()
	if err != nil {
		return err
	}
	job.Spec.Options = raw

	if err := s.storePrivateKey(ctx); err != nil {
		return err
	}
	return s.client.Create(ctx, job)
}
