package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

const (
	deletedTenant = "deleted"
	otherTenant   = "other"

	exitUsage = 2
)

// TestDeletedApplication deletes a Kubernetes application with its own etcd and a worker, and brings it back with a
// tenant's roles. The steps share the application, and each can run alone.
func TestDeletedApplication(t *testing.T) {
	c := connect(t)
	root := c.cozyRoot(t)
	t.Cleanup(func() { root.removeCozyTenant(deletedTenant, "prod") })

	steps := []struct {
		name string
		run  func(ownApplication)
	}{
		{"restore-job", ownApplication.returnWithRestoreJob},
		{"latest", ownApplication.returnToLatest},
		{"killed", ownApplication.returnWhileControllerIsKilled},
		{"other-tenant", ownApplication.stayOutOfAnotherTenantsReach},
		{"after-cozystack", ownApplication.returnAfterCozystacksRebuild},
	}
	for _, step := range steps {
		passed := t.Run(step.name, func(t *testing.T) {
			if step.name == "killed" && !strings.Contains(setting("OPERATION", ""), step.name) {
				t.Skip("disturbs other tests: set OPERATION=killed")
			}
			a := newOwnApplicationOf(c.cozyRoot(t), deletedTenant, 3)
			a.createCozyPool("prod", 1)
			step.run(a)
		})
		if !passed {
			return
		}
	}
}

func (a ownApplication) returnWithRestoreJob() {
	deleted := a.deleteUnderWrites()

	secrets := a.secretNames()
	a.runAsTenant("restore", deleted.lastBackup, "--dry-run")
	a.requireNoApplication()
	require.Empty(a.t, a.secretNames().Difference(secrets), "the dry run has created Secrets")

	a.awaitReturn(a.restoreAsTenant(deleted.lastBackup), deleted)
	a.requireSameCluster(deleted)
}

// returnToLatest confirms the plugin's prompt, and follows the job.
func (a ownApplication) returnToLatest() {
	a.returnOnce()
	deleted := a.deleteUnderWrites()

	begun := time.Now()
	a.runAsTenant("restore", "--to=latest")
	a.logTime("restore --to latest has ended", begun)
	a.requireSameCluster(deleted)
}

func (a ownApplication) returnWhileControllerIsKilled() {
	a.returnOnce()
	deleted := a.deleteUnderWrites()

	begun := time.Now()
	j := a.restoreJobNamed("killed-" + rand.String(5))
	a.runAsTenant("restore", "--to=latest", "--kubernetes=prod", "--yes", "--wait=false", "--name="+j.name)
	kills := a.killControllerAtEachStep(j)
	a.mustSucceed(j)
	a.logTime("the job has succeeded", begun)
	require.Greater(a.t, kills, 2)
	a.requireSameCluster(deleted)
}

// returnOnce makes the next deletion a second one of the same cluster.
func (a ownApplication) returnOnce() {
	plane := &kamajiv1alpha1.TenantControlPlane{}
	require.NoError(a.t, a.Get(a.t.Context(), a.key(a.plane.name), plane))
	if plane.Annotations[backupsv1alpha1.AnnotationRestoredFrom] == "" {
		a.returnWithRestoreJob()
	}
}

// killControllerAtEachStep returns when a job has ended. Messages that differ only in numbers are of one step.
func (a ownApplication) killControllerAtEachStep(j job) (kills int) {
	controller := a.controller()
	numbers := regexp.MustCompile(`\d+`)
	seen := sets.New(progress{}.String())
	for {
		var now progress
		poll.Until(a.t, func() (err error) {
			if now, err = j.progress(a.t.Context()); err != nil {
				return err
			}
			return unless(now.ended || !seen.Has(numbers.ReplaceAllString(now.String(), "")), "%s is at %s", j.name, now)
		}, patience, 100*time.Millisecond)
		if now.ended {
			return kills
		}

		seen.Insert(numbers.ReplaceAllString(now.String(), ""))
		require.NoError(a.t, a.DeleteAllOf(a.t.Context(), &corev1.Pod{}, client.InNamespace(controller.Namespace),
			client.MatchingLabels(controller.Spec.Selector.MatchLabels), client.GracePeriodSeconds(0)))
		kills++
		a.t.Logf("%s killed the controller at %s", time.Now().Format(time.TimeOnly), now)
	}
}

