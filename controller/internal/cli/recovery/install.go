package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// installer is how an etcd gets its release. The zero value means that it has one.
type installer struct {
	description string
	run         func(context.Context) error
}

// planInstall decides who installs the etcd. The release brings the certificates and the DataStore, which a restore does not create.
func (s *session) planInstall(ctx context.Context, t *tenant) error {
	if t.resumed() {
		return nil
	}
	if installed, err := s.installed(ctx, t); err != nil || installed {
		t.warnIfSmaller()
		return err
	}
	release := t.document.HelmRelease
	if t.ofCozystack() && s.chart == "" {
		sizes := ""
		if had := shortfall(t.clusterSpec, nil); len(had) > 0 {
			sizes = ". Cozystack installs it with default values, and the lost one had " + strings.Join(had, ", ") +
				": set size and resources.memory in its Etcd application"
		}
		return fmt.Errorf("it was installed by Cozystack, which must do so again. %s, and run this command again%s",
			cozystackTenant(t.name.Namespace), sizes)
	}
	remedy := "it is not installed. Install it yourself, or name its chart with --chart"
	if release != nil {
		problem, err := s.fluxProblem(ctx, t)
		if err != nil {
			return err
		}
		if problem == "" {
			return s.planFlux(t)
		}
		remedy += ". Its HelmRelease is not created, because " + problem
	}
	switch {
	case t.document.Release == nil:
		return errors.New("it is not installed, and its release's values are not available: install it yourself, and run this command again")
	case s.chart == "":
		return errors.New(remedy)
	}
	return s.planHelm(t)
}

func (t *tenant) ofCozystack() bool {
	return t.document.HelmRelease != nil && t.document.HelmRelease.Labels[cozystack.LabelApplicationKind] != ""
}

// installed reports whether the etcd exists, or an installer is responsible for it.
func (s *session) installed(ctx context.Context, t *tenant) (bool, error) {
	name := t.name
	if t.document.HelmRelease != nil {
		name.Name = t.document.HelmRelease.Name
	}
	if exists, err := s.exists(ctx, name, fluxv2.WholeRelease()); err != nil || exists {
		return exists, err
	}
	statuses, err := s.helmStatuses(ctx, t)
	switch {
	case err != nil || slices.Contains(statuses, helm.StatusDeployed):
		return err == nil, err
	case slices.Contains(statuses, helm.StatusPendingInstall):
		return false, fmt.Errorf("a helm install of it has not finished. If it was killed, remove it with: helm uninstall %s -n %s",
			t.name.Name, t.name.Namespace)
	case slices.Contains(statuses, helm.StatusFailed) && t.data == "" && s.chart != "":
		return false, nil // the install is repeated
	case t.cluster != nil:
		return true, nil
	}
	return s.exists(ctx, t.name, &gitopsv1alpha1.Etcd{})
}

// helmStatuses returns the status of each revision of the etcd's Helm release.
func (s *session) helmStatuses(ctx context.Context, t *tenant) (statuses []string, err error) {
	secrets := apis.MetadataList(corev1.SchemeGroupVersion.WithKind("Secret"))
	err = s.client.List(ctx, secrets, client.InNamespace(t.name.Namespace), client.MatchingLabels{"owner": "helm", "name": t.name.Name})
	if err != nil {
		return nil, fmt.Errorf("list Helm's releases: %w", err)
	}
	for i := range secrets.Items {
		statuses = append(statuses, secrets.Items[i].Labels[helm.LabelStatus])
	}
	return statuses, nil
}

// cozystackTenant says how to get an etcd into a namespace. Cozystack names that after the tenant and its ancestors below the root.
func cozystackTenant(namespace string) string {
	at := strings.LastIndex(namespace, "-")
	parent, name := namespace[:max(at, 0)], namespace[at+1:]
	if !strings.HasPrefix(parent, "tenant-") {
		parent = "tenant-root"
	}
	return fmt.Sprintf("Set etcd: true in Tenant %s of namespace %s", name, parent)
}

func (s *session) createNamespace(ctx context.Context, t *tenant) error {
	if t.namespaceExists {
		return nil
	}
	if err := s.client.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: t.name.Namespace}}); err != nil {
		return client.IgnoreAlreadyExists(err)
	}
	s.say(t, "created the namespace")
	return nil
}

func (s *session) install(ctx context.Context, t *tenant) error {
	if t.installer.run == nil {
		return nil
	}
	if err := t.installer.run(ctx); err != nil {
		return err
	}
	s.say(t, "installed, and waiting for its members")
	return nil
}

// awaitReplaceable waits until a restore may replace the etcd: it is empty, replacing its data was confirmed, or only its release exists.
func (s *session) awaitReplaceable(ctx context.Context, t *tenant) error {
	var waitingFor string
	err := wait.PollUntilContextTimeout(ctx, time.Second, s.timeout, true, func(ctx context.Context) (_ bool, err error) {
		waitingFor, err = s.obstacle(ctx, t)
		return waitingFor == "", err
	})
	if ctx.Err() == nil && (wait.Interrupted(err) || errors.Is(err, context.DeadlineExceeded)) {
		return fmt.Errorf("it has not started after %s: %s. See: %s", s.timeout, waitingFor, s.hints(t).Plugin("status"))
	}
	return err
}

// obstacle returns what the restore still has to wait for, or "". It observes the etcd again, because the plan may be old.
func (s *session) obstacle(ctx context.Context, t *tenant) (string, error) {
	const noCluster = "its EtcdCluster does not exist"
	statuses, err := s.helmStatuses(ctx, t) // before the cluster, which a deployed release has already created
	if err != nil {
		return noCluster, err
	}
	if err := s.observe(ctx, t); err != nil {
		return "it could not be read", err
	}
	switch {
	case t.job != nil && !t.restored:
		return "", errRestoreRunning(s, t, t.job.Name)
	case t.data != "" && !t.confirmed:
		return "", errHasData(t.data)
	case t.data != "":
		return "", nil
	case t.cluster != nil:
		return s.startupObstacle(ctx, t)
	case !slices.Contains(statuses, helm.StatusDeployed):
		return noCluster + s.releaseMessage(ctx, t), nil
	}
	if wrapped, err := s.exists(ctx, t.name, &gitopsv1alpha1.Etcd{}); err != nil || wrapped {
		return noCluster, err
	}
	return "", nil
}

// startupObstacle waits for all members, because only all of them can show that the etcd is empty.
func (s *session) startupObstacle(ctx context.Context, t *tenant) (string, error) {
	cluster, err := etcdv1alpha2.ClusterOf(t.cluster)
	if err != nil {
		return "", err
	}
	if want := ptr.Deref(cluster.Spec.Replicas, etcdv1alpha2.DefaultReplicas); cluster.Status.ReadyMembers < want {
		return fmt.Sprintf("%d of %d members are ready", cluster.Status.ReadyMembers, want), nil
	}
	if keys, err := s.countKeys(ctx, t.name); err != nil {
		return "its keys could not be counted: " + command.Explain(err), nil //nolint:nilerr // the wait reports it
	} else if keys > 0 {
		return "it is being written to", nil
	}
	return "", nil
}

// releaseMessage returns what Flux says about a release that has not been installed, as a continuation of a sentence.
func (s *session) releaseMessage(ctx context.Context, t *tenant) string {
	release := &fluxv2.HelmRelease{}
	if s.client.Get(ctx, t.name, release) != nil {
		return ""
	}
	if c := meta.FindStatusCondition(release.Status.Conditions, fluxv2.ConditionReady); c != nil {
		return ", and its HelmRelease reports: " + c.Message
	}
	return ""
}
