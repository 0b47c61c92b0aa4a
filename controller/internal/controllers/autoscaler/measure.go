package autoscaler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// measure reads the members' metrics. That and their TLS Secrets is all that the check of an etcd without pressure costs: the details
// are read again only if a Pod or a claim has changed, and before anything is done.
func (rc *reconcileContext) measure(ctx context.Context) error {
	key, s := client.ObjectKeyFromObject(rc.autoscaler), &rc.state
	w := rc.watchOf(key)
	if w.cluster != rc.cluster.UID {
		w = watch{cluster: rc.cluster.UID}
	}
	w.checkedAt = rc.Now()
	defer func() { rc.watches.Store(key, w) }()
	running, version, err := rc.cachedMembers(ctx)
	if err != nil {
		return err
	}
	usages := rc.usages(ctx, running)
	rc.applyUsages(running, usages)
	if st := s.Storage; st != nil && !s.Unavailable {
		if !rc.restoredAt.Before(w.trend.since.Truncate(time.Second)) { // its writes do not continue
			w.trend = trend{}
		}
		var responding uint32
		for name := range usages {
			responding += crc32.ChecksumIEEE([]byte(name))
		}
		w.trend.add(w.checkedAt, st.DB, st.RunningQuota, responding)
		st.Rate = w.trend.rate
	}
	rc.applyDetails(w.details, usages)
	if s.quiet() && w.details.version == version && rc.Now().Sub(w.details.readAt) < detailsTTL {
		return nil
	}
	fresh, err := rc.readDetails(ctx)
	if err != nil {
		return err
	}
	fresh.version = version
	w.details = fresh
	if fresh.noSpace {
		rc.refreshUsage(ctx, running)
		usages = rc.usages(ctx, running)
		rc.applyUsages(running, usages)
	}
	rc.applyDetails(fresh, usages)
	return rc.checkNextStep(ctx)
}

// quiet reports whether nothing is needed.
func (s Observed) quiet() bool {
	return (s.Storage == nil || s.Storage.pressure() == nil) && (!s.ownsMemory() || !s.Memory.insufficient()) && s.next() == s.recorded()
}

// cachedMembers returns the cluster's members, and a checksum that changes with the autoscaler's spec, their Pods and their claims.
func (rc *reconcileContext) cachedMembers(ctx context.Context) (running []etcdv1alpha2.EtcdMember, version uint32, err error) {
	of := []client.ListOption{
		client.InNamespace(rc.cluster.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: rc.cluster.Name},
		client.UnsafeDisableDeepCopy, // they are only read
	}
	version = uint32(rc.autoscaler.Generation)
	for _, kind := range []string{"Pod", "PersistentVolumeClaim"} {
		objects, err := apis.CachedMetadata(ctx, rc.Client, corev1.SchemeGroupVersion.WithKind(kind), of...)
		if err != nil {
			return nil, 0, err
		}
		for i := range objects {
			version += crc32.ChecksumIEEE([]byte(objects[i].Name + objects[i].ResourceVersion))
		}
	}
	list := &etcdv1alpha2.EtcdMemberList{}
	if err := rc.Client.List(ctx, list, of...); err != nil {
		return nil, 0, fmt.Errorf("list EtcdMembers: %w", err)
	}
	running = slices.DeleteFunc(list.Items, func(m etcdv1alpha2.EtcdMember) bool {
		return !metav1.IsControlledBy(&m, rc.cluster) || m.Spec.Dormant
	})
	return running[:min(len(running), maxMembers)], version, nil
}

// maxMembers bounds the connections of one check.
const maxMembers = 9

// usages returns the metrics of the members that respond, by name.
func (rc *reconcileContext) usages(ctx context.Context, running []etcdv1alpha2.EtcdMember) map[string]etcd.Usage {
	results, errs := make([]etcd.Usage, len(running)), make([]error, len(running))
	usages := map[string]etcd.Usage{}
	config, err := rc.Members.TLS(ctx, rc.raw)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
		defer cancel()
		members.InParallel(len(running), func(i int) {
			results[i], errs[i] = rc.Usage(ctx, members.MemberTarget(running[i].Host(), config))
		})
		for i := range running {
			if errs[i] == nil {
				usages[running[i].Name] = results[i]
			}
		}
	}
	if err = errors.Join(err, errors.Join(errs...)); err != nil && len(usages) == 0 {
		log.FromContext(ctx).Info("no member returns its metrics", "cause", err.Error())
	}
	return usages
}

