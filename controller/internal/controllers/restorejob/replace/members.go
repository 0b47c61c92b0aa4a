package replace

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// ObserveMembers reads the members of the recreated cluster until the outcome is recorded. It asks the members for
// their status if a rule needs that. Until all members have joined and are ready, it also collects the problems of
// their Pods.
func ObserveMembers(ctx context.Context, rc *steps.Context) error {
	inProgress := rc.State.Checkpoint != nil && !state.Decided(rc.State)
	if !inProgress || !rc.State.Ours() {
		return nil
	}
	owned, err := members.Of(ctx, rc.Uncached, rc.Cluster)
	if err != nil {
		return err
	}

	for i := range owned {
		rc.State.Members = append(rc.State.Members, observeMember(ctx, rc, &owned[i]))
	}
	sort.Slice(rc.State.Members, func(i, j int) bool { return rc.State.Members[i].Name < rc.State.Members[j].Name })

	if needsMemberAnswers(rc.State) {
		queryMembers(ctx, rc)
	}
	if rc.State.Complete() {
		return nil
	}
	return observeMemberProblems(ctx, rc, owned)
}

// observeMember returns what an EtcdMember and the checkpoint say about a member.
func observeMember(ctx context.Context, rc *steps.Context, member *etcdv1alpha2.EtcdMember) observed.Member {
	ready := members.Reported(member).ReportedReady()
	return observed.Member{
		Name:         member.Name,
		Host:         member.Host(),
		Ready:        ready && member.DeletionTimestamp.IsZero(),
		Voter:        member.Status.IsVoter,
		Credentials:  credentialsOf(ctx, rc, member),
		Defragmented: slices.Contains(rc.Checkpoint.Defragmented, member.Name),
	}
}

// credentialsOf returns the name of the Secret with which the first member read the snapshot. It returns "" for any
// other member, and if the member's Pod is known to start again without that Secret.
func credentialsOf(ctx context.Context, rc *steps.Context, member *etcdv1alpha2.EtcdMember) string {
	if !member.Spec.Bootstrap {
		return ""
	}
	pod := &corev1.Pod{}
	err := rc.Uncached.Get(ctx, client.ObjectKeyFromObject(member), pod)
	if err == nil && etcdoperator.RestartsWithoutCredentials(pod) {
		return ""
	}
	name, _, _ := unstructured.NestedString(rc.Cluster.Object,
		"spec", "bootstrap", "restore", "source", "s3", "credentialsSecretRef", "name")
	return name
}

// needsMemberAnswers reports whether a rule needs the members' own answers in this reconcile.
func needsMemberAnswers(s state.Observed) bool {
	// The answers decide the outcome once all members have joined, at the deadline, and before a rollback.
	if s.Complete() || s.Expired() || s.RollbackPlanned() {
		return true
	}
	if !s.Bootstrapped() {
		return false
	}
	// Until then they show when the cluster begins to serve, and whether an alarm keeps all members unready.
	return !s.Job.Serving || !s.AnyReady()
}

// observeMemberProblems collects the problems of the members' Pods, and of members without a Pod.
func observeMemberProblems(ctx context.Context, rc *steps.Context, owned []etcdv1alpha2.EtcdMember) error {
	list := &corev1.PodList{}
	if err := rc.ListOfCluster(ctx, list); err != nil {
		return fmt.Errorf("list member Pods: %w", err)
	}

	var problems []string
	for i := range owned {
		if problem := memberProblem(ctx, rc, &owned[i], list.Items); problem != "" {
			problems = append(problems, problem)
		}
	}

	// The operator reports the cluster as unreachable during every start, until the first member answers.
	cluster := rc.State.Cluster
	unreachableForLong := cluster.Unreachable != "" && rc.State.Now.Sub(cluster.CreatedAt) > pods.SlowStart
	if len(problems) == 0 && unreachableForLong {
		problems = append(problems, "the etcd operator cannot reach it: "+cluster.Unreachable)
	}

	if problem := missingMemberProblem(rc.State, owned); len(problems) == 0 && problem != "" {
		problems = append(problems, problem)
	}

	sort.Strings(problems)
	rc.State.MemberProblems = strings.Join(problems, "; ")
	return nil
}

