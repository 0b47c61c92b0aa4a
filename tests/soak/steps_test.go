package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// effect is what the rules must allow for, from a step until the next "settle".
type effect int

const (
	harmless    effect = iota
	restarts           // the tenant's members may restart, and its change log may have a gap
	fault              // in addition, its operations may fail if they change nothing
	sharedFault        // the operations of all tenants may fail, and their logs may have gaps, but no member restarts
)

// step is one thing that happens to a tenant. It takes its choices from r.rand, and does nothing if it does not apply.
type step struct {
	name   string
	weight int // how often a seed chooses it
	effect effect
	do     func(*run, *tenant)
}

var steps = []step{
	{"backup", 3, harmless, backUp},
	{"restore-replace", 4, restarts, restoreReplace},
	{"restore-live", 1, harmless, restoreLive},
	{"restore-control-plane", 3, harmless, restoreControlPlane},
	{"restore-namespace", 3, harmless, restoreNamespace},
	{"edit-values", 3, restarts, editValues},
	{"create-or-delete-control-plane", 2, harmless, createOrDeleteControlPlane},
	{"recreate-control-plane", 2, harmless, recreateControlPlane},
	{"rotate-ca", 3, harmless, rotateCA},
	{"pass-hour", 2, harmless, passHour},
	{"pass-days", 2, harmless, passDays},

	{"rotate-credentials", 1, fault, rotateCredentials},
	{"kill-controller", 4, sharedFault, func(r *run, _ *tenant) { r.kill(controller) }},
	{"kill-writer", 3, sharedFault, func(r *run, _ *tenant) { r.kill(writer) }},
	{"kill-member", 3, fault, killMember},
	{"fill-etcd", 2, fault, fillEtcd},
	{"slow-store", 1, sharedFault, slowStore},
	{"stop-store", 2, sharedFault, stopStore},
	{"add-quota", 2, fault, addQuota},
	{"add-policy", 2, fault, addPolicy},

	{"lose-object", 2, restarts, loseObject},
	{"lose-quorum", 2, restarts, loseQuorum},
	{"lose-volumes", 1, restarts, loseVolumes},
	{"lose-namespace", 2, restarts, func(r *run, t *tenant) { r.loseNamespace(t, false, noFaults()) }},
	{"lose-bucket", 2, restarts, func(r *run, t *tenant) { r.loseNamespace(t, true, noFaults()) }},

	{"expire-certificate", 0, fault, expireCertificate},
	{"stop-operator", 0, sharedFault, stopOperator},
	{"withdraw-sharing", 0, harmless, withdrawSharing},
	{"block-restore", 0, restarts, blockRestore},
	{"block-quorum-recovery", 0, restarts, blockQuorumRecovery},
	{"block-migration", 0, fault, blockMigration},

	{"undelete", 0, harmless, undelete},
	{"restore-application", 0, harmless, restoreApplication},
	{"restore-predecessor", 0, harmless, restorePredecessor},
	{"kill-workers", 0, fault, killWorkers},
	{"disturb-quorum-recovery", 0, restarts, disturbQuorumRecovery},
	{"disturb-recover", 0, restarts, disturbRecover},
	{"disturb-recover-from-mirror", 0, restarts, disturbRecoverFromMirror},
	{"upgrade", 0, sharedFault, upgrade},
	{"switch-to-private-store", 0, sharedFault, switchToPrivateStore},
	{"restore-released-log", 0, harmless, restoreReleasedLog},
	{"restore-released-backup", 0, restarts, restoreReleasedBackup},
	{"settle", 0, harmless, settleAndDryRun},
}

// outages are the steps that last until the status or a refusal shows them. Each gets a round of its own.
var outages = []string{
	"expire-certificate", "stop-operator", "withdraw-sharing",
	"block-restore", "block-quorum-recovery", "block-migration",
}

// variants replace a step whose seed is odd, except in a run of a release. So a seed keeps the steps that found a fault of that release.
var variants = map[string]string{
	"restore-namespace":      "undelete",
	"restore-control-plane":  "restore-application",
	"recreate-control-plane": "restore-predecessor",
	"kill-member":            "kill-workers",
	"lose-quorum":            "disturb-quorum-recovery",
	"lose-namespace":         "disturb-recover",
	"lose-bucket":            "disturb-recover-from-mirror",
}