// refreshUsage makes the members count the pages that a compaction has freed. Under an alarm they commit nothing, so that count is stale.
func (rc *reconcileContext) refreshUsage(ctx context.Context, running []etcdv1alpha2.EtcdMember) {
	ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
	defer cancel()
	refresh := func(ctx context.Context, c etcd.Maintenance) error { return c.RefreshUsage(ctx) }
	members.InParallel(len(running), func(i int) {
		target, err := rc.Members.AdminTarget(ctx, rc.raw, running[i].Host())
		if err == nil {
			err = members.Call(ctx, rc.Members.Dialer.DialMaintenance, target, refresh)
		}
		if err != nil { // the autoscaler then only overestimates the data
			log.FromContext(ctx).V(1).Info("could not refresh the usage", "member", running[i].Name, "cause", err.Error())
		}
	})
}

// applyUsages adds the measurements to the state. A member that does not respond is taken to run with the quota in its spec.
func (rc *reconcileContext) applyUsages(running []etcdv1alpha2.EtcdMember, usages map[string]etcd.Usage) {
	rc.state.Unavailable = len(usages) == 0
	st := rc.state.Storage
	if st == nil {
		return
	}
	st.DB, st.InUse, st.RunningQuota = 0, 0, st.Quota
	for i := range running {
		u := usages[running[i].Name]
		st.DB, st.InUse = max(st.DB, u.DBSize), max(st.InUse, u.DBInUse)
		st.RunningQuota = min(st.RunningQuota, cmp.Or(u.Quota, specdiff.Quota(running[i].Spec.Options)))
	}
}

// oomWindow is how long after the cool-down an OOM kill still counts. A Pod reports its last one for as long as it exists.
const oomWindow = time.Hour

// applyDetails adds the details to the state, replacing any earlier ones.
func (rc *reconcileContext) applyDetails(d details, usages map[string]etcd.Usage) {
	s := &rc.state
	s.Down, s.Defrag.Killed = "", rc.killedByDefragment(d.pods)
	down := func(pod podDetails) bool { return pod.down(usages) }
	if i := slices.IndexFunc(d.pods, down); i >= 0 {
		s.Down = fmt.Sprintf("member %s is down", d.pods[i].name)
	} else if len(d.pods) < min(specdiff.Replicas(rc.cluster.Spec), maxMembers) {
		s.Down = "a member is missing"
	}
	if st := s.Storage; st != nil {
		st.Volume, st.WAL, st.Fixed = cmp.Or(d.volume, st.Size), d.wal, nil
		// A rolling restart clears the alarm only after the last member is back with its new quota.
		st.NoSpace = d.noSpace && (!rc.state.Restarting || st.DB+maxRequest >= st.RunningQuota)
		if d.notExpandable != "" {
			st.Fixed = problem(autoscalingv1alpha1.ReasonNotExpandable, "%s. Allow expansion, or commit a storageClass that does", d.notExpandable)
		}
	}
	if m := s.Memory; m != nil && m.Written > 0 {
		rc.applyMemory(d, usages)
	}
}

func (rc *reconcileContext) applyMemory(d details, usages map[string]etcd.Usage) {
	m := rc.state.Memory
	m.Running, m.Strained, m.Killed, m.Crashing, m.Usage, m.Used, m.Disowned = m.Limit, 0, 0, 0, 0, 0, nil
	if d.vpa != "" {
		m.Disowned = problem(autoscalingv1alpha1.ReasonOwnedByVPA, "%s manages the members' resources. Remove it, or spec.compute", d.vpa)
		return
	}
	for _, pod := range d.pods {
		if pod.limit == 0 {
			continue
		}
		m.Running, m.Used = min(m.Running, pod.limit), max(m.Used, usages[pod.name].Memory)
		if rc.Now().Sub(pod.killedAt) < rc.cooldown()+oomWindow {
			if m.Killed = max(m.Killed, pod.limit); pod.down(usages) {
				m.Crashing = max(m.Crashing, pod.limit)
			}
		}
		usage := usages[pod.name].Memory * 100 / pod.limit
		if m.Usage = max(m.Usage, usage); usage >= m.Threshold {
			m.Strained = max(m.Strained, pod.limit)
		}
	}
	m.Failed = rc.requestFailed && min(m.Written, m.Running) < m.Limit
}
