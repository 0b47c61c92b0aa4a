package etcd

import "context"

// Leader is the server that leads.
type Leader interface {
	// MoveTo makes another voter the leader. Only the leader itself takes this request.
	MoveTo(ctx context.Context, member uint64) error
	Close() error
}

// DialLeader implements LeaderDialer.
func (d NetDialer) DialLeader(t Target) (Leader, error) {
	r, err := d.dial(t)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (r *reader) MoveTo(ctx context.Context, member uint64) error {
	if _, err := r.c.MoveLeader(ctx, member); err != nil {
		return r.wrap("move of the leadership", err)
	}
	return nil
}