// returnAfterCozystacksRebuild follows the order that brings back the disks: Cozystack's RestoreJob, and then ours.
func (a ownApplication) returnAfterCozystacksRebuild() {
	a.plane.awaitWorkers(1)
	theirs, _ := a.backUpWithBoth()
	deleted := a.deleteUnderWrites()

	begun := time.Now()
	rebuild := a.cozystacksRestore(theirs)
	require.NoError(a.t, a.tenantAdminClient().Create(a.t.Context(), rebuild))
	a.mustSucceed(a.restoreJobNamed(rebuild.Name))
	require.Equal(a.t, "theirs", a.plane.get("note"))
	a.logTime("Cozystack's rebuild serves its data", begun)
	a.awaitCozyRelease(a.plane.name)
	a.awaitHealthy()
	a.plane.awaitBase(backupstrategy.Schema(a.plane.schema()), goodstate.Intact)
	a.awaitExit(exitUsage, "restore "+deleted.lastBackup, a.asTenantAdmin("restore", "--to=latest", "--dry-run")...)

	etcd := a.etcdCluster().UID
	begun = time.Now()
	a.mustSucceed(a.restoreAsTenant(deleted.lastBackup))
	a.logTime("our restore in place has succeeded", begun)
	require.Equal(a.t, etcd, a.etcdCluster().UID)
	a.requireSameCluster(deleted)
}

// stayOutOfAnotherTenantsReach has a Tenant with an application of the same name ask for the deleted one.
func (a ownApplication) stayOutOfAnotherTenantsReach() {
	root := a.cozyRoot(a.t)
	a.t.Cleanup(func() { root.removeCozyTenant(otherTenant, "prod") })
	other := newOwnApplicationOf(root, otherTenant, 1)
	other.plane.put("note", "other")
	own := "own-" + rand.String(5)
	other.runAsTenant("backup", "--wait", "--name="+own)

	plane := &kamajiv1alpha1.TenantControlPlane{}
	require.NoError(a.t, a.Get(a.t.Context(), a.key(a.plane.name), plane))
	prefix := "/" + a.plane.schema() + "/"
	ca := a.secret(a.plane.name + "-ca").Data["ca.crt"]
	deleted := a.deleteUnderWrites()

	asOther := other.tenantAdminClient()
	for _, list := range []client.ObjectList{&backupsv1alpha1.BackupList{}, &protectionv1alpha1.KubernetesProtectionList{}, &corev1.SecretList{}} {
		err := asOther.List(a.t.Context(), list, client.InNamespace(a.namespace))
		require.True(a.t, apierrors.IsForbidden(err), "%T: %v", list, err)
	}
	err := asOther.Create(a.t.Context(), a.newRestoreJob(deleted.lastBackup, nil))
	require.True(a.t, apierrors.IsForbidden(err), "a RestoreJob in the other namespace: %v", err)

	// No driver need take a job whose Backup does not exist, so this one may never end.
	byName := other.restoreAsTenant(deleted.lastBackup)
	for _, options := range []map[string]any{
		{"fromPrefix": prefix},
		{"fromPrefix": prefix, "dataOnly": true},
		{"controlPlane": a.key(a.plane.name).String()},
		{"controlPlaneUID": plane.UID},
		{"prefix": prefix},
	} {
		other.requireRefused(other.newRestoreJob(own, options))
	}
	end, err := byName.progress(a.t.Context())
	require.NoError(a.t, err)
	require.False(a.t, end.succeeded, "%s", end)

	require.Equal(a.t, "other", other.plane.get("note"))
	for name := range other.secretNames() {
		secret := &corev1.Secret{}
		require.NoError(a.t, client.IgnoreNotFound(a.Get(a.t.Context(), other.key(name), secret)))
		require.NotEqual(a.t, ca, secret.Data["ca.crt"], "Secret %s", name)
		require.NotEqual(a.t, string(plane.UID), secret.Labels[backupsv1alpha1.LabelControlPlaneUID], "Secret %s", name)
	}
	a.requireNoApplication()

	a.awaitReturn(a.restoreAsTenant(deleted.lastBackup), deleted)
	a.requireSameCluster(deleted)
}