// missingMemberProblem says that the operator is late with the next member, or returns "". The operator adds a member
// once the others are ready, and reports a refusal of its writes only in its log.
func missingMemberProblem(s state.Observed, owned []etcdv1alpha2.EtcdMember) string {
	dueSince := s.Cluster.CreatedAt
	for i := range owned {
		member := members.Reported(&owned[i])
		if !member.ReportedReady() {
			return ""
		}
		if readySince := member.ReadyCondition().LastTransitionTime.Time; readySince.After(dueSince) {
			dueSince = readySince
		}
	}

	switch {
	case len(owned) >= int(s.Cluster.Replicas) || s.Now.Sub(dueSince) <= pods.SlowStart:
		return ""
	case len(owned) == 0:
		return fmt.Sprintf("the etcd operator has yet to create and update Service %[1]s and Service %[1]s-client, "+
			"and then to create an EtcdMember", s.Cluster.Name)
	}
	return "the etcd operator has yet to create an EtcdMember for the EtcdCluster"
}

// memberProblem says what is wrong with a member's Pod, or why the member has none. It returns "" if nothing is known
// to be wrong.
func memberProblem(
	ctx context.Context, rc *steps.Context, member *etcdv1alpha2.EtcdMember, clusterPods []corev1.Pod,
) string {
	for i := range clusterPods {
		if pod := &clusterPods[i]; metav1.IsControlledBy(pod, member) {
			if exitedWhileJoining(member, pod, rc.State.Now) {
				return ""
			}
			return podProblem(pod, rc.State.Now)
		}
	}

	podOverdue := rc.State.Now.Sub(member.CreationTimestamp.Time) > pods.SlowStart
	if !podOverdue {
		return ""
	}
	why, err := rc.ClusterPreflight().ExplainMissingPod(ctx, member)
	if err != nil {
		// The error only becomes the explanation, because a failed diagnosis must not delay the deadline or a rollback.
		why = status.Brief(err.Error())
	}
	if why == "" {
		why = "the etcd-operator's log shows whether a ResourceQuota, a LimitRange or an admission policy rejects it"
	}
	return fmt.Sprintf("EtcdMember %s: it has no Pod: %s", member.Name, why)
}

func podProblem(pod *corev1.Pod, now time.Time) string {
	diagnosis := pods.Diagnose(pod, now)
	if diagnosis == "" {
		return ""
	}
	problem := fmt.Sprintf("Pod %s: %s", pod.Name, status.Brief(diagnosis))
	if command := pods.LogsCommand(pod); command != "" {
		problem += "; for the cause, see " + command
	}
	return problem
}

// queryMembers asks the ready members for their status, or all members if none is ready. If the cluster is complete, it
// also counts the keys and reads a key as a client. It then asks whether the members have finished their compaction,
// and last for their hashes. A missing answer is part of the state, not an error.
func queryMembers(ctx context.Context, rc *steps.Context) {
	limited, cancel := context.WithTimeout(ctx, 3*members.RequestTimeout)
	defer cancel()

	config, tlsErr := rc.TLS(limited, rc.Cluster)
	all := rc.State.Members
	anyReady := rc.State.AnyReady()
	members.InParallel(len(all), func(i int) {
		member := &all[i]
		if anyReady && !member.Ready {
			return
		}
		if tlsErr != nil {
			member.Etcd = observed.MemberStatus{Queried: true, Error: status.Brief(tlsErr.Error())}
			return
		}
		member.Etcd = rc.Members().Status(limited, members.MemberTarget(member.Host, config))
	})

	if completeAndAnswered(rc.State) {
		countKeys(limited, rc, config)
	}
	// At the deadline, the read also shows whether clients can use an incomplete cluster.
	if completeAndAnswered(rc.State) || rc.State.Expired() {
		checkClientsCanRead(limited, rc, config)
	}
	if completeAndAnswered(rc.State) || rc.State.Full() {
		checkCompacted(limited, rc, config)
	}
	if rc.State.HashesDue() {
		fetchHashes(ctx, rc, config)
	}
}

