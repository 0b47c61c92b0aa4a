package status

import (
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
	r, s := &reader{Reader: c, config: config}, &report{Etcd: &fleet.Etcd{Namespace: name.Namespace, Name: name.Name}}
	r.readCluster(ctx, s)
	cluster, err := lineage.RunningCluster(ctx, c, name.Namespace, name.Name)
	if err != nil || r.firstError != nil {
		return 0, errors.Join(err, r.firstError)
	}
	if cluster == nil || len(s.Members) == 0 {
		return 0, errors.New("it has no members")
	}
	connector := members.Connector{Reader: c, TLS: members.FromSecrets(c)}
	var keys int64
	for _, m := range s.Members {
		if m.pod == "" {
			return 0, fmt.Errorf("member %s is not running", m.Name)
		}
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
		if err != nil || keys > 0 {
			return keys, err
		}
	}
	return 0, nil
}
