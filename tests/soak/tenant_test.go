package soak

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	className     = "soak"
	mirrorName    = "soak"
	planName      = "often"
	flushInterval = 10 * time.Second
	maxCount      = 2
)

var controlPlaneNames = []string{"kubernetes-" + applicationName, "dev"}

// tenant is a namespace with an etcd and two control planes, and what the model knows of it.
type tenant struct {
	*harness.Tenant
	dataStore     string         // of its control planes
	values        map[string]any // as committed
	committed     time.Time
	etcd          atomic.Pointer[clientv3.Client]
	controlPlanes []*controlPlane
	revisions     revisionRecord

	backups     []source // manual Backups and safety snapshots, which retention keeps
	disruptions disruptions
	// faulted means that a fault has hit it since it last settled, so that an operation may fail.
	faulted bool
	// settledPods identifies the members' processes when it last settled. It is nil after a step that may restart them.
	settledPods []string
	windows     []window  // when it last settled
	lostObject  time.Time // when the store last lost one
	freedSpace  time.Time // when its etcd was last defragmented on the autoscaler's advice
	retaining   bool      // the Plan's retention is in effect
	orphans     []string  // the stored objects whose Backups were lost with the namespace
	// loggedByRelease is where its change log ended before the upgrade.
	loggedByRelease time.Time
	// firstBases has the lowest revision that a base of each change log was seen with.
	firstBases map[string]string
	// deletedChildren counts the control planes of other namespaces that were deleted from its etcd.
	deletedChildren int
	// falseHealth is set if its EtcdProtection has stayed good while no new client could connect.
	falseHealth atomic.Pointer[error]
}

// source is a Backup or a moment in the change log. Its data are those of some moment of the period.
type source struct {
	period
	backup string
}

func (t *tenant) disrupt(e effect) {
	if !t.disruptions.overlap(period{from: time.Now()}) {
		t.disruptions = append(t.disruptions, period{from: time.Now()})
	}
	t.faulted = t.faulted || e >= fault
	if e != sharedFault {
		t.settledPods = nil
	}
}

func (t *tenant) windowsMayShrink() bool { return t.retaining || !t.lostObject.IsZero() }

// pause stops all clients, and returns the time from which no further write is sent.
func (t *tenant) pause() time.Time {
	for _, c := range t.controlPlanes {
		c.pause()
	}
	return time.Now()
}

func (t *tenant) named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: t.Namespace, Name: name}
}

func (r *run) installTenants() {
	for i, name := range tenantNames {
		t := &tenant{dataStore: name, values: harness.Quick([]int{3, 1, 1}[i]), firstBases: map[string]string{}}
		t.values["changes"] = "Automatic"
		t.values["allowDowntime"] = true
		t.values["quotaBackendBytes"] = "8Mi"
		t.values["autoCompactionRetention"] = "5m"
		t.values["gitops"] = map[string]any{"enabled": true}
		t.values["autoscaling"] = map[string]any{"enabled": true, "storage": map[string]any{"maxQuota": "16Mi"}}
		maps.Copy(t.values, r.env.Values())
		var err error
		t.Tenant, err = r.env.Install(r.ctx, name, t.values)
		r.must(err)
		t.disrupt(restarts)
		r.tenants = append(r.tenants, t)
	}
	for _, t := range r.tenants {
		r.await(settles, func() error { return r.rolledOut(t) })
		r.login(t)
		for _, name := range controlPlaneNames {
			c := &controlPlane{tenant: t, name: name, schema: name, paused: true, privateKeys: map[string]string{}}
			t.controlPlanes = append(t.controlPlanes, c)
			r.createControlPlane(c)
			go c.keepWriting(r.ctx)
		}
		r.createPlan(t)
		go r.watchHealth(t)
	}
	r.settle()
}

func (r *run) createPlan(t *tenant) {
	plan := &backupsv1alpha1.Plan{ObjectMeta: t.named(planName)}
	plan.Annotations = map[string]string{
		"cozy-etcd.io/changeLog.enabled": "true", "cozy-etcd.io/changeLog.flushInterval": flushInterval.String(),
		"cozy-etcd.io/retention.maxCount": fmt.Sprint(maxCount),
		"cozy-etcd.io/retention.maxAge":   maxAge.String(), "cozy-etcd.io/retention.othersMaxAge": maxAge.String(),
	}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: harness.ReleaseName,
	}
	plan.Spec.BackupClassName = className
	plan.Spec.Schedule.Type = "cron"
	plan.Spec.Schedule.Cron = "* * * * *"
	r.must(t.Client.Create(r.ctx, plan))
}

// login replaces the tenant's etcd client, which may trust a lost CA or wait long before it connects again.
func (r *run) login(t *tenant) {
	r.await(settles, func() error {
		c, err := r.env.Login(r.ctx, t.Namespace)
		if err != nil {
			return fmt.Errorf("log in to the etcd of %s: %w", t.Namespace, err)
		}
		r.Cleanup(func() { _ = c.Close() })
		if previous := t.etcd.Swap(c); previous != nil {
			_ = previous.Close()
		}
		return nil
	})
}

