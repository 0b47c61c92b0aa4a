package env

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
)

// TenantAPIServer runs a real API server on a DataStore's etcd, as Kamaji would for a tenant: with a certificate
// signed by the DataStore's CA, under the key prefix /<tenant>/. It connects to the cluster namespace/etcd through
// the front, so it survives a recreation of that cluster. The environment stops it if the caller does not. No
// controllers run until StartControllers is called, which adds the given ones to the defaults.
func (e *Env) TenantAPIServer(
	ctx context.Context, tenant, dataStore, namespace string, controllers ...string,
) (*kube.Cluster, error) {
	return e.TenantAPIServerOn(ctx, tenant, dataStore, namespace, "etcd", controllers...)
}

// TenantAPIServerOn is TenantAPIServer for an EtcdCluster of another name.
func (e *Env) TenantAPIServerOn(
	ctx context.Context, tenant, dataStore, namespace, cluster string, controllers ...string,
) (*kube.Cluster, error) {
	ca, cert, key, err := kamaji.PEMFromDataStore(ctx, e.Client, dataStore, kamaji.RootUser)
	if err != nil {
		return nil, fmt.Errorf("tenant API server %s: %w", tenant, err)
	}

	dir := filepath.Join(e.Dir, "tenant-"+tenant)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	etcd := &kube.Etcd{
		Endpoints: "https://" + e.Front.ClusterAddr(namespace, cluster),
		Prefix:    "/" + tenant,
		CAFile:    filepath.Join(dir, "etcd-ca.crt"),
		CertFile:  filepath.Join(dir, "etcd.crt"),
		KeyFile:   filepath.Join(dir, "etcd.key"),
	}

	for path, content := range map[string][]byte{etcd.CAFile: ca, etcd.CertFile: cert, etcd.KeyFile: key} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return nil, err
		}
	}
	c, err := kube.Start(ctx, kube.Options{Dir: dir, Bin: e.Bin, Etcd: etcd, Controllers: controllers})
	if err != nil {
		return nil, fmt.Errorf("tenant API server %s: %w", tenant, err)
	}
	e.stops.push(c.Stop)
	return c, nil
}