func stepNamed(name string) step {
	if i := slices.IndexFunc(steps, func(s step) bool { return s.name == name }); i >= 0 {
		return steps[i]
	}
	return step{}
}

// operate runs a command that creates a job, and returns the job's name. If it fails during a fault, the user repeats it once the faults
// have ended, and then it must succeed. It returns "" if the user gives up, because the source has gone.
func (r *run) operate(t *tenant, from source, args ...string) (name string) {
	r.Helper()
	for _, name = range []string{r.jobName(), r.jobName() + "-again"} {
		_, err := r.plugin(t, append(args, "--name", name)...)
		switch {
		case err == nil:
			return name
		case from.backup == "" && !from.to.IsZero() && t.windowsMayShrink() && !r.status(t).advertises(from.to):
			r.logf("the window has gone meanwhile: %v", err)
			return ""
		case !exitedWith(err, exitNegative) || !t.faulted || name != r.jobName():
			r.broke(promisesAreKept, "%v", err)
		}
		r.logf("failed during a fault: %v", err)
		if t.lostObject.After(t.disruptions[len(t.disruptions)-1].from) {
			return ""
		}
		r.awaitFaults()
		r.awaitSettled(t, time.Time{}) // the change log of paused clients need not advance
	}
	return ""
}

// jobName returns a name that no other step uses.
func (r *run) jobName() string { return fmt.Sprint("step-", len(r.done.lines)) }

// settleAndDryRun settles all tenants. A dry run takes seconds, so only the round's tenant gets one.
func settleAndDryRun(r *run, t *tenant) {
	r.settle()
	r.checkRestorable(t)
}

func backUp(r *run, t *tenant) {
	began := time.Now()
	if name := r.operate(t, source{}, "backup", "--wait", "--class", className); name != "" {
		t.backups = append(t.backups, source{period{began, time.Now()}, name})
	}
}

// pickSource returns a Backup, or more often a moment in a window. If the restore needs control planes, each of them must have been
// running with all its namespaces then, and must exist now.
func (r *run) pickSource(t *tenant, needed ...*controlPlane) (source, bool) {
	all := slices.Clone(t.backups)
	for _, w := range r.status(t).ChangeLog.Windows {
		for range 5 {
			if moment, found := r.pickMoment(t, w); found {
				all = append(all, moment)
			}
		}
	}
	for _, c := range needed {
		all = slices.DeleteFunc(all, func(s source) bool {
			versions := slices.Concat(c.cas.during(s.period), c.history().during(s.period))
			return !c.exists() || slices.ContainsFunc(versions, func(v version) bool { return len(v.state) == 0 })
		})
	}
	if len(all) == 0 {
		r.logf("nothing to restore")
		return source{}, false
	}
	return pick(r.rand, all), true
}

// restoreReplace also makes its safety snapshot a source for later steps. After a fault, there may be none.
func restoreReplace(r *run, t *tenant) {
	from, found := r.pickSource(t)
	if !found {
		return
	}
	paused := t.pause()
	if r.restore(t, from, t.controlPlanes, selection{}, r.replaceAll(t)...) && !t.faulted {
		t.backups = append(t.backups, source{period{paused, paused}, r.jobName()})
	}
}

func restoreLive(r *run, t *tenant) {
	if from, found := r.pickSource(t, t.controlPlanes...); found {
		r.restore(t, from, t.controlPlanes, selection{}, "--method=Live", t.includeAll())
	}
}

func restoreControlPlane(r *run, t *tenant) {
	c := pick(r.rand, t.controlPlanes)
	if from, found := r.pickSource(t, c); found {
		r.restore(t, from, []*controlPlane{c}, selection{}, "--control-plane="+c.String())
	}
}

func restoreNamespace(r *run, t *tenant) {
	c := pick(r.rand, t.controlPlanes)
	part := selection{namespace: pick(r.rand, namespaces), addOnly: r.rand.IntN(2) == 0}
	if from, found := r.pickSource(t, c); found {
		r.restore(t, from, []*controlPlane{c}, part,
			"--control-plane="+c.String(), "--only-namespace="+part.namespace, fmt.Sprint("--add-only=", part.addOnly))
	}
}

// includeAll returns the flag that also restores recreated control planes.
func (t *tenant) includeAll() string {
	return fmt.Sprintf("--include-control-planes=%s,%s", t.controlPlanes[0], t.controlPlanes[1])
}

