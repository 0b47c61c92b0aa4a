package handler

import (
	"context"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// Target returns the address and credentials for administrative calls to a member.
func (h *Context) Target(ctx context.Context, m *Member) (etcd.Target, error) {
	target, err := h.MemberClient.AdminTarget(ctx, h.RawCluster, m.Host())
	if err != nil {
		return target, fmt.Errorf("connect to member %s: %w", m.Name, err)
	}
	return target, nil
}

// Maintain runs maintenance calls against one member, within members.RequestTimeout.
func (h *Context) Maintain(ctx context.Context, m *Member, do func(context.Context, etcd.Maintenance) error) error {
	target, err := h.Target(ctx, m)
	if err != nil {
		return err
	}
	return members.Call(ctx, h.Dialer.DialMaintenance, target, do)
}

// MoveLeader transfers the leadership, so that clients do not have to wait for an election. The call goes to the
// leader, because no other member can transfer the leadership.
func (h *Context) MoveLeader(ctx context.Context, leader, successor *Member) error {
	err := h.Maintain(ctx, leader, func(ctx context.Context, maintenance etcd.Maintenance) error {
		return maintenance.MoveTo(ctx, successor.Answer.MemberID)
	})
	if err != nil {
		return err
	}

	actionlog.Log(ctx, actionlog.MoveLeader, actionlog.Member(leader.Host()),
		fmt.Sprintf("moved the leadership from member %s to %s", leader.Name, successor.Name))
	return nil
}
