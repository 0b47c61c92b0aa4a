package snapshots

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
)

// Content is the data that a server holds when its snapshot is taken.
type Content struct {
	Name string
	Fill func(ctx context.Context, s *etcdserver.Server) error
}

// Plain is a small key space with history: rewritten and deleted keys, a compaction, a lease.
var Plain = Content{"plain", func(ctx context.Context, s *etcdserver.Server) error {
	for i := range 300 {
		if _, err := s.Put(ctx, fmt.Sprintf("/registry/pods/ns-%d/p-%d", i%7, i), strings.Repeat("x", i)); err != nil {
			return err
		}
	}
	for i := range 100 {
		if _, err := s.Put(ctx, fmt.Sprintf("/tenant/%d/leaf", i), "v"); err != nil {
			return err
		}
	}
	if _, err := s.Delete(ctx, "/registry/pods/ns-3/", clientv3.WithPrefix()); err != nil {
		return err
	}
	resp, err := s.Put(ctx, "/registry/pods/ns-1/p-1", "again")
	if err != nil {
		return err
	}
	if _, err := s.Compact(ctx, resp.Header.Revision-50); err != nil {
		return err
	}
	if _, err := s.Grant(ctx, 3600); err != nil {
		return err
	}
	_, err = s.Put(ctx, "flat", "value")
	return err
}}

// Empty has no keys.
var Empty = Content{"empty", func(context.Context, *etcdserver.Server) error { return nil }}

// Password is the root password in WithAuth.
const Password = "root-password"

// WithAuth has authentication enabled, the root user, and one additional role.
var WithAuth = Content{"auth", func(ctx context.Context, s *etcdserver.Server) error {
	if _, err := s.Put(ctx, "/a/b/c", "d"); err != nil {
		return err
	}
	if _, err := s.UserAdd(ctx, "root", Password); err != nil {
		return err
	}
	if _, err := s.RoleAdd(ctx, "root"); err != nil {
		return err
	}
	if _, err := s.UserGrantRole(ctx, "root", "root"); err != nil {
		return err
	}
	if _, err := s.RoleAdd(ctx, "tenant"); err != nil {
		return err
	}
	if _, err := s.AuthEnable(ctx); err != nil {
		return err
	}
	c, err := clientv3.New(clientv3.Config{
		Endpoints: s.Endpoints(),
		Username:  "root",
		Password:  Password,
		Logger:    zap.NewNop(),
	})
	if err != nil {
		return err
	}
	_ = s.Close()
	s.Client = c
	return nil
}}

// Loose is fragmented: much was written, deleted and compacted, and nothing was defragmented.
var Loose = Content{"loose", func(ctx context.Context, s *etcdserver.Server) error {
	value := strings.Repeat("v", 10_000)
	for i := range 400 {
		if _, err := s.Put(ctx, fmt.Sprintf("/big/%d", i), value); err != nil {
			return err
		}
	}
	resp, err := s.Delete(ctx, "/big/1", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	_, err = s.Compact(ctx, resp.Header.Revision, clientv3.WithCompactPhysical())
	if err != nil {
		return err
	}
	for i := range 20 { // lets the freed pages be committed
		if _, err := s.Put(ctx, "/tick", fmt.Sprint(i)); err != nil {
			return err
		}
	}
	return nil
}}
