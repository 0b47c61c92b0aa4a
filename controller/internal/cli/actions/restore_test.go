package actions

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestAPartialRestoreUsesTheOnlyControlPlane(t *testing.T) {
	b := &backupsv1alpha1.Backup{ObjectMeta: named("b"), Spec: backupsv1alpha1.BackupSpec{ApplicationRef: etcd("etcd")}}
	var listed backupstrategy.ControlPlanes
	for _, c := range [][2]string{{"prod", "namespace shop of control plane ns/prod"}, {"test", "one of: ns/prod, ns/test"}} {
		listed = append(listed, backupstrategy.ManifestControlPlane{Namespace: "ns", Name: c[0]})
		b.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataControlPlanes: listed.Encode()}
		output, _ := execute(t, fakeCluster(b.DeepCopy()), strings.NewReader(""), "restore b --only-namespace shop --skip-dry-run")
		require.Contains(t, output, c[1])
	}
}

func TestTheSuggestedRestoreLeavesOutTheRefusedFlag(t *testing.T) {
	b := &backupsv1alpha1.Backup{ObjectMeta: named("b"), Spec: backupsv1alpha1.BackupSpec{ApplicationRef: etcd("etcd")}}
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: named("r")}
	job.Spec.BackupRef.Name = "b"
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"controlPlane":"a","pauseControlPlane":"no"}`)}
	job.Status.Phase = backupsv1alpha1.RestoreJobFailed
	job.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: backupsv1alpha1.ReasonPauseNeeded}}
	output, _ := execute(t, fakeCluster(b, job), nil, "follow restorejob/r")
	require.Contains(t, output, "restore b --control-plane=a -n ns\n")
}

func TestTheRemedyOfAnUndeleteSaysWhyItUsesRestore(t *testing.T) {
	b := &backupsv1alpha1.Backup{ObjectMeta: named("b"), Spec: backupsv1alpha1.BackupSpec{ApplicationRef: etcd("etcd")}}
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: named("r")}
	job.Spec.BackupRef.Name = "b"
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"undelete":"ns/shop"}`)}
	job.Status.Phase = backupsv1alpha1.RestoreJobFailed
	job.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: backupsv1alpha1.ReasonPauseNeeded}}

	output, _ := execute(t, fakeCluster(b, job), nil, "follow restorejob/r")
	require.Regexp(t, `still an undelete.*\n.*restore b --undelete=ns/shop --pause-control-plane`, output)
}