// requireRefused creates a job as the tenant. Either an admission policy or the controller must refuse its options.
func (a ownApplication) requireRefused(j *backupsv1alpha1.RestoreJob) {
	if err := a.tenantAdminClient().Create(a.t.Context(), j); err != nil {
		require.True(a.t, apierrors.IsInvalid(err) || apierrors.IsForbidden(err), "%v", err)
		a.t.Logf("%s: %v", j.Spec.Options.Raw, err)
		return
	}
	end := a.awaitEnd(a.restoreJobNamed(j.Name))
	require.Equal(a.t, backupsv1alpha1.ReasonOptionsInvalid, end.reason, "%s: %s", j.Spec.Options.Raw, end)
}

// deletedCluster is what must hold again once an application is back.
type deletedCluster struct {
	clusterCredentials
	// note is the last value of the ConfigMap of that name.
	note string
	// writes were acknowledged before the deletion was requested.
	writes     []probeWrite
	nodes      sets.Set[string]
	lastBackup string
}

// deleteUnderWrites deletes the application as its tenant while a client writes, and waits for its last Backup.
func (a ownApplication) deleteUnderWrites() deletedCluster {
	a.plane.awaitWorkers(1)
	deleted := deletedCluster{clusterCredentials: a.plane.issueCredentials(), note: rand.String(8), nodes: a.plane.nodeNames()}
	a.plane.put("note", deleted.note)

	clients, done, err := a.plane.connect(a.t.Context())
	require.NoError(a.t, err)
	defer done()
	ctx, cancel := context.WithCancel(a.t.Context())
	probe := &clientProbe{plane: a.plane}
	var writer sync.WaitGroup
	writer.Go(func() { probe.keepWriting(ctx, clients.CoreV1().ConfigMaps(corev1.NamespaceDefault), 2*probeInterval) })
	defer writer.Wait()
	defer cancel()
	eventually(a.t, "ten writes", func(context.Context) error { return unless(len(probe.writes()) >= 10, "there are fewer") })

	application := a.cozyApp("Kubernetes", "prod")
	asTenant := a.tenantAdminClient()
	require.NoError(a.t, asTenant.Get(ctx, a.key("prod"), application))
	deleted.writes = probe.writes()
	begun := time.Now()
	require.NoError(a.t, asTenant.Delete(ctx, application))
	a.awaitGone(application)
	a.logTime("the application is deleted", begun)

	deleted.lastBackup = a.awaitLastBackup(begun)
	a.logTime("it has its last Backup", begun)
	return deleted
}

// awaitLastBackup waits until status shows the deletion that began at a time, with the Backup that stands for it.
func (a ownApplication) awaitLastBackup(begun time.Time) (name string) {
	eventually(a.t, "status to show the deletion", func(context.Context) error {
		output, err := a.run(a.asTenantAdmin("status", "--kubernetes=prod", "-o", "json")...)
		if err != nil {
			return err
		}
		var shown struct {
			Health              protectionv1alpha1.Health
			DeletedApplications []protectionv1alpha1.DeletedApplication
		}
		require.NoError(a.t, json.Unmarshal([]byte(output), &shown))
		if shown.Health != protectionv1alpha1.Deleted {
			return unless(false, "%s", output)
		}
		last := shown.DeletedApplications[0]
		name = last.Backup
		// The margin allows for the clock of the cluster, and is shorter than any return.
		return unless(strings.HasSuffix(name, "-last") && last.DeletedAt.After(begun.Add(-20*time.Second)), "%s", output)
	})

	for _, command := range []string{"status", "backups"} {
		require.Contains(a.t, a.runAsTenant(command), name)
	}
	return name
}

