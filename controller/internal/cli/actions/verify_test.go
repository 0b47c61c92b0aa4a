package actions

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

func setCondition(b *backupsv1alpha1.Backup, kind string, status metav1.ConditionStatus, reason, message string) {
	meta.SetStatusCondition(&b.Status.Conditions, metav1.Condition{Type: kind, Status: status, Reason: reason, Message: message})
}

// testedBackup returns a Backup that has passed an earlier test restore.
func testedBackup() *backupsv1alpha1.Backup {
	b := &backupsv1alpha1.Backup{ObjectMeta: named("b")}
	b.Labels = map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationRestorable}
	b.Spec.ApplicationRef = etcd("etcd")
	b.Spec.StrategyRef = backupstrategy.StrategyRef("s")
	b.Status.Phase = backupsv1alpha1.BackupReady
	for _, kind := range []string{"Ready", "Verified", "Restorable"} {
		setCondition(b, kind, metav1.ConditionTrue, "Succeeded", "earlier evidence")
	}
	return b
}

// withVerifier answers a request for a verification when the plugin reads the Backup next.
func withVerifier(b *backupsv1alpha1.Backup, answer func(*backupsv1alpha1.Backup)) client.WithWatch {
	return interceptor.NewClient(fakeCluster(b), interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			if err := c.Get(ctx, key, o); err != nil {
				return err
			}
			next, isBackup := o.DeepCopyObject().(*backupsv1alpha1.Backup)
			switch {
			case !isBackup:
				return nil
			case next.Labels[backupsv1alpha1.LabelVerification] == backupsv1alpha1.VerificationPending:
				next.Labels[backupsv1alpha1.LabelVerification] = backupsv1alpha1.VerificationStored
			case next.Annotations[backupsv1alpha1.AnnotationNextVerification] != "":
				answer(next)
			}
			delete(next.Annotations, backupsv1alpha1.AnnotationNextVerification)
			return c.Update(ctx, next)
		},
	})
}

func TestVerifyReportsTheResultOfItsOwnRequest(t *testing.T) {
	type backup = backupsv1alpha1.Backup
	for name, c := range map[string]struct {
		answer func(*backup)
		code   int
		want   string
	}{
		"passed": {
			func(b *backup) { setCondition(b, "Restorable", metav1.ConditionTrue, "Succeeded", "etcd has 7 keys") },
			command.ExitOK, "Backup b restores:\n  earlier evidence\n  etcd has 7 keys\n",
		},
		"damaged": {
			func(b *backup) {
				b.Status.Phase = backupsv1alpha1.BackupFailed
				setCondition(b, "Ready", metav1.ConditionFalse, "ArtifactInvalid", "page 3")
			},
			command.ExitFailed, "does not restore (ArtifactInvalid): page 3",
		},
		"abandoned": {
			func(b *backup) {
				setCondition(b, "Verified", metav1.ConditionUnknown, "VerificationInterrupted", "killed")
			},
			command.ExitError, "could not run: killed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				output, code := execute(t, withVerifier(testedBackup(), c.answer), nil, "verify b --timeout 10m")
				require.Equal(t, c.code, code, output)
				require.Contains(t, output, c.want)
			})
		})
	}
}

func TestVerifyAcceptsNoEarlierResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		output, code := execute(t, fakeCluster(testedBackup()), nil, "verify b --timeout 10m")
		require.Equal(t, command.ExitError, code, output)
		require.Contains(t, output, "no result for Backup b: timed out")
	})
}

func TestVerifyRefusesAtOnceWhereNoTestRestoreWouldRun(t *testing.T) {
	type backup = backupsv1alpha1.Backup
	parameters := func(text string) func(*backup) {
		return func(b *backup) {
			b.Status.UnderlyingResources = &runtime.RawExtension{Raw: []byte(`{"parameters":` + text + `}`)}
		}
	}
	for want, change := range map[string]func(*backup){
		"proof.level=Verified": parameters(`{"proof.level":"Verified"}`),
		"proof.drillEvery=0s":  parameters(`{"proof.drillEvery":"0"}`),
		"being deleted":        func(b *backup) { b.Annotations = map[string]string{"cozy-etcd.io/remove": "true"} },
		"incomplete":           func(b *backup) { b.Status.Phase = "" },
		"no etcd snapshot":     func(b *backup) { b.Spec.ApplicationRef.Kind = "Kubernetes" },
		"another endpoint":     func(b *backup) { setCondition(b, "Stored", "Unknown", "DestinationMismatch", "another endpoint") },
	} {
		b := testedBackup()
		change(b)
		output, code := execute(t, fakeCluster(b), nil, "verify b --timeout 1s")
		require.Equal(t, command.ExitError, code, output)
		require.Contains(t, output, want)
		require.NotContains(t, output, "Requested")
	}
}

func TestVerifyNeedsThePermissionToPatch(t *testing.T) {
	tenant := interceptor.NewClient(fakeCluster(testedBackup()), interceptor.Funcs{
		Patch: func(context.Context, client.WithWatch, client.Object, client.Patch, ...client.PatchOption) error {
			return apierrors.NewForbidden(schema.GroupResource{}, "b", errors.New("no"))
		},
	})
	output, code := execute(t, tenant, nil, "verify b")
	require.Equal(t, command.ExitForbidden, code, output)
}

func TestTheListAsksForNoApprovalOfAQueuedRequest(t *testing.T) {
	for reason, status := range map[string]metav1.ConditionStatus{
		opsv1alpha1.ReasonWaitingForSlot: metav1.ConditionFalse,
		opsv1alpha1.ReasonSlotShared:     metav1.ConditionTrue,
	} {
		request := proposed(opsv1alpha1.UpdateVersion, opsv1alpha1.ReasonProposed, "")
		request.Status.Conditions = append(request.Status.Conditions,
			metav1.Condition{Type: opsv1alpha1.ConditionAutoApproved, Status: status, Reason: reason})

		output, _ := execute(t, fakeCluster(request), nil, "ops list")

		require.Contains(t, output, "Queued")
		require.NotContains(t, output, "approve")
	}
}