// replaceAll returns the flags of a Replace that also restores recreated control planes, and empties newer ones. A release may lack the
// second flag.
func (r *run) replaceAll(t *tenant) []string {
	if l, isLocal := r.env.(*local); isLocal && l.upgrade != nil {
		return []string{t.includeAll()}
	}
	return []string{t.includeAll(), fmt.Sprintf("--empty-control-planes=%s,%s", t.controlPlanes[0], t.controlPlanes[1])}
}

// restore pauses the clients of the restored control planes, and checks the result. The others keep writing, and must lose nothing.
func (r *run) restore(t *tenant, from source, restored []*controlPlane, part selection, flags ...string) bool {
	for _, c := range restored {
		c.pause()
		defer c.resume()
	}
	args := append([]string{"restore", from.argument(), "--yes", "--skip-dry-run"}, flags...)
	r.logf("%s", strings.Join(args, " "))
	began := time.Now()
	if r.operate(t, from, args...) == "" {
		return false
	}
	r.login(t)
	for _, c := range restored {
		r.checkRestored(c, began, part.restored(c.data.current(), c.data.during(from.period)))
	}
	return true
}

func (s source) argument() string {
	if s.backup != "" {
		return s.backup
	}
	return "--to=" + s.to.UTC().Format(time.RFC3339Nano)
}

// editValues commits a change, and does not wait for the rollout.
func editValues(r *run, t *tenant) {
	switch r.rand.IntN(4) {
	case 0:
		t.values["replicas"] = 4 - t.values["replicas"].(int) // between 1 and 3
	case 1:
		t.values["resources"] = map[string]any{"cpu": fmt.Sprint(500+r.rand.IntN(500), "m")}
	default:
		t.values["autoCompactionRetention"] = fmt.Sprint(1+r.rand.IntN(30), "m")
	}
	r.commit(t)
}

func (r *run) commit(t *tenant) {
	t.committed = time.Now()
	r.must(t.SetValues(r.ctx, t.values))
}

func createOrDeleteControlPlane(r *run, t *tenant) {
	if c := t.controlPlanes[1]; c.exists() {
		r.deleteControlPlane(c)
	} else {
		r.createControlPlane(c)
	}
}

func recreateControlPlane(r *run, t *tenant) {
	if c := pick(r.rand, t.controlPlanes); c.exists() {
		r.deleteControlPlane(c)
		r.createControlPlane(c)
	}
}

func rotateCA(r *run, t *tenant) {
	if c := pick(r.rand, t.controlPlanes); c.exists() {
		began := time.Now()
		r.deleteAndWait(t, c.caSecret())
		r.issueKeys(c, began)
	}
}

func rotateCredentials(r *run, t *tenant) {
	revoke, err := r.env.RotateCredentials(r.ctx, t.Namespace)
	r.must(err)
	r.endLater(revoke)
}

// kill kills a program during one of the next steps, and starts it again up to 15 seconds later.
func (r *run) kill(p program) { r.killWithin(p, 8*time.Second) }

func (r *run) killWithin(p program, limit time.Duration) {
	downtime := r.upTo(15 * time.Second)
	restart := func() error { return r.env.Kill(r.ctx, p, downtime) }
	r.after(r.upTo(limit), func() error {
		if p == controller {
			return r.restartController(restart)
		}
		return restart()
	})
}

func slowStore(r *run, _ *tenant) { r.endLater(r.env.SlowStore()) }
func stopStore(r *run, _ *tenant) { r.endLater(r.env.StopStore()) }

func killMember(r *run, t *tenant) {
	if members := r.members(t); len(members) > 0 {
		r.endLater(r.stopMember(t, pick(r.rand, members)))
	}
}

const fillerPrefix = "/filler/"

// fillEtcd writes more than the first quota, or until etcd refuses. If the autoscaler cannot make space, followRemedies deletes the keys.
func fillEtcd(r *run, t *tenant) {
	value := strings.Repeat("x", 256<<10)
	for n := range 40 {
		ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
		_, err := t.etcd.Load().Put(ctx, fmt.Sprint(fillerPrefix, r.jobName(), "/", n), value)
		if cancel(); err != nil {
			r.logf("filling ends after %d keys: %v", n, err)
			return
		}
	}
}

func (r *run) deleteFiller(t *tenant) error {
	ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
	defer cancel()
	_, err := t.etcd.Load().Delete(ctx, fillerPrefix, clientv3.WithPrefix())
	return err
}

