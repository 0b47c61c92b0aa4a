package world

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// observeRemains lists what is left of the former cluster, between its deletion and the recreation.
func (w *World) observeRemains(ctx context.Context) error {
	if w.Seen.Checkpoint == nil || !w.Seen.Checkpoint.DeleteIntended || w.Seen.Ours() {
		return nil
	}
	left, err := cozystack.Leftovers(ctx, w.Reader, client.ObjectKey{Namespace: w.Job.Namespace, Name: w.Application()})
	for _, o := range left {
		text := o.Kind + " " + o.Name + state.HeldBy(o.Finalizers)
		if o.Kind == "Pod" && w.Seen.Now.Sub(w.Seen.Checkpoint.DeleteAt) > StuckPodGrace {
			text += " (if its node is down, make sure that it is off and delete the Pod with --force)"
		}
		w.Seen.Leftovers = append(w.Seen.Leftovers, text)
	}
	return err
}

// observeMembers looks at the recreated cluster until it is decided how the restore ends.
func (w *World) observeMembers(ctx context.Context) error {
	if !w.Seen.Ours() || w.Seen.Checkpoint == nil || w.Seen.Checkpoint.Outcome != nil {
		return nil
	}
	list := &etcdv1alpha2.EtcdMemberList{}
	err := w.Reader.List(ctx, list, client.InNamespace(w.Job.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: w.Application()})
	if err != nil {
		return fmt.Errorf("list EtcdMembers: %w", err)
	}
	podless := map[types.UID]*etcdv1alpha2.EtcdMember{}
	for i := range list.Items {
		m := &list.Items[i]
		if c := metav1.GetControllerOf(m); c == nil || c.UID != w.Cluster.GetUID() {
			continue
		}
		podless[m.UID] = m
		w.Seen.Members = append(w.Seen.Members, observed.Member{
			Name: m.Name, Host: m.Host(), Voter: m.Status.IsVoter, Credentials: w.credentialsOf(m), Defragmented: slices.Contains(w.Checkpoint.Defragmented, m.Name),
			Ready: m.DeletionTimestamp.IsZero() && meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady),
		})
	}
	sort.Slice(w.Seen.Members, func(i, j int) bool { return w.Seen.Members[i].Name < w.Seen.Members[j].Name })
	if w.Seen.Complete() || (w.Seen.Latched() && (!w.Seen.Job.Serving || !w.Seen.AnyReady())) || w.Seen.Expired() {
		w.ask(ctx)
	}
	if w.Seen.Complete() {
		return nil
	}
	return w.observePods(ctx, podless)
}

// credentialsOf names the Secret with which a member's first Pod read the snapshot.
func (w *World) credentialsOf(m *etcdv1alpha2.EtcdMember) string {
	if !m.Spec.Bootstrap {
		return ""
	}
	name, _, _ := unstructured.NestedString(w.Cluster.Object, "spec", "bootstrap", "restore", "source", "s3", "credentialsSecretRef", "name")
	return name
}

// observePods asks the members' Pods what they complain of. What is left of the members afterwards has none.
func (w *World) observePods(ctx context.Context, podless map[types.UID]*etcdv1alpha2.EtcdMember) error {
	list := &corev1.PodList{}
	err := w.Reader.List(ctx, list, client.InNamespace(w.Job.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: w.Application()})
	if err != nil {
		return fmt.Errorf("list member Pods: %w", err)
	}
	var troubles []string
	for i := range list.Items {
		pod := &list.Items[i]
		c := metav1.GetControllerOf(pod)
		if c == nil || podless[c.UID] == nil {
			continue
		}
		delete(podless, c.UID)
		if trouble := pods.Trouble(pod, w.Seen.Now); trouble != "" {
			said := fmt.Sprintf("Pod %s: %s", pod.Name, status.Brief(trouble))
			if log := pods.Log(pod); log != "" {
				said += "; why is in " + log
			}
			troubles = append(troubles, said)
		}
	}
	for _, m := range podless {
		if w.Seen.Now.Sub(m.CreationTimestamp.Time) > pods.SlowStart {
			why, err := w.Preflight().WhyPodless(ctx, m)
			if err != nil {
				return err
			}
			troubles = append(troubles, fmt.Sprintf("EtcdMember %s: it has no Pod: %s", m.Name, why))
		}
	}
	// The operator says the same of every start, until the first member answers.
	if c := w.Seen.Cluster; len(troubles) == 0 && c.Unreachable != "" && w.Seen.Now.Sub(c.CreatedAt) > pods.SlowStart {
		troubles = append(troubles, "the etcd operator cannot reach it: "+c.Unreachable)
	}
	sort.Strings(troubles)
	w.Seen.SeedTrouble = strings.Join(troubles, "; ")
	return nil
}

