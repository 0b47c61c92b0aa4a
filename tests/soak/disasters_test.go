package soak

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	// mirrorLag is how far the manual allows a mirror's change log to be behind the primary one.
	mirrorLag = 5*flushInterval + clockSlack
	// writerLag is how far the manual allows the change log of a Protected etcd to be behind.
	writerLag = 3 * time.Minute
	// keysLag is how long new keys may be in no Backup: a minute until one is requested, and another to store it.
	keysLag = 2 * time.Minute
)

// awaitProtected ends the faults, and waits until the status promises a recovery. It returns the time up to which no write may be lost.
// Unless the disaster is sudden, the tenant settles first.
func (r *run) awaitProtected(t *tenant, sudden bool) (through time.Time) {
	r.awaitFaults()
	// The status may not know of a lost object yet, so a base after it is needed too.
	r.await(settles, func() error {
		if !slices.ContainsFunc(r.backups(t), func(b backupsv1alpha1.Backup) bool {
			return b.Annotations[backupsv1alpha1.AnnotationChangeLog] != "" && b.Spec.TakenAt.After(t.lostObject)
		}) {
			return fmt.Errorf("%s has no new base", t.Namespace)
		}
		return nil
	})
	if sudden && t.lostObject.IsZero() { // a lost segment keeps the status from Protected for two days
		return r.awaitFirstProtected(t)
	}
	s := r.awaitSettled(t, time.Now())
	if s.Protection != "Protected" && (s.Protection != "ChangeLogBehind" || !t.reportsLostSegment(s)) {
		r.broke(statusIsTrue, "%s has no problem, but its protection is %s", t.Namespace, s.Protection)
	}
	return s.ChangeLog.Through
}

// sudden is true for the steps with an even seed.
func (r *run) sudden() bool { return r.done.lines[len(r.done.lines)-1].seed%2 == 0 }

// awaitFirstProtected trusts the status Protected, and returns the start of the documented RPO. It also waits for the members, because
// a disaster must know which there are.
func (r *run) awaitFirstProtected(t *tenant) (through time.Time) {
	r.await(settles, func() error {
		now := time.Now()
		s := r.status(t)
		r.followRemedies(t, s)
		if s.Protection != "Protected" || s.Health != "Healthy" || !s.calm(time.Time{}) {
			return fmt.Errorf("%s has the status %+v", t.Namespace, s)
		}
		through = latest(s.ChangeLog.Through, t.moment(now.Add(-flushInterval)).from, now.Add(-writerLag))
		return r.rolledOut(t)
	})
	return through
}

// loseMembers stops members for good, and erases their volumes.
func (r *run) loseMembers(t *tenant, members []string) {
	for _, name := range members {
		r.stopMember(t, name)
	}
	for _, name := range members {
		r.must(r.env.EraseVolume(r.ctx, t.Namespace, name))
	}
}

// checkRecovered requires the data of some moment of the period.
func (r *run) checkRecovered(t *tenant, began time.Time, promised period) {
	r.login(t)
	for _, c := range t.controlPlanes {
		r.checkRestored(c, began, c.data.during(promised))
		c.resume()
	}
}

func loseVolumes(r *run, t *tenant) {
	through := r.awaitProtected(t, r.sudden())
	r.loseMembers(t, r.members(t))
	r.restoreLatest(t, through)
}

func (r *run) restoreLatest(t *tenant, through time.Time) {
	began := t.pause()
	args := append([]string{"restore", "--to=latest", "--yes", "--skip-dry-run", "--name", r.jobName()}, r.replaceAll(t)...)
	if _, err := r.plugin(t, args...); err != nil {
		r.broke(promisesAreKept, "%v", err)
	}
	r.checkRecovered(t, began, period{through.Add(-clockSlack), began})
}

// loseQuorum loses all members but one, which is sometimes far behind. Either way, what the change log has must not be lost.
func loseQuorum(r *run, t *tenant) {
	through := r.awaitProtected(t, r.sudden())
	members := r.members(t)
	if len(members) < 3 {
		return
	}
	survivor := pick(r.rand, members)
	start := func() error { return nil }
	if r.rand.IntN(3) == 0 {
		r.logf("%s falls behind", survivor)
		start = r.stopMember(t, survivor)
		time.Sleep(3*flushInterval + clockSlack)
		through = r.status(t).ChangeLog.Through
	}
	loss := r.loseAllBut(t, survivor, through)
	r.must(start())
	r.awaitNoQuorum(t)
	r.recoverQuorum(t, loss, noFaults())
}

