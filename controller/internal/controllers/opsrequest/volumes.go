package opsrequest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
)

// ReaderState is the state of the Pods through which a request reads the volumes of members.
type ReaderState struct {
	Used     bool   // by this type of request
	Unread   string // describes the members whose volumes are still to be read
	Unneeded bool   // a Pod exists that the request no longer needs
}

// volumeContext is the part of a reconcileContext that concerns volumes.
type volumeContext struct {
	plan     *handler.VolumePlan // nil if status.volumes stays as it is
	unneeded []corev1.Pod
}

// recheckReaders is the polling interval for reader Pods, which no watch covers.
const recheckReaders = time.Second

// readerRules come first, so that every ending deletes the Pods. The finalizer makes sure that they run after the end.
var readerRules = []Rule{
	on("DeleteReaders", func(s Observed) bool { return s.Readers.Unneeded }, func(Observed) Decision {
		return decide.Do(action("DeleteReaders", (*reconcileContext).deleteReaders), opsv1alpha1.ReasonReadingVolumes,
			"deleting the reader Pods").WithoutStatus()
	}),
	on("AddReaderFinalizer", func(s Observed) bool { return s.Readers.Unread != "" && !s.HasFinalizer }, addFinalizer),
	on("ReadVolumes", func(s Observed) bool { return s.Readers.Unread != "" }, func(s Observed) Decision {
		return decide.Do(action("ReadVolumes", (*reconcileContext).readVolumes), opsv1alpha1.ReasonReadingVolumes,
			"reading the volume of each member that does not respond: %s", s.Readers.Unread).
			Requeue(recheckReaders).With(effects{stalled: !s.Started.IsZero()})
	}),
	on("RemoveReaderFinalizer", func(s Observed) bool { return s.HasFinalizer && s.Proposal != nil && !s.Ended }, removeFinalizer),
}

func (s Observed) usesReaders() bool { return s.Readers.Used }

// continues reports whether the request still has a use for the members' volumes.
func (s Observed) continues() bool {
	return !s.Deleting && s.Refused == nil && s.SupersededBy == "" && s.Overruled == "" && s.Uninstalling == "" &&
		(s.Started.IsZero() || !s.deadlineExceeded())
}

// observeWithReaders adds the reader Pods to the observed state.
func (r *Reconciler) observeWithReaders(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest) (Observed, *reconcileContext, error) {
	s, rc, err := r.observe(ctx, request)
	if err != nil || rc.handler.Volumes == nil || rc.Readers == nil {
		return s, rc, err
	}
	readers, err := rc.Readers.List(ctx, request)
	if err != nil {
		return s, rc, err
	}
	var needed handler.VolumePlan
	if !s.Ended && s.Restore == nil && rc.Cluster != nil && s.ClusterGone == "" {
		rc.volumes.plan = new(rc.handler.Volumes(&rc.Context))
		if s.continues() {
			needed = *rc.volumes.plan
		}
	}
	rc.volumes.unneeded = slices.DeleteFunc(slices.Clone(readers), func(p corev1.Pod) bool {
		reads := func(m *handler.Member) bool { return m != nil && p.Name == volumereader.PodName(request, m.Name) }
		return reads(needed.Source) || slices.ContainsFunc(needed.Unread, reads)
	})
	rc.state.Readers = ReaderState{Used: true, Unread: rc.describeUnread(needed.Unread, readers), Unneeded: len(rc.volumes.unneeded) > 0}
	return rc.state, rc, nil
}

// describeUnread lists the members, each with the problem of its reader.
func (rc *reconcileContext) describeUnread(members []*handler.Member, readers []corev1.Pod) string {
	var list []string
	for _, m := range members {
		name, problem := volumereader.PodName(rc.Request, m.Name), ""
		if i := slices.IndexFunc(readers, func(p corev1.Pod) bool { return p.Name == name }); i >= 0 {
			problem = optional(": ", pods.Diagnose(&readers[i], rc.Now))
		}
		list = append(list, m.Name+" (Pod "+name+problem+")")
	}
	return strings.Join(list, ", ")
}

func (rc *reconcileContext) deleteReaders() (err error) {
	for i := range rc.volumes.unneeded {
		err = errors.Join(err, rc.Readers.Delete(rc.ctx, &rc.volumes.unneeded[i]))
	}
	return err
}

func (rc *reconcileContext) readVolumes() (all error) {
	plan := rc.volumes.plan
	for _, m := range plan.Unread {
		volume, err := rc.ReadVolume(rc.ctx, m)
		if all = errors.Join(all, err); volume != nil {
			plan.Known = append(plan.Known, *volume)
		}
	}
	return all
}

// recordVolumes sets status.volumes. It keeps the last entries once a RestoreJob replaces the members.
func (rc *reconcileContext) recordVolumes(status *opsv1alpha1.EtcdOpsRequestStatus) {
	if plan := rc.volumes.plan; plan != nil {
		status.Volumes = slices.SortedFunc(slices.Values(plan.Known), func(a, b opsv1alpha1.VolumeStatus) int {
			return cmp.Compare(a.Member, b.Member)
		})
	}
}
