package isolation

import (
	"context"
	"errors"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// sessionTimeout limits all calls of one session together.
const sessionTimeout = 30 * time.Second

const rootUser = "root"

// administrators are the common names of the operator's certificate, and of the certificate in a member's Pod, which
// etcdctl uses there.
var administrators = []string{rootUser, "etcd-server"}

// errNoMember needs no retry, because the members are watched.
var errNoMember = errors.New("no member is ready")

// session is one reconcile of an etcd that has control planes.
type session struct {
	*Reconciler
	cluster *unstructured.Unstructured
	// requested means that the cluster's annotation asks for the isolation.
	requested     bool
	dataStores    []string
	controlPlanes []kamajiv1alpha1.TenantControlPlane

	// connect sets the following fields.
	owned  []etcdv1alpha2.EtcdMember
	target etcd.Target
	auth   etcd.Auth

	// users has the users of the control planes by name. A user that does not exist is nil.
	users map[string]*etcd.User
	// awaitsUser means that Kamaji has yet to create a user, which may then need its role.
	awaitsUser bool
}

func (s *session) shared() bool { return len(s.controlPlanes) > 1 }

// isolate grants missing roles, and enables authentication unless there is an obstacle. It returns the resulting state,
// and the first obstacle.
func (s *session) isolate(ctx context.Context) (protectionv1alpha1.Authentication, obstacle) {
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	ctx = actionlog.WithCause(ctx, "annotation "+gitopsv1alpha1.AnnotationIsolateControlPlanes)

	enabled, err := s.connect(ctx)
	if err != nil {
		return protectionv1alpha1.AuthenticationUnknown, failure(err)
	}
	defer func() { _ = s.auth.Close() }()

	state := protectionv1alpha1.AuthenticationOff
	if enabled {
		state = protectionv1alpha1.AuthenticationOn
	} else if !s.requested {
		return state, notRequested()
	}

	if err := s.readUsers(ctx); err != nil {
		return state, failure(err)
	}
	if err := s.grantMissingRoles(ctx); err != nil {
		return state, failure(err)
	}
	found := s.check(ctx, enabled)
	mustEnable := !enabled && s.shared()
	if !mustEnable || found.message != "" {
		return state, found
	}
	if err := s.auth.EnableAuth(ctx, administrators); err != nil {
		return protectionv1alpha1.AuthenticationUnknown, failure(err)
	}
	return protectionv1alpha1.AuthenticationOn, firstObstacle(ctx, s.checkBypass)
}

// connect opens s.auth to the first voter that answers, and reports whether authentication is enabled.
func (s *session) connect(ctx context.Context) (enabled bool, err error) {
	if s.owned, err = members.Of(ctx, s.Client, s.cluster); err != nil {
		return false, err
	}

	err = errNoMember
	for i := range s.owned {
		member := &s.owned[i]
		if !member.Status.IsVoter || !members.Reported(member).ReportedReady() {
			continue
		}
		if enabled, err = s.connectTo(ctx, member.Host()); err == nil {
			return enabled, nil
		}
	}
	return false, err
}

func (s *session) connectTo(ctx context.Context, host string) (enabled bool, err error) {
	if s.target, err = s.Members.AdminTarget(ctx, s.cluster, host); err != nil {
		return false, err
	}
	if s.auth, err = s.Dial(s.target); err != nil {
		return false, err
	}

	ctx, cancel := context.WithTimeout(ctx, members.RequestTimeout)
	defer cancel()
	if enabled, err = s.auth.AuthEnabled(ctx); err != nil {
		_ = s.auth.Close()
	}
	return enabled, err
}

// readUsers reads the control planes' users.
func (s *session) readUsers(ctx context.Context) error {
	s.users = map[string]*etcd.User{}
	for i := range s.controlPlanes {
		name := kamaji.UserOf(&s.controlPlanes[i])
		user, err := s.auth.User(ctx, name)
		if err != nil {
			return err
		}
		s.users[name] = user
		s.awaitsUser = s.awaitsUser || user == nil
	}
	return nil
}

// grantMissingRoles gives each user its role if it lacks that. A restored etcd can have the role without the user.
// Kamaji then creates the user, but fails for ever because it cannot create the role.
//
// The grant does not wait for the etcd's lock, because a restore holds the lock until the API servers are ready.
func (s *session) grantMissingRoles(ctx context.Context) error {
	for i := range s.controlPlanes {
		tcp := &s.controlPlanes[i]
		name, role := kamaji.UserOf(tcp), roleOf(tcp)
		lacksRole := s.users[name] != nil && !s.users[name].HasRole(role)
		if !lacksRole || !s.mayGrant(tcp) {
			continue
		}

		err := s.auth.GrantRole(ctx, name, role)
		if err != nil {
			return err
		}
		if s.users[name], err = s.auth.User(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// roleOf returns the name of the role that Kamaji creates for a control plane.
func roleOf(tcp *kamajiv1alpha1.TenantControlPlane) string { return string(kamaji.SchemaOf(tcp)) }

// mayGrant reports whether the controller may give a control plane's user the role that is named after its schema.
// Both must belong to that control plane alone.
func (s *session) mayGrant(tcp *kamajiv1alpha1.TenantControlPlane) bool {
	// Without a schema, SchemaOf guesses the name that a deleted predecessor's role may have.
	hasSchema := tcp.Spec.DataStoreSchema != "" || tcp.Status.Storage.Setup.Schema != ""
	ownRole := hasSchema && roleOf(tcp) != etcd.RootRole && s.isUnique(tcp, roleOf)
	return s.requested && commonName(s.target) == rootUser && ownRole && s.hasOwnUser(tcp)
}

func (s *session) hasOwnUser(tcp *kamajiv1alpha1.TenantControlPlane) bool {
	return !slices.Contains(administrators, kamaji.UserOf(tcp)) && s.isUnique(tcp, kamaji.UserOf)
}

// isUnique reports whether no other control plane has the same value.
func (s *session) isUnique(
	tcp *kamajiv1alpha1.TenantControlPlane, valueOf func(*kamajiv1alpha1.TenantControlPlane) string,
) bool {
	return !slices.ContainsFunc(s.controlPlanes, func(other kamajiv1alpha1.TenantControlPlane) bool {
		return other.UID != tcp.UID && valueOf(&other) == valueOf(tcp)
	})
}

// commonName returns the user that a target's client certificate names, or "" if it has no certificate.
func commonName(target etcd.Target) string {
	if target.TLS == nil || len(target.TLS.Certificates) == 0 {
		return ""
	}
	return target.TLS.Certificates[0].Leaf.Subject.CommonName
}