// answered reports whether a member was asked for its status, and has returned it.
func answered(answer observed.MemberStatus) bool { return answer.Queried && answer.Error == "" }

// completeAndAnswered reports whether the cluster is complete, and no call to a member has failed so far.
func completeAndAnswered(s state.Observed) bool {
	silent := func(member observed.Member) bool { return !answered(member.Etcd) }
	return s.Complete() && !slices.ContainsFunc(s.Members, silent)
}

// checkClientsCanRead reads a key as the cluster's clients would, through the first voter that has answered. Healthy
// members do not prove that clients can read: the CA may have been reissued, or the snapshot may lack a client's user.
func checkClientsCanRead(ctx context.Context, rc *steps.Context, config *tls.Config) {
	for _, member := range rc.State.Members {
		if !answered(member.Etcd) || member.Etcd.Learner {
			continue
		}
		rc.State.Read = state.ReadCheck{Asked: true}
		if err := readAsClients(ctx, rc, members.MemberTarget(member.Host, config)); err != nil {
			rc.State.Read.Error = status.Brief(err.Error())
		}
		return
	}
}

// readAsClients reads a key with the CA, certificate and user of each DataStore, or as the operator if there is no
// DataStore.
func readAsClients(ctx context.Context, rc *steps.Context, member etcd.Target) error {
	stores, err := rc.Finder().DataStores(ctx, rc.Job.Namespace, rc.Checkpoint.Application)
	if err != nil {
		return err
	}
	if len(stores) == 0 {
		return readAsOperator(ctx, rc, member)
	}

	for i := range stores {
		target, err := etcd.WithDataStoreLogin(ctx, rc.Uncached, &stores[i], member)
		if err != nil {
			return err
		}
		if err := rc.Members().ReadOne(ctx, target); err != nil {
			return fmt.Errorf("the client of DataStore %s cannot read: "+
				"check its CA and certificate, and with auth on the user: %w", stores[i].Name, err)
		}
	}
	return nil
}

func readAsOperator(ctx context.Context, rc *steps.Context, member etcd.Target) error {
	target, err := rc.Members().AsRoot(ctx, rc.Cluster, member)
	if err != nil {
		return err
	}
	if err := rc.Members().ReadOne(ctx, target); err != nil {
		return fmt.Errorf("the operator's client cannot read: check spec.tls and spec.auth of the EtcdCluster: %w", err)
	}
	return nil
}

// checkCompacted asks the members whether they have finished their compaction. A member that starts from a staged
// snapshot compacts the older revisions, and its database file grows until it is done.
func checkCompacted(ctx context.Context, rc *steps.Context, config *tls.Config) {
	startRevision := rc.Checkpoint.BootstrapRevision()
	awaitCompaction := func(ctx context.Context, backend etcd.Backend) error {
		return backend.AwaitCompaction(ctx, startRevision)
	}

	members.InParallel(len(rc.State.Members), func(i int) {
		member := &rc.State.Members[i]
		caughtUp := !member.Etcd.Learner && member.Etcd.Revision >= startRevision
		if !answered(member.Etcd) || !caughtUp {
			return
		}

		err := rc.Members().WithBackend(ctx, members.MemberTarget(member.Host, config), awaitCompaction)
		member.Etcd.Compacted = err == nil
		if errors.Is(err, context.DeadlineExceeded) {
			// The member is still compacting.
			return
		}
		if err != nil {
			member.Etcd.Error = status.Brief(err.Error())
		}
	})
}
