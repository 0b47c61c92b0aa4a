package check

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

func TestTheVersionIsThatOfTheRunningController(t *testing.T) {
	for name, c := range map[string]struct {
		reported, want string
		age            time.Duration
	}{
		"the chart's":          {reported: "v0.3.0+a", want: "version 0.3.0+a,"},
		"an older image":       {reported: "v0.2.0", want: "version 0.2.0 (chart 0.3.0+a),"},
		"too old to report it": {want: "version unknown (chart 0.3.0+a),"},
		"it no longer runs":    {reported: "v0.3.0+a", age: time.Hour, want: "version unknown (chart 0.3.0+a),"},
	} {
		i := newInstallation(t)
		i.controller.Labels["app.kubernetes.io/version"] = "0.3.0_a"
		i.Others = append(i.Others, &coordinationv1.Lease{
			Namespace:   "system",
			Name:        protectionv1alpha1.LeaseName,
			Annotations: map[string]string{protectionv1alpha1.AnnotationControllerVersion: c.reported},
			Spec: coordinationv1.LeaseSpec{
				RenewTime:            &metav1.MicroTime{Time: fleettest.Now.Add(-c.age)},
				LeaseDurationSeconds: new(int32(60)),
			},
		})
		results := i.check(t)
		controller := results[slices.IndexFunc(results, func(r result) bool { return r.Name == "Controller" })]
		require.Contains(t, controller.Summary, c.want, name)
	}
}
