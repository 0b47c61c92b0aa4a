package recovery

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// observeSuccessor notes whether an existing control plane is a successor: it was created again, and Kamaji has given
// it another schema. Names are reused, so a successor gets its predecessor's data only if the user names it.
func (s *session) observeSuccessor(t *tenant, cp *controlPlane, live *unstructured.Unstructured) {
	if !cp.exists || cp.survived {
		return
	}
	reportedSchema, _, _ := unstructured.NestedString(live.Object, "status", "storage", "setup", "schema")
	requestedSchema, _, _ := unstructured.NestedString(live.Object, "spec", "dataStoreSchema")
	hasPreviousSchema := cmp.Or(reportedSchema, requestedSchema) == cp.listed.DataStoreSchema
	if hasPreviousSchema || t.dataWasMoved(cp, live.GetCreationTimestamp()) {
		return
	}

	included := s.includesControlPlane(cp)
	switch {
	case reportedSchema == "" && included:
		cp.whySuccessorLacksData = "Kamaji has not reported its key prefix yet"
	case reportedSchema == "":
		t.warnf("Kamaji has not reported the key prefix of control plane %s yet. Run this command again once it has",
			cp.name)
	case cp.listed.HalfRestored:
		cp.whySuccessorLacksData = "it has a new key prefix, and is half restored in this snapshot"
	case !included:
		cp.whySuccessorLacksData = "it has a new key prefix. " +
			"To replace its data with its predecessor's, Secrets included, add " + cp.includeFlag()
	default:
		cp.successorUID = live.GetUID()
	}
}

// includesControlPlane reports whether --include-control-planes names a control plane. With -A, the name must have the
// namespace.
func (s *session) includesControlPlane(cp *controlPlane) bool {
	names := s.restoreOptions.Names(restoreflags.IncludeControlPlanes)
	if slices.Contains(names, cp.name.String()) {
		return true
	}
	return !s.allNamespaces && slices.Contains(names, cp.name.Name)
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

// moveDataToSuccessors restores the recovered state of each successor below its new prefix. A successor that fails does
// not hold up the others.
func (s *session) moveDataToSuccessors(ctx context.Context, t *tenant) error {
	for _, cp := range t.controlPlanes {
		if cp.successorUID == "" {
			continue
		}
		if err := s.moveData(ctx, t, cp); err != nil {
			cp.whySuccessorLacksData = command.Explain(err)
			continue
		}
		s.reportf(t, "the previous keys of %s remain below /%s/. Once it works, delete them with etcdctl",
			cp.name, cp.listed.DataStoreSchema)
	}
	return ctx.Err()
}

// moveData gives one successor its data. Each attempt is a numbered RestoreJob. moveData skips the attempts that have
// failed, and is done if one has succeeded. Otherwise it follows the running attempt, or creates the next.
func (s *session) moveData(ctx context.Context, t *tenant, cp *controlPlane) error {
	prefix := successorJobPrefix(t.job.UID, cp.successorUID)
	for attempt := 1; ; attempt++ {
		job := &backupsv1alpha1.RestoreJob{
			ObjectMeta: metav1.ObjectMeta{Namespace: t.name.Namespace, Name: prefix + strconv.Itoa(attempt)},
		}
		exists, err := s.getIfExists(ctx, client.ObjectKeyFromObject(job), job)
		if err != nil {
			return err
		}
		if !exists {
			if err := s.createMoveJob(ctx, t, cp, job); err != nil {
				return err
			}
			return s.followJob(ctx, t, job)
		}

		state := kinds.StateOf(job)
		if dataRestored(state) {
			return nil
		}
		if !state.Ended {
			return s.followJob(ctx, t, job)
		}
	}
}

// createMoveJob fills in and creates a RestoreJob that already has its name. The job restores the same Backup and
// revision as the job that recovered the etcd.
func (s *session) createMoveJob(
	ctx context.Context, t *tenant, cp *controlPlane, job *backupsv1alpha1.RestoreJob,
) error {
	jobOptions := restoreflags.Options{
		restoreflags.ControlPlane: cp.name.String(),
		restoreflags.FromPrefix:   cp.listed.DataStoreSchema,
		// The control plane must be included by name, because the base of a change log may not list its predecessor.
		restoreflags.IncludeControlPlanes: cp.name.String(),
	}
	recoveryOptions := restoreflags.Of(t.job)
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
	job.Spec.BackupRef = t.job.Spec.BackupRef
	job.Spec.Options = raw

	if err := s.storePrivateKey(ctx); err != nil {
		return err
	}
	return s.client.Create(ctx, job)
}
