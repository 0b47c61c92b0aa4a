package opsrequest

import (
	"cmp"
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

// ReaderState is the state of the reader Pods, through which a request reads the volumes of members.
type ReaderState struct {
	// Used means that this type of request reads volumes.
	Used bool
	// Unread describes the members whose volumes are still to be read.
	Unread string
	// Unneeded means that a reader Pod exists that the request no longer needs.
	Unneeded bool
}

// volumeContext is the part of a reconcileContext that concerns volumes.
type volumeContext struct {
	// plan is nil if status.volumes stays as it is.
	plan *handler.VolumePlan
	// unneeded are the reader Pods to delete.
	unneeded []corev1.Pod
}

// recheckReaders is the polling interval for reader Pods, which no watch covers.
const recheckReaders = time.Second

// readerRules come first in Table, so that the reader Pods are deleted however the request ends. The finalizer makes
// sure that these rules still run after the end.
var readerRules = []Rule{
	on("DeleteReaders", func(s Observed) bool { return s.Readers.Unneeded }, deleteUnneededReaders),
	on("AddReaderFinalizer", Observed.needsReaderFinalizer, addFinalizer),
	on("ReadVolumes", func(s Observed) bool { return s.Readers.Unread != "" }, readUnreadVolumes),
	on("RemoveReaderFinalizer", Observed.awaitsConfirmationWithFinalizer, removeFinalizer),
}

func deleteUnneededReaders(Observed) Decision {
	return decide.Do(action("DeleteReaders", (*reconcileContext).deleteReaders), opsv1alpha1.ReasonReadingVolumes,
		"deleting the reader Pods").WithoutStatus()
}

func (s Observed) needsReaderFinalizer() bool {
	return s.Readers.Unread != "" && !s.HasFinalizer
}

// readUnreadVolumes polls the reader Pods. The wait counts against spec.timeout only once the request has started.
func readUnreadVolumes(s Observed) Decision {
	d := decide.Do(action("ReadVolumes", (*reconcileContext).readVolumes), opsv1alpha1.ReasonReadingVolumes,
		"reading the volume of each member that does not respond: %s", s.Readers.Unread)
	return d.Requeue(recheckReaders).With(effects{stalled: s.hasStarted()})
}

// awaitsConfirmationWithFinalizer reports whether a request waits for a user's confirmation and still has its
// finalizer. The finalizer was needed only while the reader Pods existed.
func (s Observed) awaitsConfirmationWithFinalizer() bool {
	awaitsConfirmation := s.Proposal != nil && !s.Ended
	return awaitsConfirmation && s.HasFinalizer
}

// needsVolumes reports whether the request still has a use for the members' volumes.
func (s Observed) needsVolumes() bool {
	cancelled := s.Deleting || s.SupersededBy != ""
	rejected := s.Refused != nil || s.Overruled != ""
	timedOut := s.hasStarted() && s.deadlineExceeded()
	aboutToEnd := cancelled || rejected || timedOut
	return !aboutToEnd && s.Uninstalling == ""
}

// observeReaders asks the handler which volumes to read, and adds the reader Pods to the observed state. It must run
// last, because the rest of the state decides which Pods are needed.
func (rc *reconcileContext) observeReaders() error {
	if rc.handler.Volumes == nil || rc.Readers == nil {
		return nil
	}
	readers, err := rc.Readers.List(rc.ctx, rc.Request)
	if err != nil {
		return err
	}

	s := &rc.state
	clusterExists := rc.Cluster != nil && s.ClusterGone == ""
	beforeRestore := !s.Ended && s.Restore == nil
	var needed handler.VolumePlan
	if clusterExists && beforeRestore {
		rc.volumes.plan = new(rc.handler.Volumes(&rc.Context))
		if s.needsVolumes() {
			needed = *rc.volumes.plan
		}
	}

	rc.volumes.unneeded = rc.unneededReaders(readers, needed)
	s.Readers = ReaderState{
		Used:     true,
		Unread:   rc.describeUnread(needed.Unread, readers),
		Unneeded: len(rc.volumes.unneeded) > 0,
	}
	return nil
}

// unneededReaders returns the reader Pods whose volumes are neither to be read nor to be copied.
func (rc *reconcileContext) unneededReaders(readers []corev1.Pod, needed handler.VolumePlan) []corev1.Pod {
	neededPods := map[string]bool{}
	for _, m := range needed.Unread {
		neededPods[volumereader.PodName(rc.Request, m.Name)] = true
	}
	if needed.Source != nil {
		neededPods[volumereader.PodName(rc.Request, needed.Source.Name)] = true
	}

	var unneeded []corev1.Pod
	for _, pod := range readers {
		if !neededPods[pod.Name] {
			unneeded = append(unneeded, pod)
		}
	}
	return unneeded
}

// describeUnread lists the members, each with the name of its reader Pod and that Pod's problem.
func (rc *reconcileContext) describeUnread(members []*handler.Member, readers []corev1.Pod) string {
	var list []string
	for _, m := range members {
		podName := volumereader.PodName(rc.Request, m.Name)
		problem := ""
		if i := slices.IndexFunc(readers, func(pod corev1.Pod) bool { return pod.Name == podName }); i >= 0 {
			problem = optional(": ", pods.Diagnose(&readers[i], rc.Now))
		}
		list = append(list, m.Name+" (Pod "+podName+problem+")")
	}
	return strings.Join(list, ", ")
}

func (rc *reconcileContext) deleteReaders() error {
	var errs error
	for i := range rc.volumes.unneeded {
		errs = errors.Join(errs, rc.Readers.Delete(rc.ctx, &rc.volumes.unneeded[i]))
	}
	return errs
}

// readVolumes takes the next step for each unread volume, and adds the results to the plan. An error for one volume
// does not stop the others.
func (rc *reconcileContext) readVolumes() error {
	plan := rc.volumes.plan
	var errs error
	for _, m := range plan.Unread {
		volume, err := rc.ReadVolume(rc.ctx, m)
		errs = errors.Join(errs, err)
		if volume != nil {
			plan.Known = append(plan.Known, *volume)
		}
	}
	return errs
}

// recordVolumes sets status.volumes. Once a RestoreJob replaces the members there is no plan, so the last entries stay.
func (rc *reconcileContext) recordVolumes(status *opsv1alpha1.EtcdOpsRequestStatus) {
	plan := rc.volumes.plan
	if plan == nil {
		return
	}
	byMember := func(a, b opsv1alpha1.VolumeStatus) int { return cmp.Compare(a.Member, b.Member) }
	status.Volumes = slices.SortedFunc(slices.Values(plan.Known), byMember)
}
