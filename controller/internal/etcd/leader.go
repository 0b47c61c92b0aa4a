package etcd

import "context"

// Leader is a connection to the leader.
type Leader interface {
	// MoveTo transfers the leadership to another voter. Only the leader accepts this request.
	MoveTo(ctx context.Context, member uint64) error
	Close() error
}

// DialLeader implements Dialer.
func (d NetDialer) DialLeader(t Target) (Leader, error) { return dialAs[Leader](d, t) }

func (r *conn) MoveTo(ctx context.Context, member uint64) error {
	if _, err := r.c.MoveLeader(ctx, member); err != nil {
		return r.wrap("leadership transfer", err)
	}
	return nil
}
