package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// ErrLoginRefused means that etcd rejected the credentials or denied the permission.
var ErrLoginRefused = errors.New("etcd refuses the login")

// PasswordTimeout limits password operations. A busy member takes seconds to hash each password.
const PasswordTimeout = 30 * time.Second

// Passwords changes the passwords of etcd users.
type Passwords interface {
	// Change needs the root role and quorum. The old password stops working immediately. Errors contain neither
	// password.
	Change(ctx context.Context, user, password string) error
	Close() error
}

// DialPasswords implements Dialer. It fails if authentication is disabled, because any password would then be accepted.
func (d NetDialer) DialPasswords(ctx context.Context, target Target) (Passwords, error) {
	c, err := d.dialWithin(target, PasswordTimeout)
	if errors.Is(err, rpctypes.ErrAuthFailed) {
		return nil, fmt.Errorf("%w as %s with that password", ErrLoginRefused, target.User)
	}
	if err != nil {
		return nil, err
	}

	if err := c.requireAuthEnabled(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *conn) requireAuthEnabled(ctx context.Context) error {
	auth, err := c.client.AuthStatus(ctx)
	if callerRefused(err) {
		return fmt.Errorf("%w of the client certificate", ErrLoginRefused)
	}
	if err != nil {
		return c.wrapError("authentication status", err)
	}
	if !auth.Enabled {
		return c.wrapError("authentication status", errors.New("authentication is disabled"))
	}
	return nil
}

func (c *conn) Change(ctx context.Context, user, password string) error {
	_, err := c.client.UserChangePassword(ctx, user, password)
	if callerRefused(err) {
		return fmt.Errorf("%w: only root may change passwords", ErrLoginRefused)
	}
	if err != nil {
		return c.wrapError("password change", err)
	}
	c.logAction(ctx, actionlog.ChangePassword, fmt.Sprintf("changed the password of user %q through", user))
	return nil
}

// Unauthorized reports whether etcd rejected a call because of its credentials.
func Unauthorized(err error) bool {
	return callerRefused(err) || errors.Is(err, rpctypes.ErrUserNotFound)
}

// callerRefused reports whether etcd could not authenticate or authorize the caller.
func callerRefused(err error) bool {
	return errors.Is(err, rpctypes.ErrAuthFailed) ||
		errors.Is(err, rpctypes.ErrUserEmpty) ||
		errors.Is(err, rpctypes.ErrPermissionDenied)
}
