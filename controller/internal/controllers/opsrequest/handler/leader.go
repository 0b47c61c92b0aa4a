package handler

import (
	"context"
	"errors"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// MoveLeader hands the leadership over, so that clients need not wait for an election. Only the leader itself can do that.
func (w *Context) MoveLeader(ctx context.Context, leader, heir *Member) error {
	target, err := w.Target(ctx, leader)
	if err != nil {
		return err
	}
	l, err := w.Dialer.DialLeader(target)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, members.AskTimeout)
	defer cancel()
	return errors.Join(l.MoveTo(ctx, heir.Answer.MemberID), l.Close())
}

// Named is the member that has a name; nil where there is none.
func (w *Context) Named(name string) *Member {
	for _, m := range w.Members {
		if m.Name == name {
			return m
		}
	}
	return nil
}

// Chosen is the member that spec.member names, or why the request cannot be carried out.
func (w *Context) Chosen() (*Member, *Refusal) {
	if m := w.Named(w.Request.Spec.Member); m != nil {
		return m, nil
	}
	names := ""
	for i, m := range w.Members {
		if i > 0 {
			names += ", "
		}
		names += m.Name
	}
	return nil, &Refusal{Reason: opsv1alpha1.ReasonMemberNotFound, Message: "spec.member: the cluster has no EtcdMember \"" + w.Request.Spec.Member + "\", but " + names}
}
