package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// ErrLoginRefused says that etcd does not let somebody in, or not do this.
var ErrLoginRefused = errors.New("etcd refuses the login")

// PasswordTimeout bounds what is done about a password: a busy member takes seconds for each hash.
const PasswordTimeout = 30 * time.Second

// Passwords are those of etcd's users.
type Passwords interface {
	// Change needs the rights of root, and quorum. From then on the former password is refused. No error names either.
	Change(ctx context.Context, user, password string) error
	Close() error
}

// DialPasswords implements PasswordDialer. Where authentication is off, any password would pass.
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
		err = r.wrap("look at the authentication", err)
	case !status.Enabled:
		err = r.wrap("look at the authentication", errors.New("it is off"))
	default:
		return r, nil
	}
	return nil, errors.Join(err, r.Close())
}

func (r *reader) Change(ctx context.Context, user, password string) error {
	_, err := r.c.UserChangePassword(ctx, user, password)
	if refused(err) {
		return fmt.Errorf("%w: only root may change passwords", ErrLoginRefused)
	}
	if err != nil {
		return r.wrap("change of a password", err)
	}
	return nil
}

// Unauthorized reports whether etcd rejected a call because of its credentials.
func Unauthorized(err error) bool { return refused(err) || errors.Is(err, rpctypes.ErrUserNotFound) }

// refused tells that etcd does not know who asks, or does not let them.
func refused(err error) bool {
	return errors.Is(err, rpctypes.ErrAuthFailed) || errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrPermissionDenied)
}
