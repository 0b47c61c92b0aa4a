package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// CountKeys returns the number of keys on the first member that has any. It returns zero only if every member has answered so.
func CountKeys(ctx context.Context, c client.Reader, config *rest.Config, name client.ObjectKey) (int64, error) {
	r, s := &reader{Reader: c, config: config}, &report{Etcd: fleet.New(name.Namespace, name.Name)}
	r.readCluster(ctx, s)
	cluster, err := lineage.RunningCluster(ctx, c, name.Namespace, name.Name)
	if err != nil || r.firstError != nil {
		return 0, errors.Join(err, r.firstError)
	}
	if cluster == nil || len(s.Members) == 0 {
		return 0, errors.New("it has no members")
	}
	connector := members.Connector{Reader: c, TLS: members.FromSecrets(c)}
	return firstCount(s.Members, func(m *member) (keys int64, err error) {
		target, err := connector.AdminTarget(ctx, cluster, m.host)
		if err != nil {
			return 0, err
		}
		err = forward(ctx, config, name.Namespace, m, func(dialer etcd.NetDialer) error {
			ctx, cancel := context.WithTimeout(ctx, countTimeout)
			defer cancel()
			counts, err := dialer.CountPrefixes(ctx, target, []string{""})
			if err == nil {
				keys = counts[0]
			}
			return err
		})
		return keys, err
	})
}

// firstCount passes over members that are down, because the others may have data. If none has, it returns the first failure.
func firstCount(all []*member, count func(*member) (int64, error)) (_ int64, failure error) {
	for _, m := range all {
		if m.pod == "" {
			failure = cmp.Or(failure, fmt.Errorf("member %s is not running", m.Name))
			continue
		}
		keys, err := count(m)
		if keys > 0 {
			return keys, nil
		}
		failure = cmp.Or(failure, err)
	}
	return 0, failure
}
