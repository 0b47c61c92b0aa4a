package install

import (
	"context"
	"fmt"
	"os/exec"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// Cluster is where etcds are installed.
type Cluster struct {
	Reader client.Reader
	Mapper meta.RESTMapper
}

// Observed is what exists of an etcd's release, and of what its installation needs.
type Observed struct {
	hasHelmRelease bool
	helmStatuses   []string
	hasGitOpsEtcd  bool
	// missingPrerequisite says what the cluster lacks to install the stored HelmRelease.
	missingPrerequisite string
	// helmProgram is the path of helm, or "".
	helmProgram string
}

// Observe reads what Plan needs.
func (p Planner) Observe(ctx context.Context, c Cluster, e LostEtcd) (Observed, error) {
	var o Observed
	var err error
	o.hasHelmRelease, err = state.GetIfExists(ctx, c.Reader, e.HelmReleaseKey(), fluxv2.WholeRelease())
	if err != nil || o.hasHelmRelease {
		return o, err
	}
	o.helmStatuses, err = HelmStatuses(ctx, c.Reader, e.Name)
	if err != nil || slices.Contains(o.helmStatuses, helm.StatusDeployed) {
		return o, err
	}
	if o.hasGitOpsEtcd, err = state.GetIfExists(ctx, c.Reader, e.Name, &gitopsv1alpha1.Etcd{}); err != nil {
		return o, err
	}

	if program, err := exec.LookPath("helm"); err == nil {
		o.helmProgram = program
	}
	// The references in any other HelmRelease may be forged.
	if e.Document.HelmRelease != nil && p.helmReleaseProblem(e) == "" {
		o.missingPrerequisite, err = c.missingPrerequisite(ctx, e)
	}
	return o, err
}

// missingPrerequisite says what the cluster lacks to install the stored HelmRelease, or returns "".
func (c Cluster) missingPrerequisite(ctx context.Context, e LostEtcd) (string, error) {
	release, err := e.StoredHelmRelease()
	if err != nil {
		return "", err
	}
	_, err = c.Mapper.RESTMapping(release.Object.GroupVersionKind().GroupKind())
	if meta.IsNoMatchError(err) {
		return "Flux is not installed", nil
	}

	for _, needed := range requiredObjects(release) {
		name := client.ObjectKeyFromObject(needed)
		err := c.Reader.Get(ctx, name, needed.DeepCopy())
		if apierrors.IsNotFound(err) {
			return fmt.Sprintf("it needs %s %s: create that first", needed.Kind, name), nil
		}
		// A source that is served only in another API version is not checked here. Flux itself reports on it.
		if err != nil && !meta.IsNoMatchError(err) {
			return "", err
		}
	}
	return "", nil
}

// HelmStatuses returns the status of each revision of the etcd's Helm release.
func HelmStatuses(ctx context.Context, reader client.Reader, etcd client.ObjectKey) ([]string, error) {
	secrets := apis.MetadataList(corev1.SchemeGroupVersion.WithKind("Secret"))
	ofRelease := client.MatchingLabels{"owner": "helm", "name": etcd.Name}
	if err := reader.List(ctx, secrets, client.InNamespace(etcd.Namespace), ofRelease); err != nil {
		return nil, fmt.Errorf("list Helm's releases: %w", err)
	}

	var statuses []string
	for i := range secrets.Items {
		statuses = append(statuses, secrets.Items[i].Labels[helm.LabelStatus])
	}
	return statuses, nil
}
