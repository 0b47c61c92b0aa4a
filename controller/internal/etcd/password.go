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

// PasswordTimeout limits password operations. A busy member takes seconds for each hash.
const PasswordTimeout = 30 * time.Second

// Passwords changes the passwords of etcd users.
type Passwords interface {
	// Change needs the root role and quorum. The old password stops working immediately. Errors contain neither password.
	Change(ctx context.Context, user, password string) error
	Close() error
}

// DialPasswords implements Dialer. It fails if authentication is disabled, because any password would then be accepted.
func (d NetDialer) DialPasswords(ctx context.Context, t Target) (Passwords, error) {
	r, err := d.dialWithin(t, PasswordTimeout)
	if errors.Is(err, rpctypes.ErrAuthFailed) {
		return nil, fmt.Errorf("%w as %s with that password", ErrLoginRefused, t.User)
	}
	if err != nil {
		return nil, err
	}
	status, err := r.c.AuthStatus(ctx)
	switch {
	case refused(err):
		err = fmt.Errorf("%w of the client certificate", ErrLoginRefused)
	case err != nil:
		err = r.wrap("authentication status", err)
	case !status.Enabled:
		err = r.wrap("authentication status", errors.New("authentication is disabled"))
	default:
		return r, nil
	}
	return nil, errors.Join(err, r.Close())
}

func (r *conn) Change(ctx context.Context, user, password string) error {
	_, err := r.c.UserChangePassword(ctx, user, password)
	if refused(err) {
		return fmt.Errorf("%w: only root may change passwords", ErrLoginRefused)
	}
	if err != nil {
		return r.wrap("password change", err)
	}
	r.logAction(ctx, actionlog.ChangePassword, fmt.Sprintf("changed the password of user %q through", user))
	return nil
}

// Unauthorized reports whether etcd rejected a call because of its credentials.
func Unauthorized(err error) bool { return refused(err) || errors.Is(err, rpctypes.ErrUserNotFound) }

// refused reports whether etcd could not authenticate or authorize the caller.
func refused(err error) bool {
	return errors.Is(err, rpctypes.ErrAuthFailed) || errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrPermissionDenied)
}