// quorumLoss is what the model knows of a lost quorum. No write before through may be lost, and none was sent after at.
type quorumLoss struct {
	survivor    string
	through, at time.Time
}

// loseAllBut loses the other members, and pauses the clients.
func (r *run) loseAllBut(t *tenant, survivor string, through time.Time) quorumLoss {
	r.loseMembers(t, slices.DeleteFunc(r.members(t), func(name string) bool { return name == survivor }))
	return quorumLoss{survivor: survivor, through: through, at: t.pause()}
}

// loseSettledQuorum lets a tenant settle, and then loses all members but one. It does nothing to a single member.
func (r *run) loseSettledQuorum(t *tenant) (loss quorumLoss, lost bool) {
	through := r.awaitProtected(t, false)
	members := r.members(t)
	if len(members) < 3 {
		return quorumLoss{}, false
	}
	loss = r.loseAllBut(t, pick(r.rand, members), through)
	r.awaitNoQuorum(t)
	return loss, true
}

func (r *run) awaitNoQuorum(t *tenant) {
	r.await(statusIsTrue, func() error {
		if health := r.status(t).Health; health != "NoQuorum" {
			return fmt.Errorf("%s has lost its quorum, but is %s", t.Namespace, health)
		}
		return nil
	})
}

// proposeQuorumRecovery creates a request, and waits for its proposal. stale means that the survivor is too far behind.
func (r *run) proposeQuorumRecovery(t *tenant, name string) (request *opsv1alpha1.EtcdOpsRequest, stale bool) {
	request = &opsv1alpha1.EtcdOpsRequest{ObjectMeta: t.named(name)}
	request.Spec.Type = opsv1alpha1.RecoverFromQuorumLoss
	request.Spec.BackupClassName = className
	request.Spec.ClusterRef.Name = harness.ReleaseName
	r.must(t.Client.Create(r.ctx, request))
	var ready *metav1.Condition
	r.await(settles, func() error {
		r.must(t.Client.Get(r.ctx, client.ObjectKeyFromObject(request), request))
		// The request still sees a quorum until the survivor has failed its readiness probes.
		ready = meta.FindStatusCondition(request.Status.Conditions, backupsv1alpha1.ConditionReady)
		if phase := request.Status.Phase; !phase.Terminal() && (phase != opsv1alpha1.Proposed || ready.Reason == opsv1alpha1.ReasonQuorumThere) {
			return fmt.Errorf("the quorum recovery of %s is %s: %s", t.Namespace, phase, request.Status.Message)
		}
		return nil
	})
	return request, ready.Reason == opsv1alpha1.ReasonMemberStale
}

// recoverQuorum recovers from the survivor, or restores if that is too far behind. If a request fails during a fault,
// the user creates another once the faults have ended.
func (r *run) recoverQuorum(t *tenant, loss quorumLoss, faults *recoveryFaults) {
	for attempt := 1; ; attempt++ {
		request, stale := r.proposeQuorumRecovery(t, fmt.Sprint(r.jobName(), "-attempt-", attempt))
		if stale {
			r.logf("denied: %s", request.Status.Message)
			r.restoreLatest(t, loss.through)
			r.must(t.Client.Delete(r.ctx, request))
			return
		}
		err := r.runDisturbed(t, faults, "ops", "approve", request.Name, "--yes", "--member", loss.survivor)
		if err == nil {
			r.checkRecovered(t, loss.at, period{from: loss.through.Add(-clockSlack), to: loss.at})
			return
		}
		if !r.excuseFailure(faults, err) {
			r.broke(promisesAreKept, "%v\nThe request was %s: %s", err, request.Status.Phase, request.Status.Message)
		}
		r.deleteAndWait(t, request)
	}
}