// ask asks every ready member, or all where none is ready, for its state, and where the cluster looks whole for its hash at a revision that all of them have. What does not answer is a
// fact, not an error.
func (w *World) ask(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*members.AskTimeout)
	defer cancel()
	config, err := w.TLS(ctx, w.Cluster)
	them, anyReady := w.Seen.Members, w.Seen.AnyReady()
	readers := make([]etcd.Reader, len(them))
	members.Each(len(them), func(i int) {
		m := &them[i]
		if !m.Ready && anyReady {
			return
		}
		m.Etcd.Asked = true
		if err != nil {
			m.Etcd.Error = status.Brief(err.Error())
			return
		}
		readers[i], m.Etcd = w.Members().AskState(ctx, members.MemberTarget(m.Host, config))
	})
	if w.Seen.Complete() {
		members.AskHashes(ctx, them, readers)
		if readers[0] != nil {
			w.askKeys(ctx, &them[0], readers[0])
			w.askRead(ctx, members.MemberTarget(them[0].Host, config))
		}
	}
	w.askCompacted(ctx, config)
	for _, reader := range readers {
		if reader != nil {
			_ = reader.Close()
		}
	}
}

// askKeys counts the keys at the revision that the restored cluster started with, so what clients have written since does not count. One member is enough:
// the others' hashes are compared with its. A cluster with auth on does not let us count, and one that has compacted further no longer knows.
func (w *World) askKeys(ctx context.Context, m *observed.Member, reader etcd.Reader) {
	rec := w.Checkpoint
	proven, start := rec.StartProof(), rec.StartRevision()
	if proven == nil || proven.AuthEnabled || !rec.Prepared.Stored() || m.Etcd.Error != "" || m.Etcd.Revision < start {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, members.AskTimeout)
	defer cancel()
	n, err := reader.CountKeys(ctx, start)
	switch {
	case err == nil:
		m.Etcd.Keys, m.Etcd.KeysKnown = n, true
	case !errors.Is(err, etcd.ErrCompacted):
		m.Etcd.Error = status.Brief(err.Error())
	}
}

// askRead reads a key as each DataStore's client: that the members agree says nothing about a client whose CA was issued anew, or whose user the snapshot does
// not have. The trust is not taken from the cluster, as that is what Kamaji does not see. Where no DataStore points here, the operator's own client reads.
func (w *World) askRead(ctx context.Context, member etcd.Target) {
	for i := range w.Seen.Members {
		if w.Seen.Members[i].Etcd.Error != "" {
			return
		}
	}
	w.Seen.Read = state.ReadFacts{Asked: true}
	if err := w.read(ctx, member); err != nil {
		w.Seen.Read.Error = status.Brief(err.Error())
	}
}

func (w *World) read(ctx context.Context, member etcd.Target) error {
	stores, err := w.Planes().DataStores(ctx, w.Job.Namespace, w.Checkpoint.Application)
	if err != nil {
		return err
	}
	for i := range stores {
		target, err := etcd.AsDataStore(ctx, w.Reader, &stores[i], member)
		if err != nil {
			return err
		}
		if err := w.Members().ReadOne(ctx, target); err != nil {
			return fmt.Errorf("the client of DataStore %s cannot read: check its CA and certificate, and with auth on the user: %w", stores[i].Name, err)
		}
	}
	if len(stores) > 0 {
		return nil
	}
	target, err := w.Members().AsRoot(ctx, w.Cluster, member)
	if err != nil {
		return err
	}
	if err := w.Members().ReadOne(ctx, target); err != nil {
		return fmt.Errorf("the operator's client cannot read: check spec.tls and spec.auth of the EtcdCluster: %w", err)
	}
	return nil
}

// askCompacted asks the members whether they are done with deleting what the prepared copy has marked as compacted: until then their files grow. It is asked
// where nothing else is wrong, or where a database is full.
func (w *World) askCompacted(ctx context.Context, config *tls.Config) {
	if !w.Seen.Read.Asked && !w.Seen.Full() {
		return
	}
	members.Each(len(w.Seen.Members), func(i int) {
		m := &w.Seen.Members[i]
		if e := m.Etcd; !e.Asked || e.Error != "" || e.Learner || e.Revision < w.Checkpoint.StartRevision() {
			return
		}
		err := w.Members().Maintain(ctx, members.MemberTarget(m.Host, config), func(ctx context.Context, u etcd.Upkeep) error {
			return u.AwaitCompaction(ctx, w.Checkpoint.StartRevision())
		})
		m.Etcd.Compacted = err == nil
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			m.Etcd.Error = status.Brief(err.Error())
		}
	})
}
