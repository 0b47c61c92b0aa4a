package undelete

import (
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func bitmap(name, addresses string, bits int64) Stored {
	return At("ranges", name, Stored{Object: &corev1.RangeAllocation{Range: addresses, Data: big.NewInt(bits).Bytes()}})
}

// reserve returns the objects that are written with a Service, by key.
func reserve(t *testing.T, s Stored, live ...Stored) (map[string]runtime.Object, []string) {
	t.Helper()
	key := Prefix + s.Key
	r, err := Reserve(Prefix, []byte(key), Encode(t, false, Objects{s})[key], Encode(t, false, live))
	require.NoError(t, err)
	written := map[string]runtime.Object{}
	for _, w := range r.Writes {
		require.True(t, w.CreateOnly || w.IfRevision != nil, "%s is written unconditionally", w.Key)
		written[string(w.Key[len(Prefix):])], err = runtime.Decode(scheme.Codecs.UniversalDeserializer(), w.Value)
		require.NoError(t, err)
	}
	return written, r.Warnings
}

func TestAServiceIsAllocatedInBitmaps(t *testing.T) {
	web := Service("shop/web", "10.0.0.2", 30001, 30002)
	for _, c := range []struct {
		ips, ports, wantIPs, wantPorts int64
		want                           Stored
	}{
		{0b000001, 0b00000, 0b000011, 0b00110, web},
		{0b100011, 0b00110, 0b110011, 0b11110, Service("shop/web", "10.0.0.5", 30004, 30003)},
	} {
		written, _ := reserve(t, web, bitmap("serviceips", "10.0.0.0/29", c.ips), bitmap("servicenodeports", "30000-30004", c.ports))
		require.Equal(t, map[string]runtime.Object{
			web.Key:                   c.want.Object,
			"ranges/serviceips":       bitmap("serviceips", "10.0.0.0/29", c.wantIPs).Object,
			"ranges/servicenodeports": bitmap("servicenodeports", "30000-30004", c.wantPorts).Object,
		}, written)
	}
	written, warnings := reserve(t, web, bitmap("serviceips", "10.0.0.0/29", 0b111111))
	require.Empty(t, written)
	require.Contains(t, warnings[0], "its range is full")
}

func TestIPAddressesTakePrecedenceOverAnOldBitmap(t *testing.T) {
	cidrs := &networkingv1.ServiceCIDR{Spec: networkingv1.ServiceCIDRSpec{CIDRs: []string{"10.0.0.0/29", "fd00::/64"}}}
	for ip, want := range map[string]string{"10.0.0.2": "10.0.0.2", "10.0.0.3": "10.0.0.6", "fd00::f000:0:0:1": "fd00::ffff"} {
		written, _ := reserve(t, Service("shop/web", ip, 0, 0), At("servicecidrs", "kubernetes", Stored{Object: cidrs}),
			bitmap("serviceips", "10.0.0.0/29", 0b111111), IPAddress("10.0.0.3", "", "blog"), IPAddress("fd00::f000:0:0:1", "", "blog"))
		require.Len(t, written, 2)
		require.Equal(t, Service("shop/web", want, 0, 0).Object, written["services/specs/shop/web"])
		require.Equal(t, "shop", written["ipaddresses/"+want].(*networkingv1.IPAddress).Spec.ParentRef.Namespace)
	}
}