// addQuota puts the namespace above a ResourceQuota. It writes the usage too, because a quota controller may be absent or slow.
func addQuota(r *run, t *tenant) {
	quota := &corev1.ResourceQuota{ObjectMeta: t.named(r.jobName())}
	quota.Spec.Hard = corev1.ResourceList{corev1.ResourcePods: resource.MustParse("1")}
	r.must(t.Client.Create(r.ctx, quota))
	r.must(t.Client.Status().Patch(r.ctx, quota, mergePatch(`{"status":{"hard":{"pods":"1"},"used":{"pods":"%d"}}}`, len(r.members(t))+2)))
	r.endLater(func() error { return t.Client.Delete(r.ctx, quota) })
}

// policyLabel marks the admission policies of the test.
const policyLabel = "cozy-etcd.io/test-cluster"

// limitsPolicy requires a memory limit, which the init container of a restored member lacks.
const limitsPolicy = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: soak-%[1]s}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[2]s}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
  validations:
    - expression: object.spec.?initContainers.orValue([]).all(c, c.?resources.?limits.?memory.hasValue())
      message: init containers need a memory limit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: soak-%[1]s}
spec: {policyName: soak-%[1]s, validationActions: [Deny]}
`

// addPolicy adds a policy that stays until an operation has failed or the round ends, so no restore can outwait it.
func addPolicy(r *run, t *tenant) {
	objects, err := harness.Parse(fmt.Sprintf(limitsPolicy, r.jobName(), t.Namespace))
	r.must(err)
	for _, o := range objects {
		o.SetLabels(map[string]string{policyLabel: "true"})
		r.must(t.Client.Create(r.ctx, o))
	}
	r.lasting = append(r.lasting, func() error {
		return errors.Join(t.Client.Delete(r.ctx, objects[1]), t.Client.Delete(r.ctx, objects[0]))
	})
}

// loseObject deletes a segment, or a snapshot that has a copy. The controller may take a day to notice that, so the step also does what
// the manual says makes it look at once: it asks for a verification, or runs a RestoreJob.
func loseObject(r *run, t *tenant) {
	r.awaitProtected(t, false)
	keys, err := r.env.Stored(r.ctx, t.Namespace)
	r.must(err)
	segments := slices.DeleteFunc(keys, func(key string) bool { return !strings.HasSuffix(key, ".seg") })
	copied := slices.DeleteFunc(r.backups(t), func(b backupsv1alpha1.Backup) bool {
		return b.Labels[mirrorv1alpha1.LabelMirror] != mirrorv1alpha1.StateCopied || b.Status.Phase != backupsv1alpha1.BackupReady
	})
	if len(segments) == 0 || len(copied) == 0 {
		return
	}
	backup := pick(r.rand, copied)
	t.lostObject = time.Now()
	t.faulted = true
	if r.rand.IntN(2) == 0 {
		r.logf("deleting the snapshot of %s", backup.Name)
		r.must(r.env.DeleteStored(r.ctx, storedKey(backup)))
		verify := mergePatch(`{"metadata":{"annotations":{%q:"now"}}}`, backupsv1alpha1.AnnotationNextVerification)
		r.must(client.IgnoreNotFound(t.Client.Patch(r.ctx, &backup, verify)))
		return
	}
	segment := pick(r.rand, segments)
	r.logf("deleting %s", segment)
	r.must(r.env.DeleteStored(r.ctx, segment))
	_, _ = r.plugin(t, "restore", backup.Name, "--dry-run", t.includeAll()) // its outcome does not matter
}

func (r *run) backups(t *tenant) []backupsv1alpha1.Backup {
	list := &backupsv1alpha1.BackupList{}
	r.must(t.Client.List(r.ctx, list, client.InNamespace(t.Namespace)))
	return slices.DeleteFunc(list.Items, func(b backupsv1alpha1.Backup) bool { return backupstrategy.KindOf(&b).IsReference() })
}

// storedKey returns the key in the URI s3://BUCKET/KEY of a Backup.
func storedKey(b backupsv1alpha1.Backup) string {
	if b.Status.Artifact == nil {
		return ""
	}
	_, key, _ := strings.Cut(strings.TrimPrefix(b.Status.Artifact.URI, "s3://"), "/")
	return key
}
