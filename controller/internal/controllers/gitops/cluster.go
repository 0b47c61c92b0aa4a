package gitops

import (
	"cmp"
	"context"
	"maps"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	k8slabels "k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// fieldOwner is this controller's field manager.
const fieldOwner = client.FieldOwner("cozy-etcd-gitops")

func unreadable(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonSpecRefused, "%s", s.Unreadable)
}

func shrinks(s Observed) Decision { return fail(gitopsv1alpha1.ReasonVolumeShrinks, "%s", s.Shrinks) }

func refused(s Observed) Decision {
	causes := append([]string{s.Refused}, s.Overrides...) // the refused value may not be the committed one
	return fail(gitopsv1alpha1.ReasonSpecRefused, "nothing was changed: %s", strings.Join(causes, ". "))
}

func awaitRestore(s Observed) Decision {
	d := wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRestore, "%s", s.Restore)
	if s.RestoreAwaitsFlux {
		return stall(d)
	}
	return d
}

func clusterDeleted(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonClusterDeleted, "EtcdCluster %q was deleted, and a new one would be empty. "+
		"Create a RestoreJob for its latest Backup. To start with an empty cluster instead, delete this Etcd and apply it again", s.Name)
}

func bootstrapFailed(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonBootstrapFailed, "the etcd-operator has permanently given up on the first member: %s. "+
		"Fix the cause and delete EtcdCluster %q, which holds no data. It is then recreated", s.Cluster.BootstrapError, s.Name)
}

// create sends the Etcd's spec rather than the result of the dry run, which leaves the defaults to the API server.
func create(s Observed) Decision {
	return do("Create", func(p *reconcileContext, ctx context.Context) error {
		err := p.Client.Create(ctx, p.desired, fieldOwner)
		return statemachine.ClassifyAPIError(err, gitopsv1alpha1.ReasonSpecRefused, "create the EtcdCluster")
	}, gitopsv1alpha1.ReasonCreating, "creating EtcdCluster %q", s.Name)
}

func syncMetadata(s Observed) Decision {
	return do("SyncMetadata", func(p *reconcileContext, ctx context.Context) error {
		return p.patchCluster(ctx, func(u *unstructured.Unstructured) error {
			p.setMetadata(u)
			return nil
		})
	}, gitopsv1alpha1.ReasonChanging, "EtcdCluster %q is managed by this Etcd", s.Name)
}

func (p *reconcileContext) newCluster(spec map[string]any) *unstructured.Unstructured {
	u := etcdv1alpha2.WholeCluster()
	u.SetNamespace(p.etcd.Namespace)
	u.SetName(p.etcd.Name)
	u.Object["spec"] = spec
	p.setMetadata(u)
	return u
}

// Annotations that keep Helm and Argo CD from deleting an object that they no longer render.
const (
	helmPolicy  = "helm.sh/resource-policy"
	helmKeep    = "keep"
	argoSync    = "argocd.argoproj.io/sync-options"
	argoKeep    = "Prune=false"
	argoCompare = "argocd.argoproj.io/compare-options"
	argoIgnore  = "IgnoreExtraneous"
	argoPrefix  = "argocd.argoproj.io/"
)

// helmOwnership lists the annotations that tie an object to a Helm release. They let the release take its EtcdCluster back.
var helmOwnership = []string{"meta.helm.sh/release-name", "meta.helm.sh/release-namespace"}

// mirrored lists the annotations that the cluster has if, and only if, the Etcd has them or their settings.
var mirrored = []string{
	gitopsv1alpha1.AnnotationDefragment, gitopsv1alpha1.AnnotationDefragmentFree, gitopsv1alpha1.AnnotationDefragmentFull,
	opsv1alpha1.AnnotationAllowDowntime,
}

// setMetadata annotates a cluster as managed by the Etcd and protects it from pruning. It also copies the Etcd's labels, through which a
// restore finds the HelmRelease.
func (p *reconcileContext) setMetadata(u *unstructured.Unstructured) {
	labels, annotations := k8slabels.Merge(u.GetLabels(), p.etcd.Labels), map[string]string{}
	maps.Copy(annotations, u.GetAnnotations())
	maps.DeleteFunc(labels, func(name, _ string) bool { return strings.HasPrefix(name, argoPrefix) })
	policy := opsv1alpha1.ChangesPolicy(p.etcd.Setting(opsv1alpha1.AnnotationChanges))
	annotations[gitopsv1alpha1.AnnotationWrapper] = policy
	annotations[opsv1alpha1.AnnotationChanges] = cmp.Or(policy, opsv1alpha1.ChangesAutomatic)
	annotations[helmPolicy] = helmKeep
	annotations[argoSync] = appendOption(annotations[argoSync], argoKeep)
	annotations[argoCompare] = appendOption(annotations[argoCompare], argoIgnore)
	for _, name := range helmOwnership {
		if value := p.etcd.Annotations[name]; value != "" {
			annotations[name] = value
		}
	}
	for _, name := range mirrored {
		delete(annotations, name)
		if value := p.etcd.Setting(name); value != "" {
			annotations[name] = value
		}
	}
	p.annotateOverrides(annotations)
	u.SetLabels(labels)
	u.SetAnnotations(annotations)
}

// appendOption adds an option to a comma-separated list, unless it is already there.
func appendOption(options, option string) string {
	switch {
	case options == "":
		return option
	case strings.Contains(","+options+",", ","+option+","):
		return options
	}
	return options + "," + option
}

func (p *reconcileContext) metadataSynced() bool {
	u := p.live.DeepCopy()
	p.setMetadata(u)
	return maps.Equal(u.GetLabels(), p.live.GetLabels()) && maps.Equal(u.GetAnnotations(), p.live.GetAnnotations())
}

// patchCluster uses optimistic locking, because a restore may have started to capture the cluster.
func (p *reconcileContext) patchCluster(ctx context.Context, change func(*unstructured.Unstructured) error) error {
	u := p.live.DeepCopy()
	if err := change(u); err != nil {
		return err
	}
	err := p.Client.Patch(ctx, u, client.MergeFromWithOptions(p.live, client.MergeFromWithOptimisticLock{}), fieldOwner)
	if to, set, _ := unstructured.NestedInt64(u.Object, "spec", "replicas"); err == nil && set {
		actionlog.Scaled(ctx, actionlog.Object("EtcdCluster", u), specdiff.Replicas(p.cluster.Spec), int(to))
	}
	return statemachine.ClassifyAPIError(err, gitopsv1alpha1.ReasonSpecRefused, "change the EtcdCluster")
}
