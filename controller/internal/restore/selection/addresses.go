package selection

import (
	"cmp"
	"fmt"
	"math/big"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// An API server allocates node ports in a bitmap. It allocates cluster IPs as IPAddress objects if it has ServiceCIDRs, which is the
// default since Kubernetes 1.33, and otherwise in one bitmap for each IP family.

// maxPool is the size of the largest bitmap of an API server.
const maxPool = 1 << 20

// Reservation is how a Service is written beside running API servers.
type Reservation struct {
	// Writes are one transaction, which creates the Service and allocates its addresses. It is empty if no address is free.
	Writes []etcd.Write
	// Warnings name the addresses that were taken.
	Warnings []string
}

// pool is a range of addresses, which are numbered from 0.
type pool struct {
	size    int
	address func(offset int) string
	offset  func(address string) int // negative or beyond the size if the pool lacks it
	// cidr is set for IPs. A ServiceCIDR may have more of them than are numbered.
	cidr netip.Prefix
	// A pool has either a bitmap with its stored form, or the API version of its IPAddresses.
	bitmap     *big.Int
	stored     etcd.Write
	changed    bool
	apiVersion string
}

// allocator has the current allocations of a control plane.
type allocator struct {
	prefix  string
	service ref
	pools   []*pool
	// holders has the parent of each IPAddress.
	holders map[string]ref
	writes  []etcd.Write
}

// Reserve returns the transaction for a Service of the snapshot. An address that is taken is replaced by the last free one of its range.
func (f *Filter) Reserve(key, service []byte, live Snapshot) (r Reservation, err error) {
	a := &allocator{prefix: f.prefix, service: refOf(key[len(f.prefix):]), holders: map[string]ref{}}
	for _, path := range []string{"servicecidrs/", ipAddresses + "/", allocatorsPath} { // ServiceCIDRs take precedence over bitmaps
		for e, err := range f.below(live, path) {
			if err == nil {
				err = a.read(e)
			}
			if err != nil {
				return r, err
			}
		}
	}
	name, o, given := printable(a.service.path()), decode(services, service), map[string]string{}
	for _, address := range slices.Concat(o.clusterIPs, o.nodePorts) {
		if given[address] != "" {
			continue
		}
		switch given[address], err = a.allocate(address); {
		case err != nil:
			return r, err
		case given[address] == "":
			return Reservation{Warnings: []string{fmt.Sprintf("Service %s was not restored, because %s is taken and its range is full. "+
				"Delete another Service, and undelete this one", name, address)}}, nil
		case given[address] != address:
			r.Warnings = append(r.Warnings, fmt.Sprintf("Service %s has %s in place of %s", name, given[address], address))
		}
	}
	if len(r.Warnings) > 0 {
		service = withAddresses(service, given)
	}
	r.Writes = append([]etcd.Write{{Key: key, Value: service, CreateOnly: true}}, a.writes...)
	for _, p := range a.pools {
		if p.changed {
			p.stored.Value = withBody(p.stored.Value, bodyOf(p.stored.Value).with(3, p.bitmap.Bytes()))
			r.Writes = append(r.Writes, p.stored)
		}
	}
	return r, nil
}

func (a *allocator) read(e keyspace.Entry) error {
	value, err := e.Value()
	if err != nil {
		return err
	}
	switch r, body := refOf(e.Key[len(a.prefix):]), bodyOf(value); {
	case r.Resource == ipAddresses && len(a.holders) < maxNames:
		o := decode(ipAddresses, value)
		a.holders[r.name] = ref{o.parent, o.parentName}
	case r.Resource == "servicecidrs":
		for _, cidr := range body.child(2).children(1) {
			if p := ipPool(string(cidr)); p != nil && len(a.pools) < maxItems {
				p.apiVersion = message(value[len(protobufMagic):]).child(1).text(1)
				a.pools = append(a.pools, p)
			}
		}
	case slices.Contains([]string{"serviceips", "secondaryserviceips", "servicenodeports"}, r.path()):
		if p := cmp.Or(ipPool(body.text(2)), portPool(body.text(2))); p != nil {
			p.bitmap, p.stored = new(big.Int).SetBytes(body.child(3)), etcd.Write{Key: e.Key, Value: value, IfRevision: &e.Revision}
			a.pools = append(a.pools, p)
		}
	}
	return nil
}

// allocate returns the address itself if it is free, or outside all ranges. It returns "" if its range is full.
func (a *allocator) allocate(address string) (string, error) {
	i := slices.IndexFunc(a.pools, func(p *pool) bool { return p.has(address) })
	if i < 0 || a.holders[address] == a.service {
		return address, nil
	}
	p := a.pools[i]
	for next := p.size - 1; a.taken(p, address); next-- {
		if next < 0 {
			return "", nil
		}
		address = p.address(next)
	}
	if p.bitmap != nil {
		p.bitmap, p.changed = p.bitmap.SetBit(p.bitmap, p.offset(address), 1), true
		return address, nil
	}
	value, err := a.ipAddress(address, p.apiVersion)
	a.holders[address] = a.service
	a.writes = append(a.writes, etcd.Write{Key: []byte(a.prefix + ipAddresses + "/" + address), Value: value, IfRevision: new(int64)})
	return address, err
}

func (p *pool) has(address string) bool {
	if p.bitmap != nil {
		return p.offset(address) >= 0 && p.offset(address) < p.size
	}
	ip, _ := netip.ParseAddr(address)
	return p.cidr.Contains(ip)
}

func (a *allocator) taken(p *pool, address string) bool {
	if p.bitmap != nil {
		return p.bitmap.Bit(p.offset(address)) == 1
	}
	_, held := a.holders[address]
	return held
}

// ipAddress returns a new IPAddress. An API server that saw an old one before its Service would delete it as leaked.
func (a *allocator) ipAddress(ip, apiVersion string) ([]byte, error) {
	family := "IPv6"
	if netip.MustParseAddr(ip).Is4() {
		family = "IPv4"
	}
	body, err := (&networkingv1.IPAddress{
		ObjectMeta: metav1.ObjectMeta{Name: ip, UID: uuid.NewUUID(), CreationTimestamp: metav1.NewTime(time.Now()), Labels: map[string]string{
			networkingv1.LabelIPAddressFamily: family, networkingv1.LabelManagedBy: "ipallocator.k8s.io",
		}},
		Spec: networkingv1.IPAddressSpec{
			ParentRef: &networkingv1.ParentReference{Resource: services, Namespace: a.service.Namespace, Name: a.service.name},
		},
	}).Marshal()
	if err != nil {
		return nil, err
	}
	envelope, err := (&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: apiVersion, Kind: "IPAddress"}, Raw: body}).Marshal()
	return append([]byte(protobufMagic), envelope...), err
}

