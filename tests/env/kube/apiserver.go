package kube

import (
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"k8s.io/client-go/rest"

	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// auditPolicy logs each request once, at metadata level, when the response is complete.
const auditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: Metadata
`

// Sleep stops the API server and the controllers, as scaling their Deployment to zero does. RestartAPIServer and
// StartControllers start them again.
func (c *Cluster) Sleep() {
	for _, child := range []*process.Process{c.manager, c.apiserver} {
		if child != nil {
			child.Kill()
		}
	}
}

// RestartAPIServer kills the API server and starts it again on the same port. Watches break, and objects are kept.
func (c *Cluster) RestartAPIServer(ctx context.Context) error {
	c.apiserver.Kill()
	return c.startAPIServer(ctx)
}

func (c *Cluster) startAPIServer(ctx context.Context) error {
	path, err := Binary(c.opts.Bin, "kube-apiserver")
	if err != nil {
		return err
	}
	client, err := rest.HTTPClientFor(c.Config)
	if err != nil {
		return err
	}

	args := slices.Concat(c.apiServerArgs(), c.opts.tuningArgs(path), c.etcd.args(), c.opts.APIServerArgs)
	if c.opts.Audit {
		c.AuditLog = filepath.Join(c.opts.Dir, "audit.log")
		args = append(args, "--audit-log-path="+c.AuditLog,
			"--audit-policy-file="+filepath.Join(c.pki, "audit.yaml"), "--audit-log-maxsize=0")
	}
	c.apiserver, err = process.Start(ctx, process.Spec{
		Name:         "kube-apiserver",
		Path:         path,
		Dir:          c.opts.Dir,
		Args:         args,
		Env:          c.opts.apiServerEnv(),
		StartTimeout: 2 * time.Minute,
		Ready:        process.AnswersOK(client, c.Config.Host+"/readyz"),
	})
	return err
}

func (c *Cluster) apiServerArgs() []string {
	pki := func(name string) string { return filepath.Join(c.pki, name) }
	return []string{
		"--bind-address=127.0.0.1",
		"--advertise-address=127.0.0.1",
		"--secure-port=" + strconv.Itoa(c.port),
		"--tls-cert-file=" + pki("apiserver.crt"),
		"--tls-private-key-file=" + pki("apiserver.key"),
		"--token-auth-file=" + pki("tokens.csv"),
		"--service-account-key-file=" + pki("sa.pub"),
		"--service-account-signing-key-file=" + pki("sa.key"),
		"--service-account-issuer=https://kubernetes.default.svc",
		"--authorization-mode=RBAC",
		"--allow-privileged=true",
		"--service-cluster-ip-range=10.96.0.0/16",
		// Nothing here uses the "kubernetes" Service, and its reconciler rejects loopback addresses.
		"--endpoint-reconciler-type=none",
	}
}

func (e *Etcd) args() []string {
	args := []string{"--etcd-servers=" + e.Endpoints}
	if e.CAFile != "" {
		args = append(args, "--etcd-cafile="+e.CAFile, "--etcd-certfile="+e.CertFile, "--etcd-keyfile="+e.KeyFile)
	}
	if e.Prefix != "" {
		args = append(args, "--etcd-prefix="+e.Prefix)
	}
	return args
}
