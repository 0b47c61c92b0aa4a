package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// RootRole is etcd's built-in role with all permissions.
const RootRole = "root"

// Auth reads and changes etcd's users. Every call needs quorum, and RootRole once authentication is enabled.
type Auth interface {
	// AuthEnabled reports whether etcd enforces its users' permissions.
	AuthEnabled(ctx context.Context) (bool, error)
	// EnableAuth gives the administrators RootRole, and then enables authentication. One of them must be named root. It
	// creates the missing ones without a password, and is safe to repeat.
	EnableAuth(ctx context.Context, administrators []string) error
	// User returns nil if there is no such user.
	User(ctx context.Context, name string) (*User, error)
	// GrantRole gives a user a role. It does nothing if the role does not exist.
	GrantRole(ctx context.Context, user, role string) error
	Close() error
}

// User is a user of etcd.
type User struct {
	Roles []string
	// permissions are those of all roles other than RootRole.
	permissions []*authpb.Permission
}

// HasRole reports whether the user exists and has the role.
func (u *User) HasRole(role string) bool { return u != nil && slices.Contains(u.Roles, role) }

// LimitedTo reports whether the user may read and write all keys with the prefix, and may access no other key.
func (u *User) LimitedTo(prefix string) bool {
	end := clientv3.GetPrefixRangeEnd(prefix)
	differs := func(p *authpb.Permission) bool {
		return string(p.Key) != prefix || string(p.RangeEnd) != end || p.PermType != clientv3.PermReadWrite
	}
	return !u.HasRole(RootRole) && len(u.permissions) > 0 && !slices.ContainsFunc(u.permissions, differs)
}

// DialAuth opens a connection to manage users.
func (d NetDialer) DialAuth(target Target) (Auth, error) {
	c, err := d.dial(target)
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (c *conn) AuthEnabled(ctx context.Context) (bool, error) {
	response, err := c.client.AuthStatus(ctx)
	if err != nil {
		return false, c.wrapError("authentication status", err)
	}
	return response.Enabled, nil
}

func (c *conn) EnableAuth(ctx context.Context, administrators []string) error {
	if _, err := c.client.RoleAdd(ctx, RootRole); err != nil && !errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
		return c.wrapError("creation of a role", err)
	}
	for _, name := range administrators {
		_, err := c.client.UserAddWithOptions(ctx, name, "", &clientv3.UserAddOptions{NoPassword: true})
		if err != nil && !errors.Is(err, rpctypes.ErrUserAlreadyExist) {
			return c.wrapError("creation of a user", err)
		}
		if err := c.GrantRole(ctx, name, RootRole); err != nil {
			return err
		}
	}

	if _, err := c.client.AuthEnable(ctx); err != nil {
		return c.wrapError("enabling of authentication", err)
	}
	c.logAction(ctx, actionlog.EnableAuth, "enabled authentication through")
	return nil
}

func (c *conn) User(ctx context.Context, name string) (*User, error) {
	response, err := c.client.UserGet(ctx, name)
	if errors.Is(err, rpctypes.ErrUserNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, c.wrapError("read of a user", err)
	}

	user := &User{Roles: response.Roles}
	for _, name := range user.Roles {
		if name == RootRole {
			continue // This role can be granted without being created.
		}
		role, err := c.client.RoleGet(ctx, name)
		if err != nil {
			return nil, c.wrapError("read of a role", err)
		}
		user.permissions = append(user.permissions, role.Perm...)
	}
	return user, nil
}

func (c *conn) GrantRole(ctx context.Context, user, role string) error {
	_, err := c.client.UserGrantRole(ctx, user, role)
	if errors.Is(err, rpctypes.ErrRoleNotFound) {
		return nil
	}
	if err != nil {
		return c.wrapError("grant of a role", err)
	}
	c.logAction(ctx, actionlog.GrantRole, fmt.Sprintf("granted role %q to user %q through", role, user))
	return nil
}
