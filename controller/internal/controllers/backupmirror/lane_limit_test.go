package backupmirror

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
)

func TestACountAgainstAnEarlierDailyLimitPausesNothing(t *testing.T) {
	for counted, pauses := range map[int64]bool{1: false, 2: true} {
		m := &mirrorv1alpha1.BackupMirror{ObjectMeta: metav1.ObjectMeta{Generation: 2}}
		l, at := new(lanes).of(m), time.Unix(1, 0)
		m.Generation = counted
		l.limit(m, "a", at)
		require.Equal(t, pauses, l.skips(waiter{key: client.ObjectKey{Namespace: "a"}, limited: true}, at))
	}
}
