package status

import (
	"cmp"
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// DataCreated returns the revision at which an etcd got the data that it now has below a control plane's schema, or 0
// if it has none.
func DataCreated(
	ctx context.Context, env *command.Env, kube client.Reader, key client.ObjectKey, schema string,
) (int64, error) {
	c := &collector{Reader: kube, restConfig: env.RESTConfig}
	r := newReport(key)
	c.readMembers(ctx, r)

	failure := c.firstError
	for _, m := range r.Members {
		if m.pod == "" {
			continue
		}
		revision, err := c.askDataCreated(ctx, m, "/"+schema+"/")
		if err == nil {
			return revision, nil
		}
		failure = cmp.Or(failure, err)
	}
	return 0, cmp.Or(failure, errors.New("no member is running"))
}

func (c *collector) askDataCreated(ctx context.Context, m *member, prefix string) (revision int64, err error) {
	target, err := c.connector.AdminTarget(ctx, c.cluster, m.host)
	if err != nil {
		return 0, err
	}
	err = c.withPortForward(ctx, m, func(dialer etcd.NetDialer) error {
		ctx, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()

		// An API server creates this namespace at its first start, and never deletes it.
		var readErr error
		revision, readErr = dialer.OldestKey(ctx, target, prefix, prefix+"namespaces/kube-system")
		return readErr
	})
	return revision, err
}
