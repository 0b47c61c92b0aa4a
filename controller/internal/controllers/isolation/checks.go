package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// ReasonNotIsolated is the reason of the event for a control plane whose user does not fit its prefix.
const ReasonNotIsolated = "NotIsolated"

// obstacle is why authentication cannot be enabled, or why it does not suit a control plane. The zero value is none.
type obstacle struct {
	// message is shown to the etcd's owner, who must not learn of other namespaces.
	message string
	// temporary means that the obstacle can end without a user's action, and without a change of a watched object.
	temporary bool
}

func lasting(format string, args ...any) obstacle {
	return obstacle{message: status.Truncate(fmt.Sprintf(format, args...))}
}

func temporary(format string, args ...any) obstacle {
	return obstacle{message: status.Truncate(fmt.Sprintf(format, args...)), temporary: true}
}

func failure(err error) obstacle {
	message := "the controller's check failed: " + status.Brief(err.Error())
	return obstacle{message: message, temporary: !errors.Is(err, errNoMember)}
}

// firstObstacle runs the checks in order, until one finds an obstacle or fails.
func firstObstacle(ctx context.Context, checks ...func(context.Context) (obstacle, error)) obstacle {
	for _, check := range checks {
		found, err := check(ctx)
		if err != nil {
			return failure(err)
		}
		if found.message != "" {
			return found
		}
	}
	return obstacle{}
}

// check returns the first obstacle to enabling authentication. Once that is enabled, it returns what weakens the
// isolation, or locks a control plane out. It changes nothing in etcd.
func (s *session) check(ctx context.Context, enabled bool) obstacle {
	switch {
	case enabled:
		return firstObstacle(ctx, s.checkUsers, s.checkSpecVersion, s.checkBypass)
	case s.shared():
		return firstObstacle(ctx, s.checkOperator, s.checkSpecVersion, s.checkUsers, s.checkDataStores,
			s.checkMemberVersions, s.checkLock)
	}
	return obstacle{}
}

func notRequested() obstacle {
	return lasting("the EtcdCluster lacks the annotation %s=true. Set the chart's value dataStore.isolate to true, "+
		"or with another chart, add the annotation", gitopsv1alpha1.AnnotationIsolateControlPlanes)
}

// checkOperator makes sure that the operator, and the controller that shares its certificate, keep their access.
func (s *session) checkOperator(context.Context) (obstacle, error) {
	if members.RootSecret(s.cluster.Object) != "" {
		return temporary("the operator has yet to enable the authentication in spec.auth"), nil
	}
	if name := commonName(s.target); name != rootUser {
		return lasting("the common name of the operator's client certificate is %q. "+
			"Issue the certificate of spec.tls.client.operatorClientSecretRef for %q", name, rootUser), nil
	}
	return obstacle{}, nil
}

// checkSpecVersion checks the version of future members.
func (s *session) checkSpecVersion(context.Context) (obstacle, error) {
	version, _, _ := unstructured.NestedString(s.cluster.Object, "spec", "version")
	if needed := rolloutdiff.SecurityFixFor(version); needed != "" {
		return lasting("spec.version is %s, which cannot keep control planes apart. "+
			"%s", version, s.setVersion(needed)), nil
	}
	return obstacle{}, nil
}

func (s *session) setVersion(needed string) string {
	return remedies.SetVersionFor(cozystack.SpecOwnerOf(s.cluster), needed+" or later")
}

// checkBypass reports a version whose authorization can be bypassed. That is no reason to leave authentication off.
func (s *session) checkBypass(context.Context) (obstacle, error) {
	const flaw = "with which a control plane can bypass it and read the keys of others"
	version, _, _ := unstructured.NestedString(s.cluster.Object, "spec", "version")
	if needed := rolloutdiff.BypassFixFor(version); needed != "" {
		return lasting("spec.version is %s, %s. %s", version, flaw, s.setVersion(needed)), nil
	}
	for i := range s.owned {
		if member := &s.owned[i]; rolloutdiff.BypassFixFor(member.Status.Version) != "" {
			return lasting("member %s still runs %s, %s. Approve the rolling update, or wait for it",
				member.Name, member.Status.Version, flaw), nil
		}
	}
	return obstacle{}, nil
}

