package live

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"helm.sh/helm/v3/pkg/chartutil"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

const (
	writesPolicy = "etcd-controller-writes.cozy-etcd.io"
	podPolicy    = "etcd-volume-reader.cozy-etcd.io"
)

// writeSequence is an entry of testdata/writes.yaml.
type writeSequence struct {
	Name   string
	Object *unstructured.Unstructured
	Absent bool // otherwise an administrator first creates the object
	Writes []write
}

// write is one request. The field of its verb holds the changes to the object, as in a merge patch.
type write struct {
	By      string // "administrator" or "writer"; by default the controller
	Refused string // a part of the policy's message, or empty if the write must succeed

	Create, Apply, Update, Patch, Status, Scale values
	Delete                                      bool
}

func (w write) send(ctx context.Context, c client.Client, object *unstructured.Unstructured) error {
	changed := func(changes values) *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: chartutil.CoalesceTables(changes, object.Object)}
	}
	switch {
	case w.Create != nil:
		return c.Create(ctx, changed(w.Create))
	case w.Apply != nil:
		return c.Apply(ctx, client.ApplyConfigurationFromUnstructured(changed(w.Apply)), client.FieldOwner("test"))
	case w.Update != nil:
		if err := c.Get(ctx, client.ObjectKeyFromObject(object), object); err != nil {
			return err
		}
		return c.Update(ctx, changed(w.Update))
	case w.Status != nil:
		return c.Status().Patch(ctx, object, mergePatch{"status": w.Status})
	case w.Scale != nil:
		return c.SubResource("scale").Patch(ctx, object, mergePatch{"spec": w.Scale})
	case w.Delete:
		return c.Delete(ctx, object)
	default:
		return c.Patch(ctx, object, mergePatch(w.Patch))
	}
}

type mergePatch values

func (mergePatch) Type() types.PatchType { return types.MergePatchType }

func (p mergePatch) Data(client.Object) ([]byte, error) { return json.Marshal(p) }

func TestTheControllerWritesOnlyWhatItNeedsTo(t *testing.T) {
	raw, err := os.ReadFile("testdata/writes.yaml")
	require.NoError(t, err)
	var sequences []writeSequence
	require.NoError(t, yaml.UnmarshalStrict(raw, &sequences))

	e := startWithWritesPolicy(t)
	clients := map[string]client.Client{
		"administrator": e.Client,
		"controller":    serviceAccountClient(t, e, "etcd-controller"),
		"writer":        serviceAccountClient(t, e, "etcd-controller-log-writer"),
	}
	assert.EventuallyWithT(t, func(collect *assert.CollectT) {
		foreign := &corev1.ConfigMap{Namespace: "tenant", Name: "foreign"}
		assert.ErrorContains(collect, clients["controller"].Create(t.Context(), foreign, client.DryRunAll), writesPolicy)
	}, time.Minute, 100*time.Millisecond, "the API server loads the policy")

	for _, sequence := range sequences {
		t.Run(sequence.Name, func(t *testing.T) {
			if !sequence.Absent {
				require.NoError(t, e.Client.Create(t.Context(), sequence.Object.DeepCopy()))
			}
			for i, w := range sequence.Writes {
				policy := writesPolicy
				if kind := sequence.Object.GetKind(); (kind == "Pod" || kind == "PersistentVolumeClaim") && w.Patch == nil {
					policy = podPolicy
				}
				err := w.send(t.Context(), clients[cmp.Or(w.By, "controller")], sequence.Object.DeepCopy())
				if w.Refused == "" {
					assert.NoError(t, err, "write %d", i+1)
					continue
				}
				if assert.ErrorContains(t, err, w.Refused, "write %d", i+1) {
					assert.ErrorContains(t, err, policy, "write %d", i+1)
					assert.True(t, apierrors.IsForbidden(err), "write %d: %v", i+1, err)
				}
			}
		})
	}
}

// The admission plugin OwnerReferencesPermissionEnforcement requires this permission for an owner reference with
// blockOwnerDeletion.
func TestTheControllerMayBlockTheDeletionOfOwners(t *testing.T) {
	groupOfOwner := map[string]string{
		"backupjobs":   "backups.cozystack.io",
		"plans":        "backups.cozystack.io",
		"restorejobs":  "backups.cozystack.io",
		"etcdclusters": "etcd-operator.cozystack.io",
	}
	controller := serviceAccountClient(t, startWithWritesPolicy(t), "etcd-controller")

	assert.EventuallyWithT(t, func(collect *assert.CollectT) {
		for owner, group := range groupOfOwner {
			review := &authorizationv1.SelfSubjectAccessReview{}
			review.Spec.ResourceAttributes = &authorizationv1.ResourceAttributes{
				Namespace: "tenant", Verb: "update", Group: group, Resource: owner, Subresource: "finalizers",
			}
			require.NoError(collect, controller.Create(t.Context(), review))
			assert.True(collect, review.Status.Allowed, owner)
		}
	}, 20*time.Second, 100*time.Millisecond)
}

// startWithWritesPolicy starts an API server with the policy, and with all permissions that the chart can grant.
// It uses the upstream CRDs if they are available, because their defaults add to what a write changes.
func startWithWritesPolicy(t *testing.T) *env.Env {
	t.Helper()
	servers.Need(t)
	crds := append(kube.CRDDirs(chart.Root()), "testdata/crds")
	if upstream := os.Getenv("UPSTREAM_CRDS"); upstream != "" {
		crds = []string{upstream, "testdata/crds"}
	}
	e, err := env.Start(t.Context(), env.Options{
		Name: "writes", CRDDirs: crds, NoOperator: true, NoFlux: true, NoKamaji: true, NoS3: true,
	})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	require.NoError(t, e.Namespace(t.Context(), "system"))
	require.NoError(t, e.Namespace(t.Context(), "tenant"))

	objects, err := chart.Objects(chart.Request{
		Chart:     "charts/etcd-controller",
		Release:   "etcd-controller",
		Namespace: "system",
		Values: "controller: {credentialsSource: system/bucket, dedicatedCredentialsSource: system/etcds, mendCertificates: true}\n" +
			"image: {repository: controller, tag: test}\n" +
			"writePolicy: {metadataPrefixes: [example.com, example.org/, app.kubernetes.io]}",
	})
	require.NoError(t, err)
	for _, o := range objects {
		isRBAC := o.GroupVersionKind().Group == "rbac.authorization.k8s.io"
		if isRBAC || o.GetName() == writesPolicy || o.GetName() == podPolicy {
			require.NoError(t, e.Client.Create(t.Context(), o))
		}
	}
	return e
}

// serviceAccountClient acts as a ServiceAccount of the namespace "system".
func serviceAccountClient(t *testing.T, e *env.Env, name string) client.Client {
	t.Helper()
	config := rest.CopyConfig(e.Config)
	config.Impersonate.UserName = "system:serviceaccount:system:" + name
	c, err := client.New(config, client.Options{})
	require.NoError(t, err)
	return c
}
