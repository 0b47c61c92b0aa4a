package soak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

type rule string

const (
	nothingIsLost   rule = "nothing is lost"
	revisionIsKept  rule = "the revision is never lowered"
	promisesAreKept rule = "promises are kept"
	statusIsTrue    rule = "the status is true"
	settles         rule = "everything settles"
	isolated        rule = "tenants are isolated"
	nothingLeaks    rule = "nothing leaks"
)

const (
	// clockSlack is how long after its acknowledgement the undisturbed writer may receive a revision, on a busy machine.
	clockSlack = 2 * time.Second
	// healthLag is how long the status may be Healthy while no write succeeds.
	healthLag = 30 * time.Second
)

// settle waits for the faults to end and for all tenants to recover, and then checks the rules that need a calm cluster.
func (r *run) settle() {
	r.awaitFaults()
	ended := time.Now()
	for _, t := range r.tenants {
		s := r.awaitSettled(t, ended)
		r.checkVerdictGood(t)
		r.checkData(t)
		r.checkWindowsKept(t, s)
		r.checkWindows(t, s)
		r.checkRestarts(t)
		r.await(nothingLeaks, func() error { return r.leaks(t) })
		if n := len(t.disruptions); t.disruptions[n-1].to.IsZero() {
			t.disruptions[n-1].to = time.Now()
		}
		t.faulted = false
	}
	r.checkIsolation(r.tenants[len(r.tenants)-1])
	r.checkUsage(controller)
	r.checkUsage(writer)
}

// awaitSettled waits until the tenant has its committed values, no problem, no operation but backups, and a change log that has reached
// the given time.
func (r *run) awaitSettled(t *tenant, since time.Time) (s status) {
	r.await(settles, func() error {
		s = r.status(t)
		r.followRemedies(t, s)
		open := slices.ContainsFunc(s.ChangeLog.Windows, func(w window) bool { return w.Cause == "" })
		calm := s.calm(since)
		problems := len(s.Problems)
		if t.reportsLostSegment(s) {
			problems--
		}
		healthy := s.Health == "Healthy" && problems <= 0 && calm
		logged := open && !s.ChangeLog.Through.Before(since)
		if !healthy || !logged || s.Mirror.PendingBackups > 0 {
			return fmt.Errorf("%s has the status %+v", t.Namespace, s)
		}
		return r.rolledOut(t)
	})
	return s
}

// reportsLostSegment reports whether the Plan shows the loss of an object, as it does for two days.
func (t *tenant) reportsLostSegment(s status) bool {
	return !t.lostObject.IsZero() && s.ChangeLog.Reason == backupsv1alpha1.ReasonChangeLogMismatch
}

// rolledOut returns an error unless the members run with the committed values.
func (r *run) rolledOut(t *tenant) error {
	key := client.ObjectKey{Namespace: t.Namespace, Name: harness.ReleaseName}
	release := &fluxv2.HelmRelease{}
	etcd := &gitopsv1alpha1.Etcd{}
	if err := errors.Join(t.Client.Get(r.ctx, key, release), t.Client.Get(r.ctx, key, etcd)); err != nil {
		return err
	}
	if release.Status.ObservedGeneration != release.Generation || !meta.IsStatusConditionTrue(release.Status.Conditions, "Ready") {
		return fmt.Errorf("HelmRelease %s is not ready: %+v", key, release.Status.Conditions)
	}
	if etcd.Status.ObservedGeneration != etcd.Generation || etcd.Status.GitOps.ChangeRequestStatus != gitopsv1alpha1.Current {
		return fmt.Errorf("Etcd %s is not current: %+v", key, etcd.Status.Conditions)
	}
	flag := fmt.Sprint("--auto-compaction-retention=", t.values["autoCompactionRetention"])
	pods := r.memberPods(t)
	outdated := func(p corev1.Pod) bool { return !slices.Contains(p.Spec.Containers[0].Command, flag) }
	if len(pods) != t.values["replicas"] || slices.ContainsFunc(pods, outdated) {
		return fmt.Errorf("Etcd %s is current, but its %d Pods are not %d with %s", key, len(pods), t.values["replicas"], flag)
	}
	return nil
}

