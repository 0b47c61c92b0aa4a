package check

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

const controllerImage = "private.example/etcd-controller:v1"

// restoreSite is a tenant whose etcd could be replaced, until a test changes it. Only the controller may create Pods.
type restoreSite struct {
	*fleettest.Tenant
	forbiddenRegistry string
	pullSecret        string
	mayNotImpersonate bool
	mayNotListQuotas  bool
	// denials has the response to the dry runs of other kinds than Pod.
	denials map[string]string
}

func forbidden(message string) error {
	return apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New(message))
}

func inTenant(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "a", Name: name} }

func (s *restoreSite) admit(c client.Client, object client.Object) error {
	if s.mayNotImpersonate {
		return forbidden(`User "u" cannot impersonate resource "serviceaccounts" in API group ""`)
	}
	if pod, isPod := object.(*corev1.Pod); isPod {
		return s.admitPod(pod)
	}
	kind, err := c.GroupVersionKindFor(object)
	if denial := s.denials[kind.Kind]; denial != "" {
		return forbidden(denial)
	}
	return err
}

func (s *restoreSite) admitPod(pod *corev1.Pod) error {
	container := pod.Spec.Containers[0]
	registry, _, _ := strings.Cut(container.Image, "/")
	switch {
	case slices.Contains(container.Args, "policy-probe"):
		return forbidden("ValidatingAdmissionPolicy 'etcd-volume-reader.cozy-etcd.io' with binding 'b' denied request")
	case registry == s.forbiddenRegistry:
		return forbidden("this registry is not allowed")
	default:
		return nil
	}
}

func (s *restoreSite) check(t *testing.T) result {
	controller := deployment(controllerName, controllerImage)
	controller.Spec.Template.Spec.ServiceAccountName = "controller"
	controller.Spec.Template.Spec.Containers[0].Env = []corev1.EnvVar{
		{Name: "DOWNLOAD_CHECK_IMAGE", Value: controllerImage},
		{Name: "READER_PULL_SECRETS", Value: s.pullSecret},
	}
	server := fleettest.Builder(s.Tenant).WithObjects(controller).Build()

	asUser := interceptor.NewClient(server, interceptor.Funcs{
		Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
			return forbidden("people may not create Pods")
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if _, ofQuotas := list.(*corev1.ResourceQuotaList); ofQuotas && s.mayNotListQuotas {
				return forbidden(`User "u" cannot list resource "resourcequotas" in API group ""`)
			}
			return c.List(ctx, list, opts...)
		},
	})
	asController := interceptor.NewClient(server, interceptor.Funcs{
		Create: func(_ context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			assert.Contains(t, opts, client.DryRunAll)
			return s.admit(c, o)
		},
		Patch: func(_ context.Context, c client.WithWatch, o client.Object, _ client.Patch, opts ...client.PatchOption) error {
			assert.Contains(t, opts, client.DryRunAll)
			return s.admit(c, o)
		},
	})

	c := newChecker(t.Context(), asUser, fleettest.Source(asUser), "")
	c.impersonate = func(user string) (client.Client, error) {
		require.Equal(t, "system:serviceaccount:system:controller", user)
		return asController, nil
	}
	var r result
	r.conclude(c.checkRestores(t.Context(), &r))
	return r
}

func (s *restoreSite) runOnCordonedNode() {
	node := &corev1.Node{Name: "node", Spec: corev1.NodeSpec{Unschedulable: true}}
	pod := &corev1.Pod{ObjectMeta: inTenant("etcd-0"), Spec: corev1.PodSpec{NodeName: node.Name}}
	pod.Labels = map[string]string{etcdv1alpha2.LabelCluster: "etcd"}
	pod.OwnerReferences = []metav1.OwnerReference{{Kind: "EtcdMember", Controller: new(true)}}
	s.Others = append(s.Others, node, pod)
}

// denyWithStoredBackup gives the Backup a location in a bucket, and denies a kind.
func (s *restoreSite) denyWithStoredBackup(kind string) {
	stored, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Strategy:    "s3",
		Destination: backupstrategy.Destination{Endpoint: "https://s3.invalid", Bucket: "bucket", CredentialsSecretName: "s3"},
		Snapshot:    "snapshot",
		Artifact:    backupsv1alpha1.BackupArtifact{URI: "s3://bucket/snapshot.db"},
	})
	if err != nil {
		panic(err)
	}
	s.Backup.Spec.StrategyRef = stored.Spec.StrategyRef
	maps.Copy(s.Backup.Spec.DriverMetadata, stored.Spec.DriverMetadata)
	s.Backup.Status.Artifact = stored.Status.Artifact
	s.Backup.Status.UnderlyingResources = stored.Status.UnderlyingResources
	s.denials = map[string]string{kind: "no"}
}

