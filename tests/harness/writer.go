package harness

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// StartWriter starts the writer of change logs with its own ServiceAccount and the chart's memory limit, and waits
// until it is ready. Extra flags override the defaults.
func (p *Platform) StartWriter(ctx context.Context, extra ...string) (*Controller, error) {
	p.mu.Lock()
	p.starts++
	name := fmt.Sprintf("log-writer-%d", p.starts)
	p.mu.Unlock()
	token, err := p.token(ctx, "etcd-controller-log-writer")
	if err != nil {
		return nil, err
	}

	kubeconfig := filepath.Join(p.Dir, name+".kubeconfig")
	if err := p.write(kubeconfig, token, p.server()); err != nil {
		return nil, err
	}
	metrics, err := ports.Address()
	if err != nil {
		return nil, err
	}

	health, err := ports.Address()
	if err != nil {
		return nil, err
	}
	w := &Controller{Metrics: "http://" + metrics, Health: "http://" + health}
	w.Process, err = process.Start(ctx, process.Spec{
		Name: name,
		Path: p.Binary,
		Dir:  p.Dir,
		Env:  append([]string{"GOMEMLIMIT=256MiB"}, p.Variables...),
		Args: slices.Concat([]string{
			"write-change-log", "--kubeconfig=" + kubeconfig, "--namespace=" + SystemNamespace,
			"--metrics-bind-address=" + metrics, "--health-probe-bind-address=" + health,
		}, extra, []string{"--etcd-resolve=*=" + p.Front.Addr()}),
		Ready: process.AnswersOK(http.DefaultClient, w.Health+"/readyz"),
	})
	if err != nil {
		return nil, err
	}
	return w, nil
}
