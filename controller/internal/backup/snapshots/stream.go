package snapshots

import (
	"context"
	"io"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Stream returns a function that writes a snapshot of a cluster. It takes the snapshot from a member that has just
// served a linearizable read, and so has every write that etcd acknowledged before.
func (m Manager) Stream(cluster *unstructured.Unstructured) func(context.Context, io.Writer) error {
	return func(ctx context.Context, to io.Writer) error {
		target, _, err := m.currentMember(ctx, cluster)
		if err != nil {
			return err
		}
		member, err := m.Etcd.DialMaintenance(target)
		if err != nil {
			return err
		}
		defer func() { _ = member.Close() }()
		return member.Snapshot(ctx, to)
	}
}
