package cluster

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

const (
	wholeTenant = "whole"
	// What Kamaji and others write after the wipe is a race, so one deletion proves little.
	wholeDeletions = 5
)

// TestOnlyAWholeStateCounts has a Plan that is older than its Kubernetes application, as from Git. No state from before
// the application's first start or from after its deletion may protect or restore it.
func TestOnlyAWholeStateCounts(t *testing.T) {
	root := connect(t).cozyRoot(t)
	t.Cleanup(func() { root.removeCozyTenant(wholeTenant, "prod") })
	tn := root.createCozyTenant(wholeTenant, map[string]any{})

	plan := &backupsv1alpha1.Plan{ObjectMeta: tn.meta("prod")}
	plan.Annotations = map[string]string{"cozy-etcd.io/changeLog.enabled": "true"}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.KubernetesApplicationKind, Name: "prod"}
	plan.Spec.BackupClassName = setting("BACKUP_CLASS", "cozy-etcd")
	plan.Spec.Schedule.Cron = "0 0 29 2 *"
	require.NoError(t, tn.Create(t.Context(), plan))

	plane := tn.startAfterAnEmptyBackup()
	refused := 0
	for round := range wholeDeletions {
		note := fmt.Sprint("life ", round)
		schema := backupstrategy.Schema(plane.schema())
		base := plane.awaitBase(schema, goodstate.Intact)
		plane.put("note", note)
		quietMoment()

		tn.deleteCozyApp("Kubernetes", "prod")
		plane = tn.createCozyApplication("prod", 1)
		require.NotEqual(t, string(schema), plane.schema())
		if plane.requireNoRemainsAccepted(base, schema, note) {
			refused++
		}
	}
	require.Positive(t, refused, "no change log has recorded a deletion")
}

// startAfterAnEmptyBackup holds the application at zero replicas until its etcd has a Backup, so that this is no race.
func (tn *tenant) startAfterAnEmptyBackup() controlPlane {
	tn.createCozyApp("Kubernetes", "prod", map[string]any{
		"version":      tn.kubernetesMinor(),
		"controlPlane": map[string]any{"replicas": int64(0)},
		"etcd":         map[string]any{"replicas": int64(1)},
	})
	plane := tn.cozyKubernetes("prod")
	isStarting := func(entry backupstrategy.ManifestControlPlane) bool { return entry.NotWhole && entry.Starting }
	tn.awaitVerified(tn.awaitBase(backupstrategy.Schema(plane.schema()), isStarting))

	// The verdict on the etcd shows that the controller has seen the Backup.
	eventually(tn.t, "the etcd's Backup to count", func(ctx context.Context) error {
		etcd := &protectionv1alpha1.EtcdProtection{}
		if err := tn.Get(ctx, tn.key(plane.name+"-etcd"), etcd); err != nil {
			return err
		}
		return unless(etcd.Status.Protection == protectionv1alpha1.Protected, "it is %s", etcd.Status.Protection)
	})
	quietMoment()
	application := &protectionv1alpha1.KubernetesProtection{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key("prod"), application))
	require.Equal(tn.t, protectionv1alpha1.NoBackup, application.Status.Protection)

	tn.patch(tn.cozyApp("Kubernetes", "prod"), `{"spec":{"controlPlane":{"replicas":1}}}`)
	plane = tn.createCozyApplication("prod", 1)
	ownApplication{pluginUser: plane.newPlugin(), plane: plane}.awaitProtected()
	return plane
}

// awaitBase returns a base that lists a control plane with this schema in a wanted state.
func (tn *tenant) awaitBase(schema backupstrategy.Schema, wanted func(backupstrategy.ManifestControlPlane) bool) (name string) {
	tn.t.Helper()
	eventually(tn.t, "a base with "+schema.Prefix(), func(ctx context.Context) error {
		backups := &backupsv1alpha1.BackupList{}
		if err := tn.List(ctx, backups, client.InNamespace(tn.namespace)); err != nil {
			return err
		}
		for _, b := range backups.Items {
			isBase := backupstrategy.KindOf(&b) == backupstrategy.Regular &&
				strings.Contains(b.Annotations[backupsv1alpha1.AnnotationChangeLog], `"logID"`)
			for _, entry := range backupstrategy.ControlPlanesIn(&b) {
				if isBase && entry.DataStoreSchema == schema && wanted(entry) {
					name = b.Name
				}
			}
		}
		return unless(name != "", "none of %d Backups is one", len(backups.Items))
	})
	return name
}

// requireNoRemainsAccepted offers a successor the last state of its predecessor's log, and reports whether that was
// refused. The log may have ended before Kamaji's wipe, so a state that is accepted must have the predecessor's data.
func (p controlPlane) requireNoRemainsAccepted(base string, predecessor backupstrategy.Schema, note string) (refused bool) {
	restoreTo := func(target string, dryRun bool) progress {
		return p.awaitEnd(p.restore(base, map[string]any{
			"controlPlane": p.key(p.name).String(), "fromPrefix": predecessor.Prefix(),
			"recoveryTime": target, "dryRun": dryRun, "safetySnapshot": false,
		}))
	}

	latest := restoreTo("latest", false)
	p.t.Logf("%s at the end of its log: %s", predecessor, latest)
	if latest.succeeded {
		require.Equal(p.t, note, p.get("note"), "a state after the deletion was accepted")
		return false
	}

	require.Equal(p.t, backupsv1alpha1.ReasonPrefixNotFound, latest.reason, latest.message)
	lastGood := regexp.MustCompile(`deleted after (\S+Z)`).FindStringSubmatch(latest.message)
	require.NotNil(p.t, lastGood, latest.message)
	advised := restoreTo(lastGood[1], true)
	require.True(p.t, advised.succeeded, "%s", advised)
	return true
}
