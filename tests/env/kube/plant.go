package kube

import (
	"context"
	"encoding/json"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Plant writes objects directly to the cluster's etcd, keyed by their path below /registry. This preserves UIDs and timestamps, which the
// API server would replace. It uses one transaction, so that the garbage collector never sees an object without its owner.
func (c *Cluster) Plant(ctx context.Context, objects map[string]json.RawMessage) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{c.etcd.Endpoints}, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	var puts []clientv3.Op
	for key, object := range objects {
		puts = append(puts, clientv3.OpPut("/registry/"+key, string(object)))
	}
	if _, err := client.Txn(ctx).Then(puts...).Commit(); err != nil {
		return fmt.Errorf("put %d objects into etcd: %w", len(puts), err)
	}
	return nil
}
