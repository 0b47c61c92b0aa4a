package replace

import (
	"cmp"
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

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// ObserveMembers reads the members of the recreated cluster until the outcome is recorded.
func ObserveMembers(ctx context.Context, rc *steps.Context) error {
	if !rc.State.Ours() || rc.State.Checkpoint == nil || rc.State.Checkpoint.Outcome != nil {
		return nil
	}
	owned, err := members.Of(ctx, rc.Reader, rc.Cluster)
	if err != nil {
		return err
	}
	podless := map[types.UID]*etcdv1alpha2.EtcdMember{}
	for i := range owned {
		m := &owned[i]
		podless[m.UID] = m
		rc.State.Members = append(rc.State.Members, observed.Member{
			Name: m.Name, Host: m.Host(), Voter: m.Status.IsVoter, Credentials: credentialsOf(rc, m),
			Defragmented: slices.Contains(rc.Checkpoint.Defragmented, m.Name),
			Ready:        m.DeletionTimestamp.IsZero() && meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady),
		})
	}
	sort.Slice(rc.State.Members, func(i, j int) bool { return rc.State.Members[i].Name < rc.State.Members[j].Name })
	if rc.State.Complete() || (rc.State.Bootstrapped() && (!rc.State.Job.Serving || !rc.State.AnyReady())) || rc.State.Expired() {
		queryMembers(ctx, rc)
	}
	if rc.State.Complete() {
		return nil
	}
	return observePods(ctx, rc, podless)
}

// credentialsOf returns the Secret with which a member's first Pod read the snapshot.
func credentialsOf(rc *steps.Context, m *etcdv1alpha2.EtcdMember) string {
	if !m.Spec.Bootstrap {
		return ""
	}
	name, _, _ := unstructured.NestedString(rc.Cluster.Object, "spec", "bootstrap", "restore", "source", "s3", "credentialsSecretRef",
		"name")
	return name
}

// observePods collects the problems of member Pods, and of members without a Pod.
func observePods(ctx context.Context, rc *steps.Context, podless map[types.UID]*etcdv1alpha2.EtcdMember) error {
	list := &corev1.PodList{}
	if err := rc.ListOfCluster(ctx, list); err != nil {
		return fmt.Errorf("list member Pods: %w", err)
	}
	var problems []string
	for i := range list.Items {
		pod := &list.Items[i]
		c := metav1.GetControllerOf(pod)
		if c == nil || podless[c.UID] == nil {
			continue
		}
		delete(podless, c.UID)
		if detail := pods.Diagnose(pod, rc.State.Now); detail != "" {
			message := fmt.Sprintf("Pod %s: %s", pod.Name, status.Brief(detail))
			if log := pods.LogsCommand(pod); log != "" {
				message += "; for the cause, see " + log
			}
			problems = append(problems, message)
		}
	}
	for _, m := range podless {
		if rc.State.Now.Sub(m.CreationTimestamp.Time) > pods.SlowStart {
			why, err := rc.Preflight().For(rc.Cluster.GetAnnotations()).ExplainMissingPod(ctx, m)
			if err != nil { // a failed diagnosis must not delay the deadline or the rollback
				why = status.Brief(err.Error())
			}
			why = cmp.Or(why, "the etcd-operator's log shows whether a ResourceQuota, a LimitRange or an admission policy rejects it")
			problems = append(problems, fmt.Sprintf("EtcdMember %s: it has no Pod: %s", m.Name, why))
		}
	}
	// The operator reports this during every start, until the first member answers.
	if c := rc.State.Cluster; len(problems) == 0 && c.Unreachable != "" && rc.State.Now.Sub(c.CreatedAt) > pods.SlowStart {
		problems = append(problems, "the etcd operator cannot reach it: "+c.Unreachable)
	}
	sort.Strings(problems)
	rc.State.MemberProblems = strings.Join(problems, "; ")
	return nil
}

