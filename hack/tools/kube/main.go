// Command kube runs those controllers of kube-controller-manager that the local environment uses, with their default settings. The whole
// command also links the scheduler and much of the kubelet, which take minutes to compile. This one takes the flags that the environment sets.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/keyutil"
	"k8s.io/controller-manager/pkg/informerfactory"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/controller/certificates/rootcacertpublisher"
	"k8s.io/kubernetes/pkg/controller/clusterroleaggregation"
	"k8s.io/kubernetes/pkg/controller/cronjob"
	"k8s.io/kubernetes/pkg/controller/deployment"
	"k8s.io/kubernetes/pkg/controller/garbagecollector"
	"k8s.io/kubernetes/pkg/controller/job"
	"k8s.io/kubernetes/pkg/controller/namespace"
	"k8s.io/kubernetes/pkg/controller/replicaset"
	accounts "k8s.io/kubernetes/pkg/controller/serviceaccount"
	"k8s.io/kubernetes/pkg/controller/statefulset"
	"k8s.io/kubernetes/pkg/controller/volume/persistentvolume"
	"k8s.io/kubernetes/pkg/controller/volume/pvcprotection"
	"k8s.io/kubernetes/pkg/controller/volume/pvprotection"
	"k8s.io/kubernetes/pkg/serviceaccount"
	"k8s.io/kubernetes/pkg/volume"
	"k8s.io/kubernetes/pkg/volume/hostpath"
)

var (
	kubeconfig = flag.String("kubeconfig", "", "path of the kubeconfig")
	names      = flag.String("controllers", "", "controllers to run, separated by commas")
	keyFile    = flag.String("service-account-private-key-file", "", "key that signs tokens")
	caFile     = flag.String("root-ca-file", "", "CA of the API server")
	qps        = flag.Float64("kube-api-qps", 20, "requests per second")
	burst      = flag.Int("kube-api-burst", 30, "requests at once")

	_ = flag.Bool("leader-elect", false, "ignored")
	_ = flag.Bool("profiling", false, "ignored")
	_ = flag.Int("secure-port", 0, "ignored")
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// manager has what the controllers share.
type manager struct {
	client   kubernetes.Interface
	metadata metadata.Interface
	typed    informers.SharedInformerFactory
	all      informerfactory.InformerFactory
	started  chan struct{} // closed once the informers run
}

func main() {
	flag.Parse()
	config := must(clientcmd.RESTConfigFromKubeConfig(must(os.ReadFile(*kubeconfig))))
	config.QPS, config.Burst = float32(*qps), *burst
	m := manager{client: must(kubernetes.NewForConfig(config)), metadata: must(metadata.NewForConfig(config)), started: make(chan struct{})}
	m.typed = informers.NewSharedInformerFactory(m.client, 12*time.Hour)
	m.all = informerfactory.NewInformerFactory(m.typed, metadatainformer.NewSharedInformerFactory(m.metadata, 12*time.Hour))
	for name := range strings.SplitSeq(*names, ",") {
		m.start(context.Background(), name)
	}
	m.all.Start(wait.NeverStop)
	close(m.started)
	select {}
}

func (m manager) start(ctx context.Context, name string) {
	c, logger, core, apps, batch := m.client, klog.Background(), m.typed.Core().V1(), m.typed.Apps().V1(), m.typed.Batch().V1()
	ca := must(os.ReadFile(*caFile))
	switch strings.TrimSuffix(name, "-controller") {
	case "garbage-collector":
		const period = 30 * time.Second
		mapper := restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(c.Discovery()))
		collector := must(garbagecollector.NewGarbageCollector(
			ctx, c, m.metadata, mapper, garbagecollector.DefaultIgnoredResources(), m.all, m.started))
		go wait.Forever(mapper.Reset, period)
		go collector.Sync(ctx, c.Discovery(), period)
		go collector.Run(ctx, 20, period)
	case "namespace":
		go namespace.NewNamespaceController(ctx, c, m.metadata, c.Discovery().ServerPreferredNamespacedResources, core.Namespaces(),
			5*time.Minute, corev1.FinalizerKubernetes).Run(ctx, 10)
	case "persistentvolumeclaim-protection":
		go must(pvcprotection.NewPVCProtectionController(logger, core.PersistentVolumeClaims(), core.Pods(), c)).Run(ctx, 1)
	case "persistentvolume-protection":
		go must(pvprotection.NewPVProtectionController(logger, core.PersistentVolumes(), c)).Run(ctx, 1)
	case "persistentvolume-binder":
		go must(persistentvolume.NewController(ctx, persistentvolume.ControllerParameters{
			KubeClient: c, SyncPeriod: 15 * time.Second, EnableDynamicProvisioning: true,
			VolumePlugins:  hostpath.ProbeVolumePlugins(volume.VolumeConfig{}),
			VolumeInformer: core.PersistentVolumes(), ClaimInformer: core.PersistentVolumeClaims(),
			ClassInformer: m.typed.Storage().V1().StorageClasses(), PodInformer: core.Pods(), NodeInformer: core.Nodes(),
		})).Run(ctx)
	case "serviceaccount":
		options := accounts.DefaultServiceAccountsControllerOptions()
		go must(accounts.NewServiceAccountsController(logger, core.ServiceAccounts(), core.Namespaces(), c, options)).Run(ctx, 1)
	case "serviceaccount-token":
		signer := must(serviceaccount.JWTTokenGenerator(serviceaccount.LegacyIssuer, must(keyutil.PrivateKeyFromFile(*keyFile))))
		options := accounts.TokensControllerOptions{TokenGenerator: signer, RootCA: ca}
		go must(accounts.NewTokensController(logger, core.ServiceAccounts(), core.Secrets(), c, options)).Run(ctx, 5)
	case "root-ca-certificate-publisher":
		go must(rootcacertpublisher.NewPublisher(core.ConfigMaps(), core.Namespaces(), c, ca)).Run(ctx, 1)
	case "clusterrole-aggregation":
		go clusterroleaggregation.NewClusterRoleAggregation(m.typed.Rbac().V1().ClusterRoles(), c.RbacV1()).Run(ctx, 5)
	case "deployment":
		go must(deployment.NewDeploymentController(ctx, apps.Deployments(), apps.ReplicaSets(), core.Pods(), c)).Run(ctx, 5)
	case "replicaset":
		go replicaset.NewReplicaSetController(ctx, apps.ReplicaSets(), core.Pods(), c, replicaset.BurstReplicas).Run(ctx, 5)
	case "statefulset":
		go statefulset.NewStatefulSetController(
			ctx, core.Pods(), apps.StatefulSets(), core.PersistentVolumeClaims(), apps.ControllerRevisions(), c).Run(ctx, 5)
	case "job":
		go must(job.NewController(ctx, c, core.Pods(), batch.Jobs(), nil, nil)).Run(ctx, 5)
	case "cronjob":
		go must(cronjob.NewControllerV2(ctx, batch.Jobs(), batch.CronJobs(), c)).Run(ctx, 5)
	default:
		log.Fatalf("--controllers: %q is not built in: add it to hack/tools/kube", name)
	}
}