// ipPool returns nil unless the text is a CIDR. The first address is not allocated, nor is the last one of IPv4.
func ipPool(cidr string) *pool {
	prefix, err := netip.ParsePrefix(cidr)
	if err != nil {
		return nil
	}
	first := prefix.Masked().Addr().Next()
	base, size := new(big.Int).SetBytes(first.AsSlice()), 1<<min(prefix.Addr().BitLen()-prefix.Bits(), 16)-1
	if first.Is4() {
		size = min(1<<(32-prefix.Bits()), maxPool) - 2
	}
	return &pool{size: size, cidr: prefix,
		address: func(offset int) string {
			ip, _ := netip.AddrFromSlice(new(big.Int).Add(base, big.NewInt(int64(offset))).FillBytes(first.AsSlice()))
			return ip.String()
		},
		offset: func(address string) int {
			ip, _ := netip.ParseAddr(address)
			if n := new(big.Int).SetBytes(ip.AsSlice()); prefix.Contains(ip) && n.Sub(n, base).IsInt64() {
				return int(n.Int64())
			}
			return -1
		},
	}
}

// portPool returns nil unless the text is a range such as 30000-32767.
func portPool(text string) *pool {
	ports, err := utilnet.ParsePortRange(text)
	if err != nil {
		return nil
	}
	return &pool{size: ports.Size,
		address: func(offset int) string { return strconv.Itoa(ports.Base + offset) },
		offset: func(address string) int {
			if port, err := strconv.Atoi(address); err == nil {
				return port - ports.Base
			}
			return -1
		},
	}
}

// withAddresses replaces the cluster IPs and node ports of a stored Service. The field numbers are those that readProtobuf uses.
func withAddresses(service []byte, given map[string]string) []byte {
	ip := func(old message) message { return message(cmp.Or(given[string(old)], string(old))) }
	port := func(encoded []byte) []byte {
		old, _ := protowire.ConsumeVarint(encoded)
		port, _ := strconv.ParseUint(given[strconv.FormatUint(old, 10)], 10, 16)
		return protowire.AppendVarint(nil, cmp.Or(port, old))
	}
	return withBody(service, bodyOf(service).editChildren(2, func(spec message) message {
		spec = spec.editChildren(3, ip).editChildren(18, ip).edit(12, protowire.VarintType, port)
		return spec.editChildren(1, func(p message) message { return p.edit(5, protowire.VarintType, port) })
	}))
}