// followRemedies does what the messages advise for a full etcd that cannot grow, and for requests and upgrades that a fault has ended.
func (r *run) followRemedies(t *tenant, s status) {
	// The autoscaler measures the growth again after each defragmentation, and keeps its warning until it has a result.
	measuredAgain := time.Since(t.freedSpace) > 90*time.Second
	if mentions(s.Autoscaler.Problems, "delete keys") && measuredAgain && r.deleteFiller(t) == nil {
		_, compactErr := r.plugin(t, "ops", "compact", "--allow-downtime")
		_, defragErr := r.plugin(t, "ops", "defrag", "--allow-downtime")
		t.freedSpace = time.Now()
		r.logf("freed space, because %s Errors: %v", s.Autoscaler.Problems, errors.Join(compactErr, defragErr))
	}
	if !t.faulted {
		return
	}
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	r.must(t.Client.List(r.ctx, requests, client.InNamespace(t.Namespace)))
	for _, request := range requests.Items {
		if phase := request.Status.Phase; phase.Terminal() && r.advisesDeletion(t, s, request.Name) {
			r.logf("deleting request %s, which is %s: %s", request.Name, phase, request.Status.Message)
			r.must(client.IgnoreNotFound(t.Client.Delete(r.ctx, &request)))
		}
	}
	release := &fluxv2.HelmRelease{}
	r.must(t.Client.Get(r.ctx, client.ObjectKey{Namespace: t.Namespace, Name: harness.ReleaseName}, release))
	failed := release.Status.ObservedGeneration == release.Generation && meta.IsStatusConditionFalse(release.Status.Conditions, "Ready")
	if failed && !release.Spec.Suspend && time.Since(t.committed) > time.Minute {
		r.logf("committing again, because the upgrade of %s has failed", t.Namespace)
		t.values["autoCompactionRetention"] = fmt.Sprint(31+r.rand.IntN(1000), "m")
		r.commit(t)
	}
}

// advisesDeletion reports whether the status says to delete a request, or names it and "why" says so.
func (r *run) advisesDeletion(t *tenant, s status, request string) bool {
	if !mentions(s.Problems, request) {
		return false
	}
	why, _ := r.plugin(t, "why", "etcdops/"+request) // it exits with an error if it finds a problem
	return mentions(s.Problems, fmt.Sprintf("delete EtcdOpsRequest %q", request)) || strings.Contains(string(why), "delete the request")
}

func mentions(messages []string, text string) bool {
	return strings.Contains(strings.Join(messages, "\n"), text)
}

// checkClients fails if a client has found that etcd lacks its last acknowledged write, that etcd's revision was
// lowered, or that a good verdict is wrong.
func (r *run) checkClients() {
	for _, t := range r.tenants {
		if err := t.falseHealth.Load(); err != nil {
			r.broke(statusIsTrue, "%v", *err)
		}
		if err := t.revisions.lowered(); err != nil {
			r.broke(revisionIsKept, "%s: %v", t.Namespace, err)
		}
		for _, c := range t.controlPlanes {
			if err := c.lost.Load(); err != nil {
				r.broke(nothingIsLost, "%v", *err)
			}
		}
	}
}

// checkData compares all keys with the model.
func (r *run) checkData(t *tenant) {
	for _, c := range t.controlPlanes {
		began := time.Now()
		got := r.read(c)
		r.expect(nothingIsLost, c, "etcd", got, c.history().during(period{began, time.Now()}))
	}
}

// expect returns the version that has the state that was read.
func (r *run) expect(expected rule, c *controlPlane, where string, got state, want []version) version {
	r.Helper()
	v, found := find(want, got)
	if !found {
		oldest := want[0]
		newest := want[len(want)-1]
		actual := "never had"
		if v, found := find(c.history().during(period{}), got); found && len(got) > 0 {
			actual = fmt.Sprint("had from ", v.period)
		}
		r.broke(expected, "%s has write %q of %s, in a state that it %s. Expected one of the writes %q to %q (%s). Against the last: %s",
			where, got[sequenceKey], c, actual, oldest.state[sequenceKey], newest.state[sequenceKey], period{oldest.from, newest.to},
			harness.Keys(newest.state).Diff(harness.Keys(got)))
	}
	return v
}

// checkRestored compares a paused control plane with the possible results of a restore, and records the one that it has.
func (r *run) checkRestored(c *controlPlane, began time.Time, want []version) version {
	r.Helper()
	v := r.expect(promisesAreKept, c, "the restored etcd", r.read(c), want)
	c.locked(func() { c.data.overwrite(change{period: period{began, time.Now()}, result: v.state, gradual: true}) })
	return v
}

// moment returns what a time in the change log stands for. If the writer may have been behind, that is any state since it was current.
func (t *tenant) moment(at time.Time) source {
	return source{period: t.disruptions.extend(period{at.Add(-clockSlack), at}, flushInterval)}
}

// pickMoment returns a random moment of a window, at which no restore was writing.
func (r *run) pickMoment(t *tenant, w window) (source, bool) {
	for range 10 {
		at := w.Start.Add(time.Duration(r.rand.Float64() * float64(w.End.Sub(w.Start))))
		restoring := func(c *controlPlane) bool { return !c.history().known(period{at.Add(-clockSlack), at.Add(clockSlack)}) }
		if !slices.ContainsFunc(t.controlPlanes, restoring) {
			return t.moment(at), true
		}
	}
	return source{}, false
}