func TestNothingFollowsTheCommandInARefusal(t *testing.T) {
	refusal := fault.Terminalf(backupsv1alpha1.ReasonSleepRefused, "run: kubectl label namespace a b=c --overwrite")

	var r result
	require.NoError(t, reportRefusals(&r, fleet.New("a", "etcd"), "Live", refusal))
	require.Len(t, r.Failures, 1)
	require.Regexp(t, "--overwrite$", r.Failures[0])
}

func TestSkippingTheDryRunsDoesNotChangeTheExitCode(t *testing.T) {
	site := &restoreSite{Tenant: fleettest.NewTenant("a"), mayNotImpersonate: true}
	restores := site.check(t)
	restores.Name = rowRestores
	require.Equal(t, skipped, restores.Outcome)

	require.NoError(t, exitOf([]result{restores}))
	require.Error(t, exitOf([]result{restores, {Name: "Controller", Outcome: skipped}}))
	require.Error(t, exitOf([]result{{Name: rowRestores, Outcome: failed}}))
}

func TestRefusalsOfARestoreAreFoundBeforehand(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*restoreSite)
		outcome string
		finding string
	}{{
		name:    "nothing is wrong",
		change:  func(*restoreSite) {},
		outcome: passed,
		finding: "1 running etcd",
	}, {
		name:    "the namespace may not run the controller's image",
		change:  func(s *restoreSite) { s.forbiddenRegistry = "private.example" },
		outcome: failed,
		finding: "(DownloadNotChecked)",
	}, {
		name: "an etcd without a quorum is restored without that image",
		change: func(s *restoreSite) {
			s.forbiddenRegistry = "private.example"
			s.Cluster.Status.ReadyMembers = 1
			s.Cluster.Status.Conditions = nil
		},
		outcome: warning,
		finding: "this registry is not allowed",
	}, {
		name: "that image is not needed without the download check",
		change: func(s *restoreSite) {
			s.forbiddenRegistry = "private.example"
			s.Cluster.Annotations = map[string]string{backupsv1alpha1.AnnotationSkipDownloadCheck: "true"}
		},
		outcome: passed,
	}, {
		name:    "the pull Secret is missing",
		change:  func(s *restoreSite) { s.pullSecret = "registry" },
		outcome: warning,
		finding: "image pull Secret registry",
	}, {
		name: "the pull Secret was copied",
		change: func(s *restoreSite) {
			s.pullSecret = "registry"
			s.Others = append(s.Others, &corev1.Secret{ObjectMeta: inTenant("registry")})
		},
		outcome: passed,
	}, {
		name: "the ServiceAccount has a pull Secret",
		change: func(s *restoreSite) {
			s.pullSecret = "registry"
			account := &corev1.ServiceAccount{ObjectMeta: inTenant("default")}
			account.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "own"}}
			s.Others = append(s.Others, account)
		},
		outcome: passed,
	}, {
		name:    "a policy refuses new members",
		change:  func(s *restoreSite) { s.forbiddenRegistry = "quay.io" },
		outcome: failed,
		finding: "(MembersNotAdmitted)",
	}, {
		name: "a policy refuses the EtcdCluster, after another has refused the claims",
		change: func(s *restoreSite) {
			s.denials = map[string]string{"PersistentVolumeClaim": "no", "EtcdCluster": "no"}
		},
		outcome: failed,
		finding: "(RecreateRefused)",
	}, {
		name: "a policy refuses the suspension",
		change: func(s *restoreSite) {
			s.Others = append(s.Others, &fluxv2.HelmRelease{ObjectMeta: inTenant("etcd")})
			s.denials = map[string]string{"HelmRelease": "no"}
		},
		outcome: failed,
		finding: "a change of HelmRelease a/etcd",
	}, {
		name: "a policy refuses the fence of a deleted cluster",
		change: func(s *restoreSite) {
			s.Cluster = nil
			s.denials = map[string]string{"Namespace": "no"}
		},
		outcome: failed,
		finding: "kubectl label namespace a",
	}, {
		name: "a policy refuses the scale-down of a control plane",
		change: func(s *restoreSite) {
			s.Others = encryptedControlPlane("key")
			s.denials = map[string]string{"TenantControlPlane": "no"}
		},
		outcome: failed,
		finding: "the method Live would be refused (SleepRefused)",
	}, {
		name:    "a policy refuses the safety snapshot",
		change:  func(s *restoreSite) { s.denyWithStoredBackup("EtcdSnapshot") },
		outcome: failed,
		finding: "(SafetySnapshotFailed): the API server would refuse the EtcdSnapshot",
	}, {
		name:    "a policy refuses the Backup of the safety snapshot",
		change:  func(s *restoreSite) { s.denyWithStoredBackup("Backup") },
		outcome: failed,
		finding: "(SafetySnapshotFailed): the API server would refuse the Backup",
	}, {
		name: "the deletion would free a quota",
		change: func(s *restoreSite) {
			s.denials = map[string]string{"PersistentVolumeClaim": "exceeded quota: q", "Service": "exceeded quota: q"}
		},
		outcome: passed,
	}, {
		name: "the controller's chart is older than the plugin",
		change: func(s *restoreSite) {
			s.denials = map[string]string{"Service": `User "c" cannot create resource "services" in API group ""`}
		},
		outcome: warning,
		finding: "skipped the dry run of the new Service",
	}, {
		name: "a quota was lowered",
		change: func(s *restoreSite) {
			quota := &corev1.ResourceQuota{ObjectMeta: inTenant("quota")}
			quota.Spec.Hard = corev1.ResourceList{corev1.ResourcePods: resource.MustParse("2")}
			quota.Status.Hard = quota.Spec.Hard
			s.Others = append(s.Others, quota)
		},
		outcome: failed,
		finding: "(MembersNotAdmitted)",
	}, {
		name:    "the StorageClass was deleted",
		change:  func(s *restoreSite) { s.Cluster.Spec.Storage.StorageClassName = new("deleted") },
		outcome: failed,
		finding: "(StorageClassNotFound)",
	}, {
		name:    "the node was cordoned",
		change:  (*restoreSite).runOnCordonedNode,
		outcome: failed,
		finding: "(MembersUnschedulable)",
	}, {
		name: "the peer Secret was deleted",
		change: func(s *restoreSite) {
			peer := &etcdv1alpha2.PeerTLS{SecretRef: &corev1.LocalObjectReference{Name: "deleted"}}
			s.Cluster.Spec.TLS = &etcdv1alpha2.TLSSpec{Peer: peer}
		},
		outcome: failed,
		finding: "(MemberSecretInvalid)",
	}, {
		name: "Flux forces upgrades",
		change: func(s *restoreSite) {
			release := &fluxv2.HelmRelease{ObjectMeta: inTenant("etcd")}
			release.Spec.Upgrade = &fluxv2.Upgrade{Force: true}
			s.Others = append(s.Others, release)
		},
		outcome: failed,
		finding: "(ReleaseUnsafe)",
	}, {
		name: "the HelmRelease is in another namespace",
		change: func(s *restoreSite) {
			s.Cluster.Labels = map[string]string{fluxv2.LabelNamespace: "flux", fluxv2.LabelName: "a"}
		},
		outcome: warning,
		finding: "HelmRelease flux/a",
	}, {
		name:    "etcd was upgraded after the Backup",
		change:  func(s *restoreSite) { s.Backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion] = "3.5.33" },
		outcome: failed,
		finding: "the snapshot is from etcd 3.5",
	}, {
		name:    "the user may not impersonate the controller",
		change:  func(s *restoreSite) { s.mayNotImpersonate = true },
		outcome: skipped,
		finding: "impersonate serviceaccounts",
	}, {
		name:    "the user may not list quotas",
		change:  func(s *restoreSite) { s.mayNotListQuotas = true },
		outcome: skipped,
		finding: "list resourcequotas",
	}} {
		t.Run(c.name, func(t *testing.T) {
			site := &restoreSite{Tenant: fleettest.NewTenant("a")}
			c.change(site)

			r := site.check(t)
			require.Equal(t, c.outcome, r.Outcome, "%+v", r)
			require.Contains(t, strings.Join(detailLines(r), "\n"), c.finding)
		})
	}
}
