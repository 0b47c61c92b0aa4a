package undelete

import (
	"math/big"
	"net/netip"
	"strconv"

	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const (
	// maxIPv4Addresses is the size of the largest bitmap of an API server.
	maxIPv4Addresses = 1 << 20
	// maxIPv6HostBits limits the part of an IPv6 range whose addresses are numbered.
	maxIPv6HostBits = 16
)

// addressPool is a range of cluster IPs or node ports. Its addresses are numbered by their offset, from 0 to size-1.
//
// A pool records its allocations either in a bitmap or, if bitmap is nil, as IPAddress objects.
type addressPool struct {
	size      int
	addressAt func(offset int) string
	// offsetOf returns a negative number, or at least the size, for an address that is not numbered in the pool.
	offsetOf func(address string) int
	// cidr is set for a pool of IPs. A large ServiceCIDR contains more IPs than the pool numbers.
	cidr netip.Prefix

	// bitmap has a bit for each offset, which is set if the address is allocated.
	bitmap        *big.Int
	bitmapChanged bool
	// storedBitmap is the etcd key and value from which the bitmap was read. It is kept as a conditional write, which
	// fails if an API server has changed the key since.
	storedBitmap etcd.Write

	// APIVersion is the version in which the pool's IPAddress objects are stored.
	apiVersion string
}

// contains reports whether an address is allocated from this pool.
func (p *addressPool) contains(address string) bool {
	if p.bitmap != nil {
		offset := p.offsetOf(address)
		return offset >= 0 && offset < p.size
	}
	// A port does not parse, and no CIDR contains the resulting zero address.
	ip, _ := netip.ParseAddr(address)
	return p.cidr.Contains(ip)
}

// newIPPool returns the pool of a CIDR, or nil if the text is not a CIDR. The pool leaves out the first address of the
// range, and for IPv4 also the last one, because an API server never allocates these.
func newIPPool(text string) *addressPool {
	cidr, err := netip.ParsePrefix(text)
	if err != nil {
		return nil
	}

	firstIP := cidr.Masked().Addr().Next()
	firstNumber := new(big.Int).SetBytes(firstIP.AsSlice())
	hostBits := cidr.Addr().BitLen() - cidr.Bits()

	var size int
	if firstIP.Is4() {
		// The first and the last address are left out.
		size = min(1<<hostBits, maxIPv4Addresses) - 2
	} else {
		// Only the first address is left out.
		size = (1 << min(hostBits, maxIPv6HostBits)) - 1
	}

	addressAt := func(offset int) string {
		number := new(big.Int).Add(firstNumber, big.NewInt(int64(offset)))
		// AsSlice returns a new buffer that has the length of an IP of this family.
		ip, _ := netip.AddrFromSlice(number.FillBytes(firstIP.AsSlice()))
		return ip.String()
	}
	offsetOf := func(address string) int {
		ip, _ := netip.ParseAddr(address)
		if !cidr.Contains(ip) {
			return -1
		}
		number := new(big.Int).SetBytes(ip.AsSlice())
		offset := number.Sub(number, firstNumber)
		if !offset.IsInt64() {
			return -1
		}
		return int(offset.Int64())
	}
	return &addressPool{size: size, cidr: cidr, addressAt: addressAt, offsetOf: offsetOf}
}

// newPortPool returns the pool of a range such as 30000-32767, or nil if the text is not a range of ports.
func newPortPool(text string) *addressPool {
	ports, err := utilnet.ParsePortRange(text)
	if err != nil {
		return nil
	}

	addressAt := func(offset int) string {
		return strconv.Itoa(ports.Base + offset)
	}
	offsetOf := func(address string) int {
		port, err := strconv.Atoi(address)
		if err != nil {
			return -1
		}
		return port - ports.Base
	}
	return &addressPool{size: ports.Size, addressAt: addressAt, offsetOf: offsetOf}
}
