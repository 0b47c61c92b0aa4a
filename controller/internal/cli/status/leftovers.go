package status

import (
	"cmp"
	"context"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

// readLeftovers adds the keys that moved or deleted control planes have left behind. They are no problem of the etcd, so
// they do not affect the exit code.
func (c *collector) readLeftovers(ctx context.Context, r *report) {
	m := r.firstMemberWithStatus()
	if m == nil || c.controlPlanes == nil {
		return
	}
	count := func(prefixes []string) ([]int64, error) { return c.countKeys(ctx, m, prefixes...) }
	moved, movedErr := c.controlPlanes.Leftovers(ctx, count)
	unowned, unownedErr := c.controlPlanes.Unowned(ctx, c.cluster, count)
	r.LeftBehind = slices.Concat(moved, unowned)
	if err := cmp.Or(movedErr, unownedErr); err != nil {
		c.noteFailure("keys left behind", err)
	}
}

func (r *report) printLeftovers(t *terminal.Terminal) {
	if len(r.LeftBehind) == 0 {
		return
	}
	t.Printf("\n")
	table := t.Table("LEFT BEHIND", "KEYS", "CONTROL PLANE", "NOW ON ETCD")
	for _, leftover := range firstRows(r.LeftBehind) {
		table.Row(leftover.Prefix, leftover.Keys, leftover.ControlPlane, cmp.Or(leftover.RunsOn, "none: it does not exist"))
	}
	table.Print()
	printOmittedRows(t, len(r.LeftBehind))
	t.Printf("Each new Backup has these keys, including Secrets, and so would a new control plane with such a prefix. "+
		"To delete them, see %s\n", manual.DeleteKeys)
}
