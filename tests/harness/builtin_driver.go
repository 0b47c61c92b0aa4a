package harness

import (
	"context"
	"io"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/stockdriver"
)

// Rival is a fake of Cozystack's built-in driver that runs beside the controller and records its writes.
type Rival struct {
	*stockdriver.Driver
	admin  client.Client
	mu     sync.Mutex
	worked map[string]string // the first write of a job, by "KIND NAMESPACE/NAME"
}

// StartRival starts the fake driver, with the Lease that the real one holds.
func (p *Platform) StartRival(ctx context.Context) (*Rival, error) {
	source := &corev1.Secret{
		Namespace: stockdriver.SourceNamespace, Name: stockdriver.SourceSecret,
		StringData: map[string]string{
			"accessKey":  p.S3.AccessKey,
			"secretKey":  p.S3.SecretKey,
			"endpoint":   p.S3.Endpoint,
			"bucketName": p.S3.Bucket,
		},
	}
	sourceNamespace := &corev1.Namespace{Name: source.Namespace}
	for _, o := range []client.Object{sourceNamespace, source} {
		if err := p.Client.Create(ctx, o); err != nil && !apierrors.IsAlreadyExists(err) {
			return nil, err
		}
	}
	r := &Rival{admin: p.Client, worked: map[string]string{}}
	var err error
	r.Driver, err = stockdriver.Start(ctx, stockdriver.Options{Config: p.Config, AfterWrite: r.record})
	return r, err
}

// Stop stops the driver and deletes its Lease, which would otherwise count for ten more minutes.
func (r *Rival) Stop() {
	r.Driver.Stop()
	_ = r.admin.Delete(context.Background(), &coordinationv1.Lease{
		Namespace: stockdriver.Namespace, Name: backupsv1alpha1.CozystackStrategyLease,
	})
}

// record keeps the first successful write per job. It ignores finalizers and copied credentials, which the driver adds
// for all jobs.
func (r *Rival) record(o client.Object, stage stockdriver.Stage) {
	if stage == stockdriver.Finalizer || stage == stockdriver.Credentials {
		return
	}
	kind := reflect.TypeOf(o).Elem().Name()
	job := kind + " " + join(o.GetNamespace(), o.GetName())

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.worked[job] == "" {
		r.worked[job] = string(stage)
	}
}

// WorkedOn returns the driver's first write for a job, or "" if it has not touched the job.
func (r *Rival) WorkedOn(kind, namespace, name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.worked[kind+" "+namespace+"/"+name]
}

// HandBack runs the chart's pre-delete hook to completion, as `helm uninstall` does first. The Job is not deleted.
func (p *Platform) HandBack(ctx context.Context, out io.Writer) error {
	rel, err := render(filepath.Join(p.Root, "charts", "etcd-controller"),
		"etcd-controller", SystemNamespace, withoutCRDs)
	if err != nil {
		return err
	}
	for _, hook := range rel.Hooks {
		objects, err := Parse(hook.Manifest)
		if err != nil {
			return err
		}
		if err := p.Apply(ctx, objects[0]); err != nil {
			return err
		}
	}

	token, err := p.token(ctx, "etcd-controller-finish")
	if err != nil {
		return err
	}
	config := filepath.Join(p.Dir, "finish.kubeconfig")
	if err := p.write(config, token, p.server()); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, p.Binary, "--hand-back", "--kubeconfig="+config, "--namespace="+SystemNamespace)
	cmd.Stdout = out
	cmd.Stderr = out
	return cmd.Run()
}

// Fence returns the chart's objects that keep the two drivers apart, in Helm's install order.
func (p *Platform) Fence() ([]*unstructured.Unstructured, error) {
	objects, err := p.chart()
	var fence []*unstructured.Unstructured
	for _, o := range objects {
		if strings.HasPrefix(o.GetName(), "etcd-takeover") {
			fence = append(fence, o)
		}
	}
	return fence, err
}
