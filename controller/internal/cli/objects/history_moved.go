package objects

import (
	"context"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moves"
)

// The change log of a moved control plane is split between two etcds, and only the current one can restore it.

func (h *historyRun) etcd() client.ObjectKey {
	return client.ObjectKey{Namespace: h.log.Namespace, Name: h.log.Etcd}
}

// explainMove adds the command for the other etcd to an error, if that etcd may have what was not found here.
func (h *historyRun) explainMove(ctx context.Context, args []string, err error) error {
	if h.log == nil || command.ExitCode(err) != command.ExitNotFound {
		return err
	}
	again := slices.Concat([]string{"history"}, args)
	for _, namespace := range h.namespaces {
		again = append(again, "-N", namespace)
	}
	hints := hint.NewScope(h.env.Flags, h.log.Namespace)

	if move := moves.Departure(ctx, h.log.Client, h.etcd(), h.controlPlane); move != nil && !move.Deleted() {
		return move.Explain(err, hint.Step{Text: "For the time since the move:", Command: move.Command(hints, move.To, again...)})
	}
	move := moves.Arrival(ctx, h.log.Client, h.etcd(), h.controlPlane, time.Time{})
	switch {
	case move == nil:
		return err
	case move.HasLog():
		return move.Explain(err, hint.Step{Text: "For the time before the move:", Command: move.Command(hints, move.From, again...)})
	}
	return move.Explain(err, hint.Step{
		Text:    "That etcd has no change log with it. List its Backups with:",
		Command: hints.In(move.From.Namespace).Plugin("backups", "--etcd", move.From.Name),
	})
}

// adviseAfterMove warns if the control plane has left this etcd. After a move, it replaces the suggested commands,
// which this etcd would refuse.
func (h *historyRun) adviseAfterMove(ctx context.Context, result *objectHistory) {
	move := moves.Departure(ctx, h.log.Client, h.etcd(), result.ControlPlane)
	if move == nil {
		return
	}
	result.warn(move.String())
	if move.Deleted() {
		return
	}
	result.MovedTo = move.To.String()

	restore := result.Restore
	result.Restore, result.Undelete = nil, nil
	if restore == nil {
		return
	}
	hints := hint.NewScope(h.env.Flags, h.log.Namespace)
	if result.Transfer = move.Transfer(hints, nil, restore.intactAt); result.Transfer == nil {
		return
	}

	restore.Command = move.Command(hints, move.To, slices.Concat([]string{"restore", moves.Imported}, restore.selection)...)
	result.Restore = restore
	if result.undeleteArgs != nil {
		result.Undelete = &hint.Step{
			Text:    "To bring it back from that Backup, usually without downtime:",
			Command: move.Command(hints, move.To, append(result.undeleteArgs, "--backup", moves.Imported)...),
		}
	}
}
