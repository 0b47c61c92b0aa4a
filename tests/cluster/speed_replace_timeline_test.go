package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// replaceTimeline follows a Replace through the EtcdCluster and the Pods, so that it is the same for both drivers.
type replaceTimeline struct {
	tn         *tenant
	oldCluster types.UID
	oldMembers []corev1.Pod

	started time.Time
	// These are the times at which each state was first seen.
	deleted, firstReady, allReady time.Time
	phases                        []phase
}

func (tn *tenant) newReplaceTimeline() *replaceTimeline {
	etcd := &etcdv1alpha2.EtcdCluster{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(release), etcd))
	return &replaceTimeline{tn: tn, oldCluster: etcd.UID, oldMembers: tn.members()}
}

// follow returns once the job has succeeded, and as many new voters are ready as there were old members.
func (l *replaceTimeline) follow(restore job) {
	t := l.tn.t
	for ; time.Since(l.started) < patience; time.Sleep(memberPollInterval) {
		status, jobErr := restore.progress(t.Context())
		allReady, membersErr := l.observe(t.Context())
		if err := errors.Join(jobErr, membersErr); err != nil {
			t.Logf("follow %s: %v", restore.name, err)
			continue
		}
		require.False(t, status.ended && !status.succeeded, "%s failed: %s", restore.name, status)
		if status.ended && allReady {
			return
		}
	}
	t.Fatalf("%s did not end with new, ready members within %s", restore.name, patience)
}

// observe records the current phase, and logs it if it has changed.
func (l *replaceTimeline) observe(ctx context.Context) (allReady bool, err error) {
	pods, podErr := l.tn.memberPods(ctx)
	etcd := &etcdv1alpha2.EtcdCluster{}
	clusterErr := client.IgnoreNotFound(l.tn.Get(ctx, l.tn.key(release), etcd))
	if err := errors.Join(podErr, clusterErr); err != nil {
		return false, err
	}

	now := time.Now()
	deleted := etcd.UID != l.oldCluster || etcd.DeletionTimestamp != nil
	voters := len(newVotersReadySince(pods, l.oldMembers))
	allReady = voters == len(l.oldMembers)
	if deleted && l.deleted.IsZero() {
		l.deleted = now
	}
	if voters > 0 && l.firstReady.IsZero() {
		l.firstReady = now
	}
	if allReady && l.allReady.IsZero() {
		l.allReady = now
	}

	name := "preparation"
	if deleted {
		name = fmt.Sprintf("%d of %d new members are ready", voters, len(l.oldMembers))
	}
	if len(l.phases) == 0 || l.phases[len(l.phases)-1].name != name {
		l.phases = append(l.phases, phase{name: name, start: now.Sub(l.started)})
		l.tn.logStep("%s", name)
	}
	return allReady, nil
}
