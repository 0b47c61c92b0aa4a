package status

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// initialRevision is the revision of an etcd before its first write.
const initialRevision = 1

// NeverWritten reports whether the leader of an etcd says that no key was ever written. A leader has every committed
// write, so the other members need not run. Without such an answer, the result is false.
func NeverWritten(ctx context.Context, env *command.Env, kube client.Reader, key client.ObjectKey) bool {
	c := &collector{Reader: kube, restConfig: env.RESTConfig}
	r := newReport(key)
	c.readMembers(ctx, r)

	for _, m := range r.Members {
		// A new member answers several seconds before its Pod is ready.
		if m.pod == "" {
			continue
		}
		answer, err := c.askStatus(ctx, m)
		if err == nil && answer.Leader == answer.MemberID {
			return answer.Revision == initialRevision
		}
	}
	return false
}

func (c *collector) askStatus(ctx context.Context, m *member) (answer etcd.Status, err error) {
	target, err := c.connector.AdminTarget(ctx, c.cluster, m.host)
	if err != nil {
		return answer, err
	}
	err = c.withPortForward(ctx, m, func(dialer etcd.NetDialer) error {
		ctx, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()

		reader, err := dialer.Dial(target)
		if err != nil {
			return err
		}
		defer func() { _ = reader.Close() }()

		answer, err = reader.Status(ctx)
		return err
	})
	return answer, err
}
