package status

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// statusOfProd reads an application that the controller has stored as healthy and protected, after a change.
func statusOfProd(t *testing.T, change func(*protectionv1alpha1.KubernetesProtection, *coordinationv1.Lease)) *application {
	lastNight := metav1.NewTime(fleettest.Now.Add(-10 * time.Hour))
	p := &protectionv1alpha1.KubernetesProtection{Namespace: "child", Name: "prod", UID: "own"}
	p.Status.ControllerNamespace = "system"
	p.Status.ApplicationAssessment = protectionv1alpha1.ApplicationAssessment{
		Health:       protectionv1alpha1.Healthy,
		Protection:   protectionv1alpha1.Protected,
		NewestBackup: &protectionv1alpha1.ApplicationBackup{Name: "last-night", TakenAt: lastNight, Verification: "Verified"},
		ChangeLog: &protectionv1alpha1.ChangeLog{
			Reason: backupsv1alpha1.ReasonChangeLogCurrent, Windows: []protectionv1alpha1.Window{{Start: lastNight, Bases: 1}},
		},
	}
	lease := &coordinationv1.Lease{Namespace: "system", Name: protectionv1alpha1.LeaseName}
	lease.Annotations = map[string]string{protectionv1alpha1.AnnotationOutdatedKubernetes: "another"}
	lease.Spec.RenewTime = new(metav1.NewMicroTime(fleettest.Now))
	lease.Spec.LeaseDurationSeconds = new(int32(60))
	change(p, lease)
	source := fleettest.Source(fleettest.Builder().WithObjects(p, lease).Build())
	a, err := readApplication(t.Context(), source, client.ObjectKey{Namespace: "child", Name: "prod"})
	require.NoError(t, err)
	return a
}

func TestAnApplicationShowsItsVerdictsAndWindows(t *testing.T) {
	a := statusOfProd(t, func(*protectionv1alpha1.KubernetesProtection, *coordinationv1.Lease) {})
	require.Empty(t, a.Problems)
	var out strings.Builder
	a.print(terminal.New(strings.NewReader(""), &out, &out), fleettest.Now)
	require.Regexp(t, `(?s)Health: +Healthy.*Protection: +Protected.*last-night, 10h ago.*restorable from 10h ago, 0 gaps, current.*RESTORABLE FROM`, out.String())
	raw, err := json.Marshal(a)
	require.NoError(t, err)
	require.Contains(t, string(raw),
		`"namespace":"child","kubernetes":"prod","health":"Healthy","protection":"Protected","newestBackup":"last-night"`)
}

func TestAnApplicationIsUnknownWithoutACurrentVerdict(t *testing.T) {
	type (
		verdict = *protectionv1alpha1.KubernetesProtection
		lease   = *coordinationv1.Lease
	)
	for cause, change := range map[string]func(verdict, lease){
		"does not renew Lease": func(_ verdict, l lease) { l.Spec.RenewTime.Time = fleettest.Now.Add(-2 * time.Minute) },
		"cannot update":        func(_ verdict, l lease) { l.Annotations[protectionv1alpha1.AnnotationOutdatedKubernetes] += " own" },
		"has no verdict":       func(p verdict, _ lease) { p.Name = "dev" },
	} {
		a := statusOfProd(t, change)
		require.Equal(t, protectionv1alpha1.HealthUnknown, a.Health, cause)
		require.Equal(t, protectionv1alpha1.ProtectionUnknown, a.Protection, cause)
		require.Nil(t, a.ChangeLog, cause)
		require.Len(t, a.Problems, 1, cause)
		require.Contains(t, a.Problems[0], cause)
	}
}
