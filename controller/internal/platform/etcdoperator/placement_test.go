package etcdoperator

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestEachFieldOfThePlacementReachesTheMembersPod(t *testing.T) {
	cluster := &etcdv1alpha2.EtcdCluster{}
	for _, value := range reflect.ValueOf(&cluster.Spec.Placement).Elem().Fields() {
		switch value.Kind() {
		case reflect.Pointer:
			value.Set(reflect.New(value.Type().Elem()))
		default:
			value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		}
	}

	for _, member := range []*etcdv1alpha2.EtcdMember{
		NewMember(cluster), WithPlacement(&etcdv1alpha2.EtcdMember{}, cluster),
	} {
		require.Equal(t, cluster.Spec.Placement, etcdv1alpha2.PlacementOf(&MemberPod(member, Images{}).Spec))
	}
}

func TestEachFieldThatAMemberSharesWithItsPodBelongsToThePlacement(t *testing.T) {
	// The resources are those of the container.
	others := []string{"Resources"}
	for _, spec := range []any{etcdv1alpha2.EtcdClusterSpec{}, etcdv1alpha2.ObservedSpec{}, etcdv1alpha2.EtcdMemberSpec{}} {
		for field := range reflect.TypeOf(spec).Fields() {
			_, ofPod := reflect.TypeFor[corev1.PodSpec]().FieldByName(field.Name)
			require.False(t, ofPod && !slices.Contains(others, field.Name), "move %T.%s into Placement", spec, field.Name)
		}
	}
}
