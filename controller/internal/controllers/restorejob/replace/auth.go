package replace

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// A Replace restores etcd's users and its authentication setting with the keys. spec.auth does not show that setting,
// because the isolation of control planes enables authentication without it.

// liveAuth returns whether the running etcd has authentication enabled, or nil if it has no quorum or cannot be asked.
func liveAuth(ctx context.Context, rc *steps.Context, cluster *unstructured.Unstructured) *bool {
	if cluster == nil {
		return nil
	}
	enabled := false
	ask := func(ctx context.Context, maintenance etcd.Maintenance) (err error) {
		enabled, err = maintenance.AuthEnabled(ctx)
		return err
	}
	// A member without a leader would only answer with a timeout.
	err := onAnyMember(ctx, rc, cluster, func(member etcd.Target) error {
		if !rc.Members().Status(ctx, member).HasLeader {
			return fmt.Errorf("member %s has no leader", member.Host)
		}
		return members.Call(ctx, rc.Dialer.DialMaintenance, member, ask)
	})
	if err != nil {
		return nil
	}
	return &enabled
}

// authWarning says how the restore changes the authentication, or returns "". running is nil if that is unknown.
func authWarning(cp *checkpoint.Checkpoint, inSnapshot bool, running *bool) string {
	captured := unstructured.Unstructured{Object: cp.Cluster}
	isolates := spelling.IsTrue(captured.GetAnnotations()[gitopsv1alpha1.AnnotationIsolateControlPlanes])
	const exposed = "any client with a certificate can read and write all keys. "
	afterwards := "It stays off until you enable it"
	if isolates {
		afterwards = "If control planes share the etcd, the controller isolates them as soon as the members are verified"
	}

	mayBeIsolated := running == nil && isolates && len(cp.Origin.ControlPlanes) > 1
	switch {
	case mayBeIsolated && !inSnapshot:
		return "authentication is off in the snapshot, and unknown in the running etcd. While it is off, " +
			exposed + afterwards
	case running == nil || *running == inSnapshot:
		return ""
	case inSnapshot:
		return "the restore turns authentication on, as it is in the snapshot. " +
			"A client then needs one of the snapshot's users, or a user that is created afterwards"
	}
	return "the restore turns authentication off, as it is in the snapshot, so " + exposed + afterwards
}

// checkIsolation refuses to start authentication for several control planes on a version of etcd with which one user
// can watch the keys of another, unless the members already run so.
func checkIsolation(ctx context.Context, rc *steps.Context) (*observed.Problem, error) {
	cp := rc.Checkpoint
	target, err := steps.FitTarget(cp)
	if err != nil {
		return nil, err
	}
	needed := rolloutdiff.SecurityFixFor(target.Version)
	canIsolate := needed == ""
	// The precheck of a migration has no snapshot yet, which will have the setting of the running etcd.
	isPrecheck := cp.Findings == nil
	mayHaveAuth := cp.Verified.AuthEnabled || isPrecheck
	if canIsolate || !mayHaveAuth || !isShared(ctx, rc) {
		return nil, nil
	}

	running := liveAuth(ctx, rc, rc.Cluster)
	if isPrecheck && !ptr.Deref(running, false) {
		return nil, nil
	}
	if target.AuthEnabled && running != nil {
		running = new(true) // The operator enables it on the current members, if it has not done so yet.
	}
	if exposed, err := alreadyExposed(ctx, rc, running); err != nil || exposed {
		return nil, err
	}

	message := fmt.Sprintf("the snapshot has authentication and several control planes, but spec.version is %s, "+
		"with which one of them could watch the keys of the others. "+
		"Set version to %s or later, in the chart's values or wherever you set it", target.Version, needed)
	return &observed.Problem{Reason: backupsv1alpha1.ReasonVersionCannotIsolate, Message: message}, nil
}

// isShared reports whether several control planes used the etcd at the time of the backup, or are known to do so now.
func isShared(ctx context.Context, rc *steps.Context) bool {
	cp := rc.Checkpoint
	inSnapshot := len(cp.Origin.ControlPlanes)
	if cp.Origin.ControlPlanes == nil && cp.Findings != nil {
		inSnapshot = len(cp.Findings.Roots) - len(cp.Findings.OtherRoots)
	}
	if inSnapshot > 1 {
		return true
	}
	_, current, _ := rc.Finder().ControlPlanes(ctx, rc.Job.Namespace, cp.Application)
	return len(current) > 1
}

// alreadyExposed reports whether the members run with authentication on a version that cannot isolate. If they cannot
// be asked, the version that took the snapshot decides.
func alreadyExposed(ctx context.Context, rc *steps.Context, auth *bool) (bool, error) {
	if auth == nil {
		return rolloutdiff.SecurityFixFor(rc.Checkpoint.EtcdVersion) != "", nil
	}
	answers, _, err := liveAnswers(ctx, rc)
	cannotIsolate := func(answer observed.MemberStatus) bool { return rolloutdiff.SecurityFixFor(answer.Version) != "" }
	return *auth && slices.ContainsFunc(answers, cannotIsolate), err
}
