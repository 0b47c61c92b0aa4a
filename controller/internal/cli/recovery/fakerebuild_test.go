package recovery

import (
	"encoding/json"
	"slices"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// runRebuild is a fake of the controller and Cozystack for the RestoreJob of an application with its own etcd. Like the
// controller, it knows only the job, its reference and the identity Secret.
func (c *fakeStandby) runRebuild(job *backupsv1alpha1.RestoreJob) {
	ctx := c.t.Context()
	for name := range restoreflags.Of(job) {
		require.Contains(c.t, joboptions.NamesForApplications(), name)
	}
	reference := &backupsv1alpha1.Backup{}
	require.NoError(c.t, c.Get(ctx, nameIn(job.Namespace, job.Spec.BackupRef.Name), reference))
	uid := types.UID(reference.Labels[backupsv1alpha1.LabelControlPlaneUID])
	saved, err := identity.Read(ctx, deps.Uncached{Reader: c}, job.Namespace, uid)
	require.NoError(c.t, err)
	require.NotNil(c.t, saved)
	source := c.sourceOf(reference)

	name := nameIn(job.Namespace, cozystack.ReleaseName(saved.Application))
	if c.etcdOf(name) == "" {
		c.createApplication(name, saved)
	}
	job.Status.Phase = c.rebuildPhase
	if job.Status.Phase != "" {
		c.addDelegate(job, source.Name)
		return
	}

	var asked struct{ RecoveryRevision int64 }
	if job.Spec.Options != nil {
		require.NoError(c.t, json.Unmarshal(job.Spec.Options.Raw, &asked))
	}
	restored := c.stored(job.Namespace, func(r record) bool { return r.checksum() == source.Status.Artifact.Checksum })
	if base := restored; asked.RecoveryRevision > 0 {
		require.Greater(c.t, asked.RecoveryRevision, base.revision)
		restored = c.stored(job.Namespace, func(r record) bool {
			return r.backup == "" && r.lineage == base.lineage && r.revision == asked.RecoveryRevision
		})
	}
	require.EqualValues(c.t, uid, restored.planes[name].uid, "the state has the control plane")
	c.prefixes[job.Namespace][schemaFor(name)] = prefixData{data: restored.planes[name].data, created: afterRestore}
	job.Status.CompletedAt = &job.CreationTimestamp

	// The new etcd has a lineage of its own.
	restored.lineage = string(c.cluster(job.Namespace).GetUID())
	c.restored[job.Namespace] = restored
	c.annotations = map[string]string{backupsv1alpha1.AnnotationRestoredFrom: string(uid)}
	protection := &protectionv1alpha1.KubernetesProtection{ObjectMeta: metaOf(job.Namespace, saved.Application)}
	protection.Status.Protection = protectionv1alpha1.Protected
	c.add(protection)
}

func (c *fakeStandby) sourceOf(reference *backupsv1alpha1.Backup) backupsv1alpha1.Backup {
	backups := &backupsv1alpha1.BackupList{}
	require.NoError(c.t, c.List(c.t.Context(), backups, client.InNamespace(reference.Namespace)))
	i := slices.IndexFunc(backups.Items, func(b backupsv1alpha1.Backup) bool {
		return string(b.UID) == reference.Labels[backupsv1alpha1.LabelSourceUID]
	})
	require.NotEqual(c.t, -1, i, "the reference has a source")
	return backups.Items[i]
}

// createApplication starts an empty etcd, and a control plane with the saved Secrets and a new key prefix.
func (c *fakeStandby) createApplication(name client.ObjectKey, saved *identity.Identity) {
	for _, secret := range saved.Secrets {
		c.add(&corev1.Secret{ObjectMeta: metaOf(name.Namespace, secret.Name), Data: secret.Data})
	}
	c.startEtcd(name.Namespace)
	cluster := c.cluster(name.Namespace)
	cluster.SetUID(c.newUID() + "-etcd")
	cluster.SetCreationTimestamp(metav1.Now())
	require.NoError(c.t, c.Update(c.t.Context(), cluster))

	tcp := kamaji.WholeControlPlane()
	tcp.SetNamespace(name.Namespace)
	tcp.SetName(name.Name)
	tcp.SetUID(c.newUID())
	tcp.Object["spec"] = map[string]any{"dataStore": name.Namespace}
	c.prefixes[name.Namespace] = map[string]prefixData{}
	c.startControlPlane(tcp)
	clear(c.prefixes[name.Namespace])
	require.NoError(c.t, unstructured.SetNestedField(tcp.Object, string(tcp.GetUID()), "status", "storage", "setup", "schema"))
	c.add(tcp)
}

func (c *fakeStandby) addDelegate(job *backupsv1alpha1.RestoreJob, source string) {
	requester := client.ObjectKeyFromObject(job).String()
	delegate := &backupsv1alpha1.RestoreJob{ObjectMeta: metaOf(job.Namespace, backupsv1alpha1.DelegateName(requester))}
	delegate.Annotations = map[string]string{backupsv1alpha1.AnnotationRequester: requester}
	delegate.Spec.BackupRef.Name = source
	delegate.Status.Phase = job.Status.Phase
	c.add(delegate)
}