func (a ownApplication) requireNoApplication() {
	a.t.Helper()
	err := a.Get(a.t.Context(), a.key("prod"), a.cozyApp("Kubernetes", "prod"))
	require.True(a.t, apierrors.IsNotFound(err), "the application exists: %v", err)
}

// awaitReturn waits for a job that has just been created. The first answer of an API server must have the data.
func (a ownApplication) awaitReturn(j job, deleted deletedCluster) {
	begun := time.Now()
	seen := a.await(j, func(progress) bool {
		_, err := a.plane.apiServer(a.t.Context())
		return err == nil
	})
	require.True(a.t, seen.succeeded || !seen.ended, "%s failed: %s", j.name, seen)
	require.Equal(a.t, deleted.note, a.plane.get("note"))
	a.logTime("the application serves its data", begun)
	a.mustSucceed(j)
	a.logTime("the job has succeeded", begun)
}

// requireSameCluster checks an application that is back, and removes the client's writes for the next step.
func (a ownApplication) requireSameCluster(deleted deletedCluster) {
	begun := time.Now()
	require.Equal(a.t, deleted.note, a.plane.get("note"))
	require.Empty(a.t, a.plane.missing(deleted.writes), "of %d acknowledged writes", len(deleted.writes))
	a.plane.requireAccepts(deleted.clusterCredentials)

	a.plane.awaitWorkers(1)
	eventually(a.t, "a new Node to take the place of the old one", func(context.Context) error {
		nodes := a.plane.nodeNames()
		return unless(nodes.Len() == 1 && !deleted.nodes.HasAny(nodes.UnsortedList()...), "the Nodes are %v", sets.List(nodes))
	})
	a.logTime("since the job's end, the worker is replaced", begun)

	a.awaitCozyRelease(a.plane.name)
	a.awaitHealthy()
	require.Len(a.t, a.members(), 3)
	a.awaitProtected()
	a.logTime("since the job's end, it is protected", begun)
	eventually(a.t, "status to show no deletion", func(context.Context) error {
		output, err := a.run(a.asTenantAdmin("status")...)
		require.NotContains(a.t, output, "started empty")
		return errors.Join(err, unless(!strings.Contains(output, deleted.lastBackup), "%s", output))
	})
	a.plane.deleteProbeWrites()
}

func (a ownApplication) logTime(what string, since time.Time) {
	a.t.Helper()
	a.t.Logf("TIME %s after %s", what, time.Since(since).Round(time.Second))
}

func (a ownApplication) newRestoreJob(backup string, options map[string]any) *backupsv1alpha1.RestoreJob {
	j := &backupsv1alpha1.RestoreJob{ObjectMeta: a.generated("restore")}
	j.Spec.BackupRef.Name = backup
	if options != nil {
		raw, err := json.Marshal(options)
		require.NoError(a.t, err)
		j.Spec.Options = &runtime.RawExtension{Raw: raw}
	}
	return j
}

// restoreAsTenant creates a RestoreJob without options, as the dashboard does.
func (a ownApplication) restoreAsTenant(backup string) job {
	j := a.newRestoreJob(backup, nil)
	require.NoError(a.t, a.tenantAdminClient().Create(a.t.Context(), j))
	return a.restoreJobNamed(j.Name)
}

func (tn *tenant) secretNames() sets.Set[string] {
	secrets := &corev1.SecretList{}
	require.NoError(tn.t, tn.List(tn.t.Context(), secrets, client.InNamespace(tn.namespace)))
	names := sets.New[string]()
	for _, secret := range secrets.Items {
		names.Insert(secret.Name)
	}
	return names
}
