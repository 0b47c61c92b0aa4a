package opsrequest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func TestAMemberThatIsBeingDefragmentedIsDiagnosedOnlyOnceItIsLate(t *testing.T) {
	for takes, diagnosed := range map[time.Duration]bool{time.Minute: false, 6 * time.Minute: true} {
		f := largeCluster(t, 1)
		f.change("r", func(r *opsv1alpha1.EtcdOpsRequest) { r.Spec.Timeout = &metav1.Duration{Duration: 10 * time.Minute} })
		f.defragTakes = takes
		var messages string
		f.afterWrite = func(int) { messages += fmt.Sprintln(f.get("r").Status.Message, f.get("r").Status.Members) }

		f.requirePhases(opsv1alpha1.Successful)

		require.Equal(t, diagnosed, strings.Contains(messages, "deadline exceeded"), messages)
		require.Contains(t, messages, "it is being defragmented")
	}
}