// queryMembers asks the ready members, or all if none is ready, for their status. If the cluster is complete, it also asks for their
// hashes at a common revision. A missing answer is part of the state, not an error.
func queryMembers(ctx context.Context, rc *steps.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*members.RequestTimeout)
	defer cancel()
	config, err := rc.TLS(ctx, rc.Cluster)
	all, anyReady := rc.State.Members, rc.State.AnyReady()
	readers := make([]etcd.Reader, len(all))
	members.InParallel(len(all), func(i int) {
		m := &all[i]
		if !m.Ready && anyReady {
			return
		}
		m.Etcd.Queried = true
		if err != nil {
			m.Etcd.Error = status.Brief(err.Error())
			return
		}
		readers[i], m.Etcd = rc.Members().Status(ctx, members.MemberTarget(m.Host, config))
	})
	if rc.State.Complete() {
		members.FetchHashes(ctx, all, readers)
		if readers[0] != nil {
			countKeys(ctx, rc, &all[0], readers[0])
			checkRead(ctx, rc, members.MemberTarget(all[0].Host, config))
		}
	}
	checkCompacted(ctx, rc, config)
	for _, reader := range readers {
		if reader != nil {
			_ = reader.Close()
		}
	}
}

// countKeys counts the keys at the revision that the cluster started with, which excludes later writes. One member is enough, since the
// hashes are compared. Keys cannot be counted with auth enabled, or after a further compaction.
func countKeys(ctx context.Context, rc *steps.Context, m *observed.Member, reader etcd.Reader) {
	cp := rc.Checkpoint
	verified, start := cp.BootstrapVerified(), cp.BootstrapRevision()
	if verified == nil || verified.AuthEnabled || !cp.Staged.Stored() || m.Etcd.Error != "" || m.Etcd.Revision < start {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
	defer cancel()
	n, err := reader.CountKeys(ctx, start)
	switch {
	case err == nil:
		m.Etcd.Keys, m.Etcd.KeysKnown = n, true
	case !errors.Is(err, etcd.ErrCompacted):
		m.Etcd.Error = status.Brief(err.Error())
	}
}

// checkRead reads a key with the CA, certificate and user of each DataStore, or as the operator if there is none. Members can agree while
// a client fails, because the CA was reissued or the snapshot lacks its user.
func checkRead(ctx context.Context, rc *steps.Context, member etcd.Target) {
	for i := range rc.State.Members {
		if rc.State.Members[i].Etcd.Error != "" {
			return
		}
	}
	rc.State.Read = state.ReadCheck{Asked: true}
	if err := readAsClients(ctx, rc, member); err != nil {
		rc.State.Read.Error = status.Brief(err.Error())
	}
}

func readAsClients(ctx context.Context, rc *steps.Context, member etcd.Target) error {
	stores, err := rc.Finder().DataStores(ctx, rc.Job.Namespace, rc.Checkpoint.Application)
	if err != nil {
		return err
	}
	for i := range stores {
		target, err := etcd.WithDataStoreLogin(ctx, rc.Reader, &stores[i], member)
		if err != nil {
			return err
		}
		if err := rc.Members().ReadOne(ctx, target); err != nil {
			return fmt.Errorf("the client of DataStore %s cannot read: check its CA and certificate, and with auth on the user: %w",
				stores[i].Name, err)
		}
	}
	if len(stores) > 0 {
		return nil
	}
	target, err := rc.Members().AsRoot(ctx, rc.Cluster, member)
	if err != nil {
		return err
	}
	if err := rc.Members().ReadOne(ctx, target); err != nil {
		return fmt.Errorf("the operator's client cannot read: check spec.tls and spec.auth of the EtcdCluster: %w", err)
	}
	return nil
}

// checkCompacted asks the members whether they have finished the compaction that the staged snapshot schedules; until then their files
// grow. It runs only if nothing else is wrong, or if a database is full.
func checkCompacted(ctx context.Context, rc *steps.Context, config *tls.Config) {
	if !rc.State.Read.Asked && !rc.State.Full() {
		return
	}
	members.InParallel(len(rc.State.Members), func(i int) {
		m := &rc.State.Members[i]
		if e := m.Etcd; !e.Queried || e.Error != "" || e.Learner || e.Revision < rc.Checkpoint.BootstrapRevision() {
			return
		}
		err := rc.Members().WithBackend(ctx, members.MemberTarget(m.Host, config), func(ctx context.Context, u etcd.Backend) error {
			return u.AwaitCompaction(ctx, rc.Checkpoint.BootstrapRevision())
		})
		m.Etcd.Compacted = err == nil
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			m.Etcd.Error = status.Brief(err.Error())
		}
	})
}