// loseNamespace deletes the namespace, and recovers it from the bucket. If that is lost too, it uses the mirror. In half of the cases,
// Kamaji deletes the control planes' data first, so that the change log ends with an emptied etcd.
func (r *run) loseNamespace(t *tenant, withBucket bool, faults *recoveryFaults) {
	// Protected allows a mirror to be six hours behind.
	promised := period{from: r.awaitProtected(t, r.sudden() && !withBucket).Add(-clockSlack)}
	if withBucket {
		promised = t.disruptions.extend(period{from: promised.from.Add(-mirrorLag)}, flushInterval)
	}
	emptied := r.rand.IntN(2) == 0
	cluster, err := t.Cluster(r.ctx)
	r.must(err)
	r.logf("emptied first: %t", emptied)
	if !emptied {
		r.loseMembers(t, r.members(t))
	}
	promised.to = t.pause()
	r.env.ResetCredentials(t.Namespace) // recover needs them for its advice on the deletion
	r.deleteNamespace(t, emptied)
	t.backups = nil
	t.windows = nil
	t.retaining = false
	t.orphans, err = r.env.Stored(r.ctx, t.Namespace)
	r.must(err)
	if withBucket {
		for _, key := range t.orphans {
			r.must(r.env.DeleteStored(r.ctx, key))
		}
	} else { // without a mirror, the user installs the etcd, with the quota that it had grown to
		t.values["quotaBackendBytes"] = fmt.Sprint(*cluster.Spec.Options.QuotaBackendBytes)
		_, err = r.env.Install(r.ctx, t.Namespace, t.values)
		r.must(err)
		r.await(settles, func() error { return r.rolledOut(t) })
	}

	lost := promised.to
	r.recoverTenant(t, withBucket, faults)
	r.login(t)
	for _, c := range t.controlPlanes {
		recovered := r.checkRestored(c, lost, c.data.during(promised))
		r.checkKeys(c, recovered, promised, lost)
		c.setCA(lost, "")
		if r.storedCA(c) != "" || c == t.controlPlanes[0] {
			r.createControlPlane(c)
		}
	}
	r.commit(t)
	r.createPlan(t)
}

// deleteNamespace removes the finalizers in the namespace only with the commands that "recover" prints.
func (r *run) deleteNamespace(t *tenant, emptied bool) {
	namespace := &corev1.Namespace{Name: t.Namespace}
	if emptied {
		for _, c := range t.controlPlanes {
			r.deleteAndWait(t, c.object())
		}
	} else {
		r.must(t.Client.Delete(r.ctx, namespace))
	}
	r.await(settles, func() error {
		left := removeTenant(r.ctx, t.Client, t.Namespace)
		if t.Client.Get(r.ctx, client.ObjectKeyFromObject(namespace), namespace) != nil || namespace.DeletionTimestamp == nil {
			return left
		}
		_, refusal := r.plugin(t, append([]string{"recover", "--dry-run"}, r.env.RecoverFlags(false)...)...)
		for _, m := range patchAdvice.FindAllStringSubmatch(fmt.Sprint(refusal), -1) {
			r.logf("%s", m[0])
			o := map[string]client.Object{"secret": &corev1.Secret{}, "tenantcontrolplane": &kamajiv1alpha1.TenantControlPlane{}}[m[1]]
			o.SetName(m[2])
			o.SetNamespace(m[4])
			r.must(client.IgnoreNotFound(t.Client.Patch(r.ctx, o, mergePatch("%s", m[3]))))
		}
		return errors.Join(left, refusal)
	})
}

// removeTenant deletes a tenant's release and then its namespace. It returns an error until both are gone.
// It removes the finalizer of the DataStore, which stays for good before Kamaji 26.4.4-edge.
func removeTenant(ctx context.Context, c client.Client, namespace string) error {
	store := &kamajiv1alpha1.DataStore{}
	if err := c.Get(ctx, client.ObjectKey{Name: namespace}, store); err == nil && store.DeletionTimestamp != nil {
		return errors.Join(errors.New("the DataStore exists"), c.Patch(ctx, store, withoutFinalizers))
	}
	for _, o := range []client.Object{
		&fluxv2.HelmRelease{Namespace: namespace, Name: harness.ReleaseName},
		&corev1.Namespace{Name: namespace},
	} {
		if err := c.Delete(ctx, o); !apierrors.IsNotFound(err) {
			return errors.Join(fmt.Errorf("%T %s is not deleted", o, client.ObjectKeyFromObject(o)), err)
		}
	}
	return nil
}