func (r *run) members(t *tenant) (names []string) {
	list := &etcdv1alpha2.EtcdMemberList{}
	r.must(t.Client.List(r.ctx, list, client.InNamespace(t.Namespace)))
	for _, m := range list.Items {
		names = append(names, m.Name)
	}
	return names
}

// stopMember keeps a member down until start is called.
func (r *run) stopMember(t *tenant, member string) (start func() error) {
	start, err := r.env.StopMember(r.ctx, t.Namespace, member)
	r.must(err)
	return start
}

func (r *run) memberPods(t *tenant) []corev1.Pod {
	list := &corev1.PodList{}
	r.must(t.Client.List(r.ctx, list, client.InNamespace(t.Namespace), client.HasLabels{etcdv1alpha2.LabelRole}))
	return list.Items
}

func mergePatch(format string, args ...any) client.Patch {
	return client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))
}

var withoutFinalizers = mergePatch(`{"metadata":{"finalizers":null}}`)

// deleteAndWait deletes an object, and waits until it is gone or replaced.
func (r *run) deleteAndWait(t *tenant, o client.Object) {
	r.must(client.IgnoreNotFound(t.Client.Get(r.ctx, client.ObjectKeyFromObject(o), o)))
	uid := o.GetUID()
	r.must(client.IgnoreNotFound(t.Client.Delete(r.ctx, o)))
	r.await(settles, func() error {
		if err := t.Client.Get(r.ctx, client.ObjectKeyFromObject(o), o); err != nil || o.GetUID() != uid {
			return client.IgnoreNotFound(err)
		}
		return fmt.Errorf("%T %s is not deleted; its finalizers are %v", o, client.ObjectKeyFromObject(o), o.GetFinalizers())
	})
}

// Exit codes of the plugin.
const (
	exitKilled   = -1 // as package os reports a signal
	exitNegative = 3
	exitNotFound = 5
)

// exitError is a command of the plugin that did not succeed.
type exitError struct {
	args   []string
	code   int
	output string
	stdout string
}

func (e *exitError) Error() string {
	return fmt.Sprintf("%q exited with %d:\n%s", strings.Join(e.args, " "), e.code, e.output)
}

func exitedWith(err error, code int) bool {
	exit, ok := errors.AsType[*exitError](err)
	return ok && exit.code == code
}

// plugin runs a command in the tenant's namespace, and returns its standard output.
func (r *run) plugin(t *tenant, args ...string) ([]byte, error) {
	r.Helper()
	return r.awaitPlugin(r.startPlugin(t, args...))
}

// pluginCall is a command of the plugin that runs in the background. Its results are set once ended is closed.
type pluginCall struct {
	cmd   *exec.Cmd
	ended chan struct{}

	stdout, stderr bytes.Buffer
	err            error
	timedOut       bool
}

func (r *run) startPlugin(t *tenant, args ...string) *pluginCall {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.ctx, r.patience)
	call := &pluginCall{
		cmd:   r.env.Plugin(ctx, slices.Concat(args, []string{"-n", t.Namespace})...),
		ended: make(chan struct{}),
	}
	call.cmd.Stdout = &call.stdout
	call.cmd.Stderr = &call.stderr
	if err := call.cmd.Start(); err != nil {
		cancel()
		r.must(err)
	}
	go func() {
		defer close(call.ended)
		defer cancel()
		call.err = call.cmd.Wait()
		call.timedOut = ctx.Err() != nil
	}()
	return call
}

// awaitPlugin waits until a command has ended, and returns its standard output.
func (r *run) awaitPlugin(call *pluginCall) ([]byte, error) {
	r.Helper()
	<-call.ended
	if _, exited := errors.AsType[*exec.ExitError](call.err); !exited {
		r.must(call.err)
		return call.stdout.Bytes(), nil
	}
	err := &exitError{
		args:   call.cmd.Args[1:],
		code:   call.cmd.ProcessState.ExitCode(),
		output: call.stderr.String() + call.stdout.String(),
		stdout: call.stdout.String(),
	}
	if call.timedOut {
		r.timedOut(settles, err)
	}
	return call.stdout.Bytes(), err
}

// status is the output of the command "status".
type status struct {
	Health, Protection string
	Problems           []string
	Operations         []operation
	Alarms             []struct{ Type string }
	Autoscaler         struct{ Problems []string }
	Mirror             struct{ PendingBackups int }
	ChangeLog          struct {
		Reason  string
		Through time.Time
		Windows []window
	}
}

type operation struct {
	Kind, Name, Phase, Message string
	Since                      time.Time
}

type window struct {
	Start, End time.Time
	Cause      string
}

// calm reports whether the only operations are backups that began at or after a time.
func (s status) calm(since time.Time) bool {
	return !slices.ContainsFunc(s.Operations, func(o operation) bool { return o.Kind != "BackupJob" || o.Since.Before(since) })
}

func (s status) advertises(moment time.Time) bool {
	return slices.ContainsFunc(s.ChangeLog.Windows, func(w window) bool { return !moment.Before(w.Start) && !moment.After(w.End) })
}

func (r *run) status(t *tenant) (s status) {
	out, err := r.plugin(t, "status", "-o", "json")
	if err != nil && !exitedWith(err, exitNegative) {
		r.broke(statusIsTrue, "%v", err)
	}
	r.must(json.Unmarshal(out, &s))
	return s
}
