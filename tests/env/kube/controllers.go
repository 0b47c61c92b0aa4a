package kube

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// controllers lists the controllers that manage object lifecycles. None of them needs nodes or acts on workloads.
var controllers = []string{
	"garbage-collector-controller", "namespace-controller",
	"persistentvolumeclaim-protection-controller", "persistentvolume-protection-controller",
	"serviceaccount-controller", "serviceaccount-token-controller", "root-ca-certificate-publisher-controller",
	"clusterrole-aggregation-controller",
}

// StartControllers starts or restarts kube-controller-manager and waits until its garbage collector works. Call it
// after the CRDs are established: the collector discovers kinds at startup, and then only every 30 s.
func (c *Cluster) StartControllers(ctx context.Context) error {
	path, err := Binary(c.opts.Bin, "kube-controller-manager")
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(c.Config)
	if err != nil {
		return err
	}
	if c.manager != nil {
		c.manager.Kill()
	}

	probe := &collectorProbe{client: client}
	c.manager, err = process.Start(ctx, process.Spec{
		Name: "kube-controller-manager",
		Path: path,
		Dir:  c.opts.Dir,
		Env:  serverEnv(),
		Args: []string{
			"--kubeconfig=" + c.kubeconfig("controllers"),
			"--controllers=" + strings.Join(slices.Concat(controllers, c.opts.Controllers), ","),
			"--service-account-private-key-file=" + filepath.Join(c.pki, "sa.key"),
			"--root-ca-file=" + filepath.Join(c.pki, "ca.crt"),
			"--leader-elect=false",
			"--secure-port=0",
			"--profiling=false",
			"--kube-api-qps=500",
			"--kube-api-burst=1000",
		},
		Ready: probe.ready,
	})
	return err
}

// collectorProbe creates a ConfigMap whose owner does not exist. The collector deletes it once it knows every kind and
// its workers run.
type collectorProbe struct {
	client  kubernetes.Interface
	created bool
}

const probeName = "garbage-collector-probe"

func (p *collectorProbe) ready(ctx context.Context) error {
	maps := p.client.CoreV1().ConfigMaps(metav1.NamespaceDefault)
	if !p.created {
		orphan := &corev1.ConfigMap{
			Name: probeName,
			OwnerReferences: []metav1.OwnerReference{
				{APIVersion: "v1", Kind: "ConfigMap", Name: "gone", UID: "00000000-0000-0000-0000-000000000000"},
			}}
		if _, err := maps.Create(ctx, orphan, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
		p.created = true
	}

	switch _, err := maps.Get(ctx, probeName, metav1.GetOptions{}); {
	case apierrors.IsNotFound(err):
	case err != nil:
		return err
	default:
		return fmt.Errorf("the garbage collector has not removed ConfigMap default/%s, whose owner does not exist",
			probeName)
	}
	_, err := p.client.CoreV1().ServiceAccounts(metav1.NamespaceDefault).Get(ctx, "default", metav1.GetOptions{})
	return err
}