var (
	patchAdvice = regexp.MustCompile(`kubectl patch (secret|tenantcontrolplane) (\S+) --type=merge -p '(\S+)' -n ([\w-]+)`)

	successorAdvice  = adviceTo("get the last .*")
	leaveOutAdvice   = adviceTo("leave out .*")
	olderStateAdvice = adviceTo("recover .* without its newer data")
	finishAdvice     = adviceTo("give .* its data, once you have created it")
)

// adviceTo matches the arguments of the command that "recover" prints for a purpose.
func adviceTo(purpose string) *regexp.Regexp {
	return regexp.MustCompile(`To ` + purpose + `, run:\n +kubectl cozy-etcd (.+)`)
}

// recoverTenant runs "recover" for the tenant's own control planes, and then the commands that it prints. The user
// keeps recreated control planes, leaves out children that were deleted on purpose, and accepts the offered state after
// a recent restore or the loss of the bucket.
func (r *run) recoverTenant(t *tenant, fromMirror bool, faults *recoveryFaults) {
	acceptable := []*regexp.Regexp{successorAdvice}
	if t.deletedChildren > 0 {
		acceptable = append(acceptable, leaveOutAdvice)
	}
	acceptable = append(acceptable, olderStateAdvice)
	if !fromMirror {
		acceptable = append(acceptable, finishAdvice)
	}

	args := append([]string{"recover", "--yes", t.includeAll()}, r.env.RecoverFlags(fromMirror)...)
	for {
		err := r.runRecover(t, faults, args)
		if err == nil {
			return
		}
		refusal, exited := errors.AsType[*exitError](err)
		i := slices.IndexFunc(acceptable, func(advice *regexp.Regexp) bool {
			return exited && advice.MatchString(refusal.output)
		})
		if i < 0 {
			r.broke(promisesAreKept, "%v", err)
		}

		if acceptable[i] == finishAdvice {
			r.createStoppedControlPlanes(t, refusal.stdout)
		}
		advice := acceptable[i].FindStringSubmatch(refusal.output)
		r.logf("following the advice %q, because %v", advice[0], err)
		args = strings.Fields(strings.ReplaceAll(advice[1], "'", ""))
		if acceptable[i] == successorAdvice {
			ofChild := func(arg string) bool { return strings.Contains(arg, ":"+childNamespace(t.Namespace)+"/") }
			args = slices.DeleteFunc(args, ofChild)
		}
		acceptable = slices.Delete(acceptable, i, i+1)
	}
}

// createStoppedControlPlanes creates those of the printed control planes that wait for a live restore.
func (r *run) createStoppedControlPlanes(t *tenant, manifests string) {
	objects, err := harness.Parse(manifests)
	r.must(err)
	for _, o := range objects {
		if o.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor] != "" {
			r.await(settles, func() error { return client.IgnoreAlreadyExists(t.Client.Create(r.ctx, o)) })
		}
	}
}

// runRecover runs "recover". The user repeats it after it has failed during a fault.
func (r *run) runRecover(t *tenant, faults *recoveryFaults, args []string) error {
	for {
		err := r.runDisturbed(t, faults, args...)
		if err == nil {
			return nil
		}
		if !r.excuseFailure(faults, err) {
			return err
		}
	}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// checkKeys requires the CA that the control plane had with the recovered data. One that was new at the disaster may be missing.
func (r *run) checkKeys(c *controlPlane, recovered version, promised period, lost time.Time) {
	then := period{latest(recovered.from, promised.from), promised.to}
	if !recovered.to.IsZero() && recovered.to.Before(then.to) {
		then.to = recovered.to
	}
	got := r.storedCA(c)
	want, known := c.privateKeys[got]
	if known && r.storedPrivateKeys(c) != want {
		r.broke(promisesAreKept, "%s was recovered without the CA key or the service-account key that it had with its CA", c)
	}
	for _, v := range c.cas.during(then) {
		if got == v.state[rootCAKey] || got == "" && lost.Sub(v.from) < keysLag {
			return
		}
	}
	r.broke(promisesAreKept, "%s was recovered with the data of %s, but without its CA of that time. It has a CA: %t; one of its own: %t",
		c, then, got != "", known)
}
