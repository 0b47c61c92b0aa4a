package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/impact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// purgeRetryPeriod is how long after the outcome a failed purge is retried. The restart of the API servers waits for it.
const purgeRetryPeriod = time.Minute

// apiServerLeases is where each API server writes its address before it becomes ready, and then every few seconds.
const apiServerLeases = "masterleases/"

// PurgeRules delete the keys of deleted control planes from the restored etcd, once its members are verified. Kamaji
// gives a control plane the prefix of an earlier one of the same name, and with it that customer's Secrets.
var PurgeRules = []steps.Rule{
	{
		Name: "Purge",
		When: needsPurge,
		Then: func(state.Observed) steps.Decision {
			return steps.Do("Purge", purge, backupsv1alpha1.ReasonResuming,
				"deleting the keys of the control planes that were deleted after the backup")
		},
	},
}

func needsPurge(s state.Observed) bool {
	found := s.Checkpoint.Findings
	isPlanned := found != nil && len(found.Purge) > 0
	return isPlanned && steps.Replaced(s.Checkpoint) && s.Ours()
}

// vacantRoots has the roots of the Backup's control planes, until a live key shows that one is in use.
type vacantRoots map[string]bool

func newVacantRoots(origin checkpoint.Origin) vacantRoots {
	roots := vacantRoots{}
	for _, controlPlane := range origin.ControlPlanes {
		roots[string(controlPlane.Schema)] = true
	}
	return roots
}

func (v vacantRoots) observe(key []byte) {
	root := database.Root(key)
	isVacantSoFar := root != "" && v[root]
	if isVacantSoFar && life.ProvesWhole(key[len(root)+len("//"):]) {
		delete(v, root)
	}
}

// announcePurge adds the warning about the planned purge to the findings.
func announcePurge(job *backupsv1alpha1.RestoreJob, found *checkpoint.Findings) {
	if len(found.Purge) == 0 {
		return
	}
	var names []string
	for _, deleted := range found.Purge {
		names = append(names, deleted.Name)
	}
	warning := fmt.Sprintf("the restore deletes the keys of deleted control planes, so that no later one gets them: %s. "+
		`To keep those keys, run "%s" instead`,
		describeDeleted(found.Purge), joboptions.ReplaceCommand(job, joboptions.IncludeControlPlanes, names))
	note := checkpoint.Note{Code: checkpoint.CodePurgePlanned, Text: warning}
	found.Warnings = append(found.Warnings, note.Naming(job.Spec.BackupRef.Name))
}

func describeDeleted(all []checkpoint.DeletedControlPlane) string {
	var described []string
	for _, deleted := range all {
		described = append(described, deleted.String())
	}
	return text.Some(described, maxMessageNames)
}

// errPrefixInUse keeps a prefix from being purged.
var errPrefixInUse = errors.New("a control plane may use the prefix now")

// purge deletes the planned prefixes, and replaces their announcement with the result.
func purge(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	mayRetry := rc.State.Now.Before(cp.Outcome.At.Add(purgeRetryPeriod))

	var purged, kept []checkpoint.DeletedControlPlane
	var failure error
	for _, deleted := range cp.Findings.Purge {
		// After a failure, the remaining prefixes would each wait for the same timeout.
		err := failure
		if err == nil {
			err = purgePrefix(ctx, rc, deleted)
		}
		switch {
		case err == nil:
			purged = append(purged, deleted)
		case errors.Is(err, errPrefixInUse):
			kept = append(kept, deleted)
		case mayRetry:
			return fmt.Errorf("delete the keys below %s: %w", deleted.Prefix, err)
		default:
			kept, failure = append(kept, deleted), err
		}
	}

	// Copies of the checkpoint share the findings, so they must not be changed in place.
	found := *cp.Findings
	found.Purge = nil
	found.Unowned = slices.Concat(found.Unowned, kept)
	found.Warnings = slices.DeleteFunc(slices.Clone(found.Warnings), func(warning checkpoint.Note) bool {
		return warning.Code == checkpoint.CodePurgePlanned
	})
	found.Warnings = append(found.Warnings, purgeWarnings(rc.Job, cp.Source.Log, purged, kept, failure)...)
	cp.Findings = &found
	return rc.SaveCheckpoint(ctx)
}

// purgePrefix reads all control planes again, and deletes the keys of a deleted one unless another may use them. etcd
// itself checks that no API server has started there since the restore.
func purgePrefix(ctx context.Context, rc *steps.Context, deleted checkpoint.DeletedControlPlane) error {
	cp := rc.Checkpoint
	survey, err := impact.ReadSurvey(ctx, rc.Finder(), rc.Job, cp, cp.Findings)
	if err != nil {
		return err
	}
	if !slices.Contains(survey.Purgeable(), deleted) {
		return errPrefixInUse
	}
	// An API server's arguments can give it another prefix than its schema.
	for _, user := range survey.Existing() {
		running, err := rc.Finder().RunningPrefix(ctx, &user)
		if err != nil {
			return err
		}
		overlaps := strings.HasPrefix(running, deleted.Prefix) || running == checkpoint.RootPrefix
		if overlaps {
			return errPrefixInUse
		}
	}

	unwritten := false
	deleteKeys := func(ctx context.Context, maintenance etcd.Maintenance) (err error) {
		unwritten, err = maintenance.DeleteUnwritten(ctx, deleted.Prefix, deleted.Prefix+apiServerLeases,
			cp.BootstrapRevision())
		return err
	}
	err = onAnyMember(ctx, rc, rc.Cluster, func(member etcd.Target) error {
		return members.Call(ctx, rc.Dialer.DialMaintenance, member, deleteKeys)
	})
	if err == nil && !unwritten {
		return errPrefixInUse
	}
	return err
}

// purgeWarnings returns the result of a purge. failure is nil if prefixes were kept only because they are in use.
func purgeWarnings(
	job *backupsv1alpha1.RestoreJob, target *location.LogPoint, purged, kept []checkpoint.DeletedControlPlane,
	failure error,
) []checkpoint.Note {
	var warnings []checkpoint.Note
	if len(purged) > 0 {
		command := joboptions.PrefixCommand(job, purged[0].Prefix, ptr.Deref(target, location.LogPoint{}).Revision)
		warnings = append(warnings, checkpoint.Warningf(
			"the keys of deleted control planes were deleted again, so that no later one gets them: %s. "+
				`The Backup still has them. To bring a prefix back, run "%s"%s`,
			describeDeleted(purged), command, text.Form(len(purged), "", " with that prefix in --prefix"),
		).Naming(job.Spec.BackupRef.Name))
	}
	if len(kept) > 0 {
		if failure == nil {
			failure = errPrefixInUse
		}
		warnings = append(warnings, checkpoint.Warningf(
			"the keys of deleted control planes were not deleted: %s: %s. "+
				"A control plane with such a prefix gets their Secrets. Delete that control plane and create it again, "+
				"or if there is none, delete the keys with etcdctl del --prefix",
			describeDeleted(kept), status.Brief(failure.Error())))
	}
	return warnings
}