func (s *session) checkMemberVersions(ctx context.Context) (obstacle, error) {
	hosts := make([]string, len(s.owned))
	for i := range s.owned {
		hosts[i] = s.owned[i].Host()
	}
	for i, answer := range s.Members.Statuses(ctx, s.cluster, hosts) {
		if answer.Error != "" {
			return temporary("member %s does not report its version: %s", s.owned[i].Name, answer.Error), nil
		}
		if rolloutdiff.SecurityFixFor(answer.Version) != "" {
			return lasting("member %s still runs %s, which cannot keep control planes apart. "+
				"Approve the rolling update, or wait for it", s.owned[i].Name, answer.Version), nil
		}
	}
	return obstacle{}, nil
}

// checkUsers makes sure that each running control plane can access its own keys, and no others.
func (s *session) checkUsers(ctx context.Context) (obstacle, error) {
	for i := range s.controlPlanes {
		tcp := &s.controlPlanes[i]
		prefix, err := s.Finder.RunningPrefix(ctx, tcp)
		if err != nil {
			return obstacle{}, err
		}
		if prefix == "" {
			continue
		}

		name := kamaji.UserOf(tcp)
		switch user := s.users[name]; {
		case !s.hasOwnUser(tcp):
			return s.blame(tcp, "has no etcd user of its own", "Another client also uses %q. "+
				"Move the control plane to another etcd, with its spec.dataStore", name), nil
		case user == nil:
			return s.blame(tcp, "has no user in etcd yet", "Kamaji creates user %q when it next reconciles the "+
				"TenantControlPlane. Change any annotation of that object to trigger this", name), nil
		case !user.LimitedTo(prefix):
			return s.blame(tcp, "has a user whose roles do not cover exactly its --etcd-prefix", "The prefix is %q, "+
				"and user %q has the roles %q. If those keys are its own, correct the roles as in %s",
				prefix, name, user.Roles, manual.CorrectRole), nil
		}
	}
	return obstacle{}, nil
}

// blame returns the obstacle that a control plane causes. If the control plane is in another namespace than the etcd,
// only an event on it has its name and the details.
func (s *session) blame(tcp *kamajiv1alpha1.TenantControlPlane, cause, format string, args ...any) obstacle {
	found := lasting("control plane %s %s. %s", kamaji.QualifiedName(tcp), cause, fmt.Sprintf(format, args...))
	if tcp.Namespace == s.cluster.GetNamespace() {
		return found
	}
	s.Events.Eventf(tcp, nil, corev1.EventTypeWarning, ReasonNotIsolated, "Isolate",
		"%s", statemachine.EventNote(found.message))
	return lasting("a control plane in another namespace %s. See: kubectl get events -A --field-selector reason=%s",
		cause, ReasonNotIsolated)
}

// checkDataStores makes sure that Kamaji itself can still manage users, through each DataStore.
func (s *session) checkDataStores(ctx context.Context) (obstacle, error) {
	for _, store := range s.dataStores {
		found, err := s.Finder.DataStores(ctx, s.cluster.GetNamespace(), s.cluster.GetName(), kamaji.Named(store))
		if err != nil || len(found) == 0 {
			return obstacle{}, cmp.Or(err, errors.New("a DataStore has just been deleted"))
		}
		login, err := etcd.WithDataStoreLogin(ctx, s.Finder.Reader, &found[0], etcd.Target{})
		if err != nil {
			return obstacle{}, err
		}

		// Kamaji ignores basicAuth for etcd.
		name := commonName(login)
		user, err := s.auth.User(ctx, name)
		if err != nil {
			return obstacle{}, err
		}
		if !slices.Contains(administrators, name) && !user.HasRole(etcd.RootRole) {
			return lasting("the client certificate of DataStore %s names user %q, who lacks the role root. "+
				"Issue that certificate for %q", store, name, rootUser), nil
		}
	}
	return obstacle{}, nil
}

// checkLock waits for the operation that holds the etcd's lock. It does not wait for a restore that is in the cluster's
// history, because that restore has verified the members, and may take minutes to restart the API servers.
func (s *session) checkLock(ctx context.Context) (obstacle, error) {
	current, err := s.Locks.Get(ctx, s.cluster.GetNamespace(), s.cluster.GetName())
	if err != nil || current.Holder == nil {
		return obstacle{}, err
	}
	isOfHolder := func(entry clusterspec.HistoryEntry) bool {
		return entry.Job == current.Holder.Name && !entry.At.Time.Before(current.Holder.Since.Truncate(time.Second))
	}
	if current.Holder.Kind == "RestoreJob" && slices.ContainsFunc(clusterspec.History(s.cluster), isOfHolder) {
		return obstacle{}, nil
	}
	ended, err := s.Locks.Ended(ctx, current.Namespace, *current.Holder)
	if err != nil || ended {
		return obstacle{}, err
	}
	return temporary("the controller waits for the end of %s", current.Holder), nil
}
