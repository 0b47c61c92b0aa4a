package soak

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	// verdictLag is how long a verdict may be wrong: the two minutes that the manual allows, and a margin for a busy machine.
	verdictLag = 2*time.Minute + 10*time.Second
	// verdictInterval is the pause between two comparisons of a verdict with the facts.
	verdictInterval = 5 * time.Second
)

// verdict is the status of an EtcdProtection. Flux and Argo CD read it, and not the plugin's output.
type verdict struct {
	protectionv1alpha1.EtcdProtectionStatus
}

func (v verdict) ready() bool {
	return meta.IsStatusConditionTrue(v.Conditions, backupsv1alpha1.ConditionReady)
}

// promisesService reports whether a reader would conclude that clients can use the etcd.
func (v verdict) promisesService() bool {
	return v.Health == protectionv1alpha1.Healthy || v.ready()
}

func (v verdict) hasProblem(reason string) bool {
	return slices.ContainsFunc(v.Attention, func(p protectionv1alpha1.Problem) bool { return p.Reason == reason })
}

func (v verdict) String() string {
	return fmt.Sprintf("health %q, protection %q, Ready %t and the problems %+v", v.Health, v.Protection, v.ready(), v.Attention)
}

func (t *tenant) readVerdict(ctx context.Context) (verdict, error) {
	protection := &protectionv1alpha1.EtcdProtection{}
	err := t.Client.Get(ctx, client.ObjectKey{Namespace: t.Namespace, Name: harness.ReleaseName}, protection)
	return verdict{EtcdProtectionStatus: protection.Status}, err
}

// verdict returns an empty verdict if the tenant has no EtcdProtection.
func (r *run) verdict(t *tenant) verdict {
	v, err := t.readVerdict(r.ctx)
	r.must(client.IgnoreNotFound(err))
	return v
}

// awaitTrueVerdict repeats a comparison of a verdict with the facts until they agree. That must not take longer than verdictLag.
func (r *run) awaitTrueVerdict(compare func() error) {
	r.Helper()
	began := time.Now()
	for {
		overdue := time.Since(began) > verdictLag
		err := compare()
		if err == nil {
			return
		}
		if overdue {
			r.broke(statusIsTrue, "for %s, %v", verdictLag, err)
		}
		r.checkClients()
		time.Sleep(verdictInterval)
	}
}

// watchHealth runs beside all steps. It sets t.falseHealth if the verdict stays good for too long while no new client can connect.
func (r *run) watchHealth(t *tenant) {
	var wrongSince time.Time
	for ; r.ctx.Err() == nil; time.Sleep(verdictInterval) {
		now := time.Now()
		err := r.compareHealth(t)
		if err == nil {
			wrongSince = time.Time{}
			continue
		}
		// A restarted controller keeps the stored verdicts until it has checked the etcds again.
		restarted := r.controllerRestart.Load()
		if wrongSince.IsZero() || wrongSince.UnixNano() < restarted {
			wrongSince = now
		}
		if now.Sub(wrongSince) > verdictLag {
			t.falseHealth.Store(new(fmt.Errorf("for %s, %w", verdictLag, err)))
			return
		}
	}
}

// compareHealth returns an error if the verdict is good, but a new client cannot read.
func (r *run) compareHealth(t *tenant) error {
	v, _ := t.readVerdict(r.ctx) // a missing EtcdProtection promises nothing
	if !v.promisesService() {
		return nil
	}
	if err := r.readAsNewClient(t); err != nil {
		return fmt.Errorf("the EtcdProtection of %s has had %s, but a new client cannot read: %w", t.Namespace, v, err)
	}
	return nil
}

// readAsNewClient makes a linearizable read over a new connection, as an API server does when it starts.
func (r *run) readAsNewClient(t *tenant) error {
	ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
	defer cancel()
	etcd, err := r.env.Login(ctx, t.Namespace)
	if err != nil {
		return err
	}
	defer func() { _ = etcd.Close() }()
	// etcd.Get would wait for a connection until the timeout, and hide why there is none.
	_, err = etcdserverpb.NewKVClient(etcd.ActiveConnection()).Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("/probe")})
	return err
}

// restartController tells watchHealth that the controller is down while restart runs.
func (r *run) restartController(restart func() error) error {
	r.controllerRestart.Store(time.Now().UnixNano())
	err := restart()
	r.controllerRestart.Store(time.Now().UnixNano())
	return err
}

// checkVerdictGood requires a good verdict for a tenant that has settled.
func (r *run) checkVerdictGood(t *tenant) {
	r.awaitTrueVerdict(func() error {
		if v := r.verdict(t); !t.isSettled(v) {
			return fmt.Errorf("%s has been settled, but its EtcdProtection has %s", t.Namespace, v)
		}
		return nil
	})
}

// isSettled reports whether a verdict is good, apart from a lost segment, which it shows for two days.
func (t *tenant) isSettled(v verdict) bool {
	if v.Health != protectionv1alpha1.Healthy {
		return false
	}
	mismatch := v.ChangeLog != nil && v.ChangeLog.Reason == backupsv1alpha1.ReasonChangeLogMismatch
	if mismatch && !t.lostObject.IsZero() {
		return v.Protection == protectionv1alpha1.ChangeLogBehind && len(v.Attention) == 1
	}
	return v.Protection == protectionv1alpha1.Protected && v.ready()
}

// checkRestorable requires that a dry run accepts the newest Backup of a tenant that is Protected.
func (r *run) checkRestorable(t *tenant) {
	r.awaitTrueVerdict(func() error {
		v := r.verdict(t)
		if v.Protection != protectionv1alpha1.Protected {
			return nil
		}
		if v.NewestBackup == nil {
			return fmt.Errorf("%s has been Protected without a Backup", t.Namespace)
		}
		args := append([]string{"restore", v.NewestBackup.Name, "--dry-run"}, r.replaceAll(t)...)
		if _, err := r.plugin(t, args...); err != nil {
			return fmt.Errorf("%s has been Protected, but its restore is refused: %w", t.Namespace, err)
		}
		return nil
	})
}
