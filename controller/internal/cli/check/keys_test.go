package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestBackupsWithoutTheKeysOfControlPlanesGetAWarning(t *testing.T) {
	const prod = `[{"namespace":"a","name":"prod"}]`
	for name, c := range map[string]struct {
		controlPlanes, reason string
		status                metav1.ConditionStatus
		mirrored              bool
		outcome               string
	}{
		"the example strategy": {prod, "NoRecipients", "False", false, warning},
		"a missing Secret":     {prod, "KeysMissing", "False", true, warning},
		"a mirror has them":    {prod, "NoRecipients", "False", true, passed},
		"sealed":               {prod, "Sealed", "True", false, passed},
		"no control planes":    {"[]", "NoRecipients", "False", false, ""},
	} {
		i := newInstallation(t)
		if c.mirrored {
			i.Mirror("True", "Copied")
		}
		i.Backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = c.controlPlanes
		i.Backup.Status.Conditions = append(i.Backup.Status.Conditions,
			metav1.Condition{Type: "KeysSealed", Status: c.status, Reason: c.reason, Message: "the cause"})

		results := append(i.check(t), result{Name: "ControlPlaneKeys"})
		r := results[slices.IndexFunc(results, func(r result) bool { return r.Name == "ControlPlaneKeys" })]

		require.Equal(t, c.outcome, r.Outcome, name)
		require.Equal(t, c.outcome == warning, strings.Contains(strings.Join(r.Warnings, ""), "(the cause)"), name)
	}
}
