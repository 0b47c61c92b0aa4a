package objects

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/timeline"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// findRestores gives the recorder the RestoreJobs that may have written an object. It lists the jobs only once for the
// same object. A user who may not list them gets the history without the names of jobs.
func (h *historyRun) findRestores(ctx context.Context, object catalog.Object) error {
	if h.restoresOf == object {
		return nil
	}
	h.restoresOf = object
	h.recorder.Restores = nil

	err := command.Each(ctx, h.log.Client, &backupsv1alpha1.RestoreJobList{}, func(job *backupsv1alpha1.RestoreJob) {
		if h.mayHaveWritten(job, object) {
			h.recorder.Restores = append(h.recorder.Restores, h.periodOf(job))
		}
	}, client.InNamespace(h.log.Namespace))
	if err != nil && !apierrors.IsForbidden(err) {
		return fmt.Errorf("list RestoreJobs: %w", err)
	}
	return nil
}

// mayHaveWritten reports whether a job restores this etcd, covers the object, and is running or has succeeded.
func (h *historyRun) mayHaveWritten(job *backupsv1alpha1.RestoreJob, object catalog.Object) bool {
	state := kinds.StateOf(job)
	failed := state.Ended && !state.Succeeded
	if !state.Started || failed {
		return false
	}
	ofThisEtcd := h.log.Backup(job.Spec.BackupRef.Name) != nil
	return ofThisEtcd && h.covers(restoreflags.Of(job), object)
}

// periodOf returns when a started job was running.
func (h *historyRun) periodOf(job *backupsv1alpha1.RestoreJob) timeline.Restore {
	restore := timeline.Restore{Job: job.Name, From: job.Status.StartedAt.Time, Until: h.env.Now()}
	if completed := job.Status.CompletedAt; completed != nil {
		// The status has whole seconds, so the job may have run for up to a second longer.
		restore.Until = completed.Add(time.Second)
	}
	return restore
}

// covers reports whether a restore with these options may write an object.
func (h *historyRun) covers(options restoreflags.Options, object catalog.Object) bool {
	if options[restoreflags.DryRun] == true {
		return false
	}
	return h.coversControlPlane(options, object.Prefix) && selectionCovers(options, object)
}

// coversControlPlane reports whether a restore with these options writes to the control plane at a prefix.
func (h *historyRun) coversControlPlane(options restoreflags.Options, prefix string) bool {
	restoredPrefix, _ := options[restoreflags.Prefix].(string)
	restoredPrefix = strings.Trim(restoredPrefix, "/")
	if restoredPrefix != "" && "/"+restoredPrefix+"/" != prefix {
		return false
	}
	selector, _ := options[restoreflags.ControlPlane].(string)
	return containsPrefix(h.controlPlanes().Matching(selector), prefix)
}

// selectionCovers reports whether the options that select a part of a control plane may include an object.
func selectionCovers(options restoreflags.Options, object catalog.Object) bool {
	// A Namespace is selected together with the objects in it.
	namespace := object.Namespace
	if object.Resource == "namespaces" {
		namespace = object.Name
	}

	if undeleted, isUndelete := options[restoreflags.Undelete].(string); isUndelete {
		undeletedName := path.Base(undeleted)
		if undeletedName != object.Name && undeletedName != namespace {
			return false
		}
	}

	namespaces := options.Names(restoreflags.OnlyNamespaces)
	if len(namespaces) > 0 && !slices.Contains(namespaces, namespace) {
		return false
	}

	types := options.Names(restoreflags.OnlyResources)
	if len(types) == 0 {
		return true
	}
	return slices.ContainsFunc(types, func(word string) bool { return mayMeanResource(word, object.Resource) })
}

// mayMeanResource reports whether a user's word for a type may mean a resource. Without the CRDs, any word that is not
// a built-in type may mean any custom resource.
func mayMeanResource(word, resource string) bool {
	builtIn := resources.BuiltIn(word)
	if builtIn == resource {
		return true
	}
	return builtIn == "" && !resources.IsBuiltIn(resource)
}

// unrecordedRestore returns the name of a RestoreJob whose writes the log may not have yet, or "".
func (h *historyRun) unrecordedRestore(logEnd time.Time) string {
	const unknownFlushInterval = 0
	maxLag := changelogstate.MaxLag(unknownFlushInterval)

	for _, restore := range h.recorder.Restores {
		if restore.From.After(logEnd) {
			return restore.Job
		}
		// A job that began before the log's end counts only while its last writes can still be on their way to the log.
		if restore.Until.After(logEnd) && h.env.Now().Sub(restore.Until) < maxLag {
			return restore.Job
		}
	}
	return ""
}
