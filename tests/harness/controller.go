// Package harness runs the product in the local environment as a platform would: the controller binary with its chart's
// RBAC permissions, tenants installed through Flux, and jobs from examples/.
package harness

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// SystemNamespace is where the controller runs.
const SystemNamespace = "cozy-etcd-system"

// Platform is an environment with the controller's chart installed. The controller is a child process with its
// ServiceAccount.
type Platform struct {
	*env.Env
	Root   string
	Binary string
	Token  string // of the controller's ServiceAccount
	// Variables are the controller's environment variables.
	Variables []string
	// IssueAhead gives tenants with the values of Quick their first certificates without cert-manager, which still
	// renews them.
	IssueAhead bool

	kubeconfig string
	flags      []string // of the Deployment, if there is one
	mu         sync.Mutex
	starts     int

	chartVariables []string // of the Deployment
}

// Prepare installs the RBAC objects of the controller's chart in a running environment and builds the controller.
func Prepare(ctx context.Context, e *env.Env) (*Platform, error) {
	return prepare(ctx, e, (*Platform).installRBAC)
}

// PrepareInstalled builds the controller for an environment that already has its chart, and uses the flags of that
// Deployment.
func PrepareInstalled(ctx context.Context, e *env.Env) (*Platform, error) {
	return prepare(ctx, e, (*Platform).readFlags)
}

func prepare(ctx context.Context, e *env.Env, chart func(*Platform, context.Context) error) (*Platform, error) {
	root, err := env.Root()
	if err != nil {
		return nil, err
	}
	p := &Platform{Env: e, Root: root}
	if p.Binary, err = p.program(ctx, "COZY_ETCD_CONTROLLER", "etcd-controller"); err != nil {
		return nil, err
	}
	if err := chart(p, ctx); err != nil {
		return nil, err
	}
	return p, p.writeKubeconfig(ctx)
}

func (p *Platform) readFlags(ctx context.Context) error {
	d := &appsv1.Deployment{}
	if err := p.Client.Get(ctx, key(SystemNamespace, "etcd-controller"), d); err != nil {
		return fmt.Errorf("the controller's chart is not installed: %w", err)
	}
	p.flags = d.Spec.Template.Spec.Containers[0].Args
	p.loadImage(d)
	return nil
}

// writeKubeconfig gives the controller the token of the chart's ServiceAccount, so that a missing permission fails in
// tests.
func (p *Platform) writeKubeconfig(ctx context.Context) error {
	var err error
	if p.Token, err = p.token(ctx, "etcd-controller"); err != nil {
		return err
	}
	p.kubeconfig = filepath.Join(p.Dir, "controller.kubeconfig")
	return p.write(p.kubeconfig, p.Token, p.server())
}

func (p *Platform) server() *clientcmdapi.Cluster {
	return &clientcmdapi.Cluster{
		Server:                   p.Config.Host,
		CertificateAuthorityData: p.Config.CAData,
		CertificateAuthority:     p.Config.CAFile,
	}
}

func (p *Platform) token(ctx context.Context, name string) (string, error) {
	hours := int64(12 * 3600)
	account := &corev1.ServiceAccount{Namespace: SystemNamespace, Name: name}
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &hours}}
	if err := p.Client.SubResource("token").Create(ctx, account, request); err != nil {
		return "", fmt.Errorf("token of ServiceAccount %s: %w", name, err)
	}
	return request.Status.Token, nil
}

// KubeconfigVia writes a kubeconfig for the controller that goes through a proxy on loopback, and returns its path.
func (p *Platform) KubeconfigVia(url string) (string, error) {
	file := filepath.Join(p.Dir, "controller-via-proxy.kubeconfig")
	return file, p.write(file, p.Token, &clientcmdapi.Cluster{Server: url})
}

func (p *Platform) write(file, token string, cluster *clientcmdapi.Cluster) error {
	k := clientcmdapi.NewConfig()
	k.Clusters["env"] = cluster
	k.AuthInfos["controller"] = &clientcmdapi.AuthInfo{Token: token}
	k.Contexts["env"] = &clientcmdapi.Context{Cluster: "env", AuthInfo: "controller", Namespace: SystemNamespace}
	k.CurrentContext = "env"
	return clientcmd.WriteToFile(*k, file)
}

// Controller is a running controller process.
type Controller struct {
	*process.Process
	Metrics string // base URL
	Health  string // base URL
}

// StartController starts the controller binary and waits until it is ready. Extra flags override the defaults.
func (p *Platform) StartController(ctx context.Context, extra ...string) (*Controller, error) {
	return p.launch(ctx, "/readyz", extra...)
}

// StartUnreadyController starts the controller binary and waits only until it is live.
func (p *Platform) StartUnreadyController(ctx context.Context, extra ...string) (*Controller, error) {
	return p.launch(ctx, "/healthz", extra...)
}

func (p *Platform) launch(ctx context.Context, until string, extra ...string) (*Controller, error) {
	p.mu.Lock()
	p.starts++
	name := fmt.Sprintf("etcd-controller-%d", p.starts)
	p.mu.Unlock()
	metrics, err := ports.Address()
	if err != nil {
		return nil, err
	}

	health, err := ports.Address()
	if err != nil {
		return nil, err
	}
	c := &Controller{Metrics: "http://" + metrics, Health: "http://" + health}
	args := append(append(slices.Clone(p.flags),
		"--kubeconfig="+p.kubeconfig, "--namespace="+SystemNamespace, "--leader-elect=false",
		"--metrics-bind-address="+metrics, "--health-probe-bind-address="+health,
		"--zap-devel=false",
		"--etcdutl-dir="+p.Bin, "--scratch-dir="+filepath.Join(p.Dir, "scratch"),
	), append(extra, "--etcd-resolve=*="+p.Front.Addr())...) // the first matching --etcd-resolve wins
	c.Process, err = process.Start(ctx, process.Spec{
		Name:  name,
		Path:  p.Binary,
		Args:  args,
		Dir:   p.Dir,
		Env:   slices.Concat(p.chartVariables, p.Variables, []string{"FAKE_RETENTION_CLOCK=" + p.clockFile()}),
		Ready: process.AnswersOK(http.DefaultClient, c.Health+until),
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

func key(namespace, name string) types.NamespacedName {
	return types.NamespacedName{Namespace: namespace, Name: name}
}

func join(parts ...string) string { return strings.Join(parts, "/") }
