package handler

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/marks"
)

// CozystackRestoreBlocker explains that Cozystack is restoring one of h.ControlPlanes, or returns nil.
func (h *Context) CozystackRestoreBlocker(ctx context.Context) (*Refusal, error) {
	running, err := cozystack.RunningRestore(ctx, h.Uncached, h.contestedControlPlanes())
	if err != nil || running == "" {
		return nil, err
	}
	return Refuse(backupsv1alpha1.ReasonWaitingForCozystackRestore, "%s", running), nil
}

// MarkControlPlanes keeps Cozystack from restoring h.ControlPlanes until the request has ended. It returns a terminal
// error if such a restore has started first.
//
// The request continues without marks that the API server denies. Its RestoreJob still deletes nothing if a client has
// written to etcd since the backup.
func (h *Context) MarkControlPlanes(ctx context.Context) error {
	holder := marks.Holder{Namespace: h.Request.Namespace, Claim: lock.RequestClaim(h.Request)}
	controlPlanes := h.contestedControlPlanes()
	_, unmarked, err := marks.Find(ctx, h.Uncached, holder, controlPlanes)
	if err != nil {
		return err
	}
	if err := marks.Set(ctx, h.Client, holder, controlPlanes, unmarked); marks.Denied(err) {
		log.FromContext(ctx).Error(err, "cannot mark the control planes")
	} else if err != nil {
		return err
	}

	blocker, err := h.CozystackRestoreBlocker(ctx)
	if err != nil || blocker == nil {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonConcurrentRestore,
		"%s, and nothing was deleted. Create another request, which waits for it", blocker.Message)
}

func (h *Context) contestedControlPlanes() []string {
	var names []string
	for _, controlPlane := range h.ControlPlanes {
		names = append(names, controlPlane.Observed.Name)
	}
	return marks.Contested(names)
}
