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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/timeline"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// findRestores tells the recorder of the RestoreJobs that cover an object, and are running or have succeeded.
func (h *history) findRestores(ctx context.Context, o catalog.Object) error {
	if h.restoresOf == o {
		return nil
	}
	h.restoresOf, h.recorder.Restores = o, nil
	err := command.Each(ctx, h.log.Client, &backupsv1alpha1.RestoreJobList{}, func(job *backupsv1alpha1.RestoreJob) {
		s := kinds.StateOf(job)
		if !s.Started || s.Ended && !s.Succeeded || h.log.Backup(job.Spec.BackupRef.Name) == nil || !h.covers(restoreflags.Of(job), o) {
			return
		}
		restore := timeline.Restore{Job: job.Name, From: job.Status.StartedAt.Time, Until: h.env.Now()}
		if done := job.Status.CompletedAt; done != nil {
			restore.Until = done.Add(time.Second) // the status has whole seconds
		}
		h.recorder.Restores = append(h.recorder.Restores, restore)
	}, client.InNamespace(h.log.Namespace))
	if err != nil && !apierrors.IsForbidden(err) {
		return fmt.Errorf("list RestoreJobs: %w", err)
	}
	return nil
}

// covers reports whether a restore with these options may write an object.
func (h *history) covers(options restoreflags.Options, o catalog.Object) bool {
	controlPlane, _ := options[restoreflags.ControlPlane].(string)
	prefix, _ := options[restoreflags.Prefix].(string)
	prefix = strings.Trim(prefix, "/")
	namespaces, types := options.Names(restoreflags.OnlyNamespaces), options.Names(restoreflags.OnlyResources)
	namespace := o.Namespace
	if o.Resource == "namespaces" {
		namespace = o.Name
	}
	if undeleted, ok := options[restoreflags.Undelete].(string); ok && !slices.Contains([]string{o.Name, namespace}, path.Base(undeleted)) {
		return false
	}
	isType := func(word string) bool {
		return resources.BuiltIn(word) == o.Resource || resources.BuiltIn(word) == "" && !resources.IsBuiltIn(o.Resource)
	}
	return options[restoreflags.DryRun] != true && (prefix == "" || "/"+prefix+"/" == o.Prefix) &&
		slices.ContainsFunc(h.controlPlanes().Matching(controlPlane), func(p catalog.ControlPlane) bool { return p.Prefix == o.Prefix }) &&
		(len(namespaces) == 0 || slices.Contains(namespaces, namespace)) && (len(types) == 0 || slices.ContainsFunc(types, isType))
}

// unrecordedRestore returns a RestoreJob whose writes the log may not have yet, or "".
func (h *history) unrecordedRestore(through time.Time) string {
	for _, r := range h.recorder.Restores {
		if r.From.After(through) || r.Until.After(through) && h.env.Now().Sub(r.Until) < logstate.MaxLag(0) {
			return r.Job
		}
	}
	return ""
}