// checkWindowsKept requires the windows of the previous settle, unless the store has lost an object since they began. Under retention, it
// requires the end of each that still has a base.
func (r *run) checkWindowsKept(t *tenant, s status) {
	backups := r.backups(t)
	for _, w := range t.windows {
		isBase := func(b backupsv1alpha1.Backup) bool {
			return b.Annotations[backupsv1alpha1.AnnotationChangeLog] != "" && !backupsv1alpha1.ToRemove(&b) &&
				b.Spec.TakenAt.After(w.Start) && b.CreationTimestamp.Add(clockSlack).Before(w.End)
		}
		baseExpired := t.retaining && !slices.ContainsFunc(backups, isBase)
		if w.Start.Before(t.lostObject.Add(clockSlack)) || baseExpired {
			continue
		}
		covers := func(now window) bool { return !now.Start.After(w.Start) && !now.End.Before(w.End) }
		shrunk := !t.retaining && !slices.ContainsFunc(s.ChangeLog.Windows, covers)
		if !s.advertises(w.End) || shrunk {
			r.broke(promisesAreKept, "%s had the window %+v, and now has %+v", t.Namespace, w, s.ChangeLog.Windows)
		}
	}
	t.windows = s.ChangeLog.Windows
}

// checkWindows reads a random moment of each window. If that fails, as after retention or the loss of an object, the status must stop
// advertising the moment.
func (r *run) checkWindows(t *tenant, s status) {
	for _, w := range s.ChangeLog.Windows {
		at, found := r.pickMoment(t, w)
		if !found {
			continue
		}
		c := pick(r.rand, t.controlPlanes)
		flag := "--at=" + at.to.UTC().Format(time.RFC3339Nano)
		r.await(statusIsTrue, func() error {
			out, err := r.plugin(t, "get", flag, "configmaps,namespaces", "--control-plane", c.prefix(), "-o", "json")
			var list struct{ Items []json.RawMessage }
			switch {
			case err == nil:
				r.must(json.Unmarshal(out, &list))
			case t.windowsMayShrink() && !r.status(t).advertises(at.to):
				return nil
			case !exitedWith(err, exitNotFound): // which means that the control plane had no data
				return fmt.Errorf("a window of %s has a moment that cannot be read: %w", t.Namespace, err)
			}
			got, decodeErr := decode(list.Items)
			r.must(decodeErr)
			want := c.history().during(at.period)
			if _, found := find(want, got); !found && err != nil {
				return err
			}
			r.expect(promisesAreKept, c, "the change log with "+flag, got, want)
			return nil
		})
	}
}

// checkHealth requires that a write succeeds while the status is Healthy.
func (r *run) checkHealth(t *tenant) {
	for began := time.Now(); ; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
		_, err := t.etcd.Load().Put(ctx, "/probe", "")
		if cancel(); err == nil || r.status(t).Health != "Healthy" {
			return
		}
		if time.Since(began) > healthLag {
			r.broke(statusIsTrue, "%s has been Healthy for %s, but a write fails: %v", t.Namespace, healthLag, err)
		}
		r.login(t)
	}
}

// checkRestarts requires that the members of a settled tenant keep running until a step disturbs them.
func (r *run) checkRestarts(t *tenant) {
	var pods []string
	for _, p := range r.memberPods(t) {
		for _, c := range p.Status.ContainerStatuses {
			pods = append(pods, fmt.Sprintf("%s (UID %s, %d restarts)", p.Name, p.UID, c.RestartCount))
		}
	}
	if t.settledPods != nil && !slices.Equal(t.settledPods, pods) {
		r.broke(settles, "the members of %s restarted without a cause: they were %v, and are %v", t.Namespace, t.settledPods, pods)
	}
	t.settledPods = pods
}

// checkQuiet watches the settled tenants for a little longer.
func (r *run) checkQuiet() {
	time.Sleep(flushInterval)
	r.checkClients()
	for _, t := range r.tenants {
		r.checkRestarts(t)
	}
}

// checkIsolation requires that the bystander has a failed backup or a gap only where a shared component was hit.
func (r *run) checkIsolation(t *tenant) {
	jobs := &backupsv1alpha1.BackupJobList{}
	r.must(t.Client.List(r.ctx, jobs, client.InNamespace(t.Namespace)))
	for _, j := range jobs.Items {
		if j.Status.Phase != backupsv1alpha1.BackupJobFailed {
			continue
		}
		if !t.disruptions.overlap(period{j.CreationTimestamp.Time, j.Status.CompletedAt.Add(time.Second)}) {
			r.broke(isolated, "BackupJob %s/%s failed: %s", t.Namespace, j.Name, j.Status.Message)
		}
	}
	for _, w := range r.status(t).ChangeLog.Windows {
		// A window ends with the last flush before the cause.
		if w.Cause != "" && !t.disruptions.overlap(period{w.End, w.End.Add(flushInterval + clockSlack)}) {
			r.broke(isolated, "the change log of %s has a gap after %s: %s", t.Namespace, w.End, w.Cause)
		}
	}
}
