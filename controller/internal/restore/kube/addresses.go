package kube

import (
	"cmp"
	"net/netip"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/uuid"
)

// EncodeIPAddress returns the stored value of a new IPAddress for a Service.
//
// The IPAddress of the snapshot is not reused, because of its age. An API server that saw an old IPAddress before it
// saw the Service would delete that IPAddress as leaked.
func EncodeIPAddress(service Ref, ip, apiVersion string) ([]byte, error) {
	family := "IPv6"
	if netip.MustParseAddr(ip).Is4() {
		family = "IPv4"
	}

	address := &networkingv1.IPAddress{
		Name:              ip,
		UID:               uuid.NewUUID(),
		CreationTimestamp: metav1.NewTime(time.Now()),
		Labels: map[string]string{
			networkingv1.LabelIPAddressFamily: family,
			networkingv1.LabelManagedBy:       "ipallocator.k8s.io",
		},
		Spec: networkingv1.IPAddressSpec{
			ParentRef: &networkingv1.ParentReference{
				Resource:  Services,
				Namespace: service.Namespace,
				Name:      service.Name,
			},
		},
	}
	body, err := address.Marshal()
	if err != nil {
		return nil, err
	}

	envelope := &runtime.Unknown{APIVersion: apiVersion, Kind: "IPAddress", Raw: body}
	encoded, err := envelope.Marshal()
	if err != nil {
		return nil, err
	}
	return append([]byte(protobufMagic), encoded...), nil
}

// WithAddresses returns a copy of a stored Service with new cluster IPs and node ports. assigned maps each old address
// to its replacement.
func WithAddresses(service []byte, assigned map[string]string) []byte {
	replaceIP := func(old message) message {
		return message(cmp.Or(assigned[string(old)], string(old)))
	}
	replacePort := func(encoded []byte) []byte {
		oldPort, _ := protowire.ConsumeVarint(encoded)
		// newPort is 0 if no port is assigned for the old one.
		newPort, _ := strconv.ParseUint(assigned[strconv.FormatUint(oldPort, 10)], 10, 16)
		return protowire.AppendVarint(nil, cmp.Or(newPort, oldPort))
	}
	editServicePort := func(servicePort message) message {
		return servicePort.edit(servicePortNodePort, protowire.VarintType, replacePort)
	}
	editSpec := func(spec message) message {
		spec = spec.editChildren(serviceSpecClusterIP, replaceIP)
		spec = spec.editChildren(serviceSpecClusterIPs, replaceIP)
		spec = spec.edit(serviceSpecHealthCheckNodePort, protowire.VarintType, replacePort)
		return spec.editChildren(serviceSpecPorts, editServicePort)
	}

	return withBody(service, bodyOf(service).editChildren(objectSpec, editSpec))
}

// ReadServiceCIDR returns the ranges of a stored ServiceCIDR, and the API version in which it is stored.
func ReadServiceCIDR(value []byte) (cidrs []string, apiVersion string) {
	if !IsProtobuf(value) {
		return nil, ""
	}
	for _, cidr := range bodyOf(value).child(objectSpec).children(serviceCIDRSpecCIDRs) {
		cidrs = append(cidrs, string(cidr))
	}
	return cidrs, envelopeOf(value).child(envelopeTypeMeta).text(typeMetaAPIVersion)
}

// ReadRangeAllocation returns the range and the bitmap of a stored RangeAllocation.
func ReadRangeAllocation(value []byte) (addressRange string, bitmap []byte) {
	allocation := bodyOf(value)
	return allocation.text(rangeAllocationRange), allocation.child(rangeAllocationData)
}

// WithBitmap returns a copy of a stored RangeAllocation with another bitmap.
func WithBitmap(value, bitmap []byte) []byte {
	return withBody(value, bodyOf(value).with(rangeAllocationData, bitmap))
}
