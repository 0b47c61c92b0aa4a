// Package certmanager runs cert-manager's controllers in this process: Certificates, CertificateRequests, and CA and
// self-signed issuers. There is no ACME and no webhook: requests are approved by cert-manager's own approver, and only
// the CRD schemas validate.
package certmanager

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/cert-manager/cert-manager/pkg/controller"
	"github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/approver"
	requestsca "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/ca"
	requestsselfsigned "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/selfsigned"
	"github.com/cert-manager/cert-manager/pkg/controller/certificates/issuing"
	"github.com/cert-manager/cert-manager/pkg/controller/certificates/readiness"
	"github.com/cert-manager/cert-manager/pkg/controller/certificates/requestmanager"
	"github.com/cert-manager/cert-manager/pkg/controller/certificates/revisionmanager"
	"github.com/cert-manager/cert-manager/pkg/controller/certificates/trigger"
	"github.com/cert-manager/cert-manager/pkg/controller/clusterissuers"
	"github.com/cert-manager/cert-manager/pkg/controller/issuers"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/ca"         // registers the issuer
	_ "github.com/cert-manager/cert-manager/pkg/issuer/selfsigned" // registers the issuer
	"github.com/go-logr/logr"
	"google.golang.org/grpc/grpclog"
	"k8s.io/klog/v2/textlogger"
)

// An API server package that cert-manager imports enables gRPC logging for the whole process. Without this, every
// connection to an etcd member that is not up yet would print a line in the test output.
func init() {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, os.Stderr))
}

const module = "github.com/cert-manager/cert-manager"

// names lists the controllers to run besides the key manager, as cert-manager registers them.
var names = []string{
	issuers.ControllerName, clusterissuers.ControllerName,
	trigger.ControllerName, requestmanager.ControllerName, issuing.ControllerName, readiness.ControllerName,
	revisionmanager.ControllerName,
	approver.ControllerName, requestsca.CRControllerName, requestsselfsigned.CRControllerName,
}

// Options selects the API server and the log destination.
type Options struct {
	Kubeconfig string
	Log        io.Writer
}

// Manager is a running set of controllers.
type Manager struct {
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// CRDs returns the CRD directory in cert-manager's module, at the version in go.mod.
func CRDs(ctx context.Context, root string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", module)
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			return "", fmt.Errorf("find the module %s: %w: %s", module, err, exit.Stderr)
		}
		return "", fmt.Errorf("find the module %s: %w", module, err)
	}
	dir := strings.TrimSpace(string(out))
	if dir == "" {
		return "", fmt.Errorf("the module %s is not in the module cache: run go mod download %s", module, module)
	}
	return filepath.Join(dir, "deploy", "crds"), nil
}

// Start runs the controllers until ctx is cancelled or Stop is called. The CRDs must be established.
func Start(ctx context.Context, o Options) (*Manager, error) {
	logger := textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(o.Log)))
	ctx, cancel := context.WithCancel(ctx)
	m := &Manager{cancel: cancel}
	if err := m.run(logr.NewContext(ctx, logger), o); err != nil {
		m.Stop()
		return nil, err
	}
	return m, nil
}

func (m *Manager) run(ctx context.Context, o Options) error {
	factory, err := controller.NewContextFactory(ctx, controller.ContextOptions{
		Kubeconfig:               o.Kubeconfig,
		KubernetesAPIQPS:         -1, // no client-side throttling
		ClusterResourceNamespace: "cert-manager",
		// The default of cert-manager's own command.
		CopiedAnnotationPrefixes: []string{"*", "-kubectl.kubernetes.io/", "-fluxcd.io/", "-argocd.argoproj.io/"},
		// A request fails now and then because cert-manager's cache has an outdated key. By default it waits an
		// hour before the next.
		CertificateRequestMinimumBackoffDuration: 2 * time.Second,
		CertificateRequestMaximumBackoffDuration: 32 * time.Hour,
	})
	if err != nil {
		return err
	}

	base, err := factory.Build()
	if err != nil {
		return err
	}
	keys, err := newKeyManager(factory)
	if err != nil {
		return err
	}

	all := []controller.Interface{keys}
	for _, name := range names {
		c, err := controller.Known()[name](factory)
		if err != nil {
			return fmt.Errorf("controller %s: %w", name, err)
		}
		all = append(all, c)
	}
	base.SharedInformerFactory.Start(ctx.Done())
	base.KubeSharedInformerFactory.Start(ctx.Done())
	for _, c := range all {
		m.done.Go(func() { _ = c.Run(workers, ctx) })
	}
	return awaitSync(ctx, base)
}

const workers = 5

// awaitSync waits for all caches to sync, so that an unusable API server fails the start instead of silently blocking a
// worker.
func awaitSync(ctx context.Context, base *controller.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for kind, ok := range base.SharedInformerFactory.WaitForCacheSync(ctx.Done()) {
		if !ok {
			return fmt.Errorf("the cache of %s did not sync", kind)
		}
	}
	for kind, ok := range base.KubeSharedInformerFactory.WaitForCacheSync(ctx.Done()) {
		if !ok {
			return fmt.Errorf("the cache of %s did not sync", kind)
		}
	}
	return nil
}

// Stop stops the controllers and waits for them to exit.
func (m *Manager) Stop() {
	m.cancel()
	m.done.Wait()
}
