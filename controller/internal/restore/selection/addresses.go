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
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// An undelete creates Services while API servers are running, so it has to allocate their addresses as an API server
// does. An address is a cluster IP or a node port.
//
// An API server allocates node ports in a bitmap. It allocates cluster IPs as IPAddress objects if it has ServiceCIDRs,
// which is the default since Kubernetes 1.33. Otherwise it uses one bitmap for each IP family.

// bitmapNames are the keys below allocatorsPath that hold the bitmaps of Services' addresses.
var bitmapNames = []string{"serviceips", "secondaryserviceips", "servicenodeports"}

// Reservation says how to write a Service while API servers are running.
type Reservation struct {
	// Writes are one transaction, which creates the Service and allocates its addresses. The list is empty if no
	// address is free.
	Writes []etcd.Write
	// Warnings name the Service's addresses that other Services have taken.
	Warnings []string
}

// allocator knows the current allocations of a control plane, and adds those of one Service.
type allocator struct {
	prefix  string
	service ref
	pools   []*addressPool
	// holders maps the IP of each IPAddress to the object that it is allocated to.
	holders map[string]ref
	// ipAddressWrites create the IPAddresses that were allocated to the Service.
	ipAddressWrites []etcd.Write
}

// Reserve returns the transaction that creates a Service of the snapshot. If an address of the Service is taken, the
// Service gets the last free address of the same range instead.
func (f *Filter) Reserve(key, service []byte, live Snapshot) (Reservation, error) {
	a, err := f.newAllocator(refOf(f.relativeKey(key)), live)
	if err != nil {
		return Reservation{}, err
	}

	name := printable(a.service.path())
	decoded := decode(services, service)
	// assigned maps each address in the snapshot to the address that the Service gets for it.
	assigned := map[string]string{}
	var warnings []string
	for _, wanted := range slices.Concat(decoded.clusterIPs, decoded.nodePorts) {
		if assigned[wanted] != "" {
			// A Service can name an address twice, for example in both clusterIP and clusterIPs.
			continue
		}

		address, err := a.allocate(wanted)
		if err != nil {
			return Reservation{}, err
		}
		if address == "" {
			warning := fmt.Sprintf("Service %s was not restored, because %s is taken and its range is full. "+
				"Delete another Service, and undelete this one", name, wanted)
			return Reservation{Warnings: []string{warning}}, nil
		}

		assigned[wanted] = address
		if address != wanted {
			warnings = append(warnings, fmt.Sprintf("Service %s has %s in place of %s", name, address, wanted))
		}
	}

	addressesChanged := len(warnings) > 0
	if addressesChanged {
		service = withAddresses(service, assigned)
	}

	writes := []etcd.Write{{Key: key, Value: service, CreateOnly: true}}
	writes = append(writes, a.ipAddressWrites...)
	writes = append(writes, a.bitmapWrites()...)
	return Reservation{Writes: writes, Warnings: warnings}, nil
}

// newAllocator reads the current allocations from the running etcd.
func (f *Filter) newAllocator(service ref, live Snapshot) (*allocator, error) {
	a := &allocator{prefix: f.prefix, service: service, holders: map[string]ref{}}

	// An address is allocated in the first pool that contains it. ServiceCIDRs are read first, so that they take
	// precedence over bitmaps.
	for _, path := range []string{serviceCIDRs + "/", ipAddresses + "/", allocatorsPath} {
		for entry, err := range f.keysBelow(live, path) {
			if err != nil {
				return nil, err
			}
			if err := a.readEntry(entry); err != nil {
				return nil, err
			}
		}
	}
	return a, nil
}

// readEntry records a live IPAddress, ServiceCIDR or bitmap.
func (a *allocator) readEntry(entry keyspace.Entry) error {
	value, err := entry.Value()
	if err != nil {
		return err
	}

	r := refOf(entry.Key[len(a.prefix):])
	switch {
	case r.Resource == ipAddresses && len(a.holders) < maxNames:
		address := decode(ipAddresses, value)
		a.holders[r.name] = ref{Place: address.parent, name: address.parentName}
	case r.Resource == serviceCIDRs:
		a.addServiceCIDRPools(value)
	case slices.Contains(bitmapNames, r.path()):
		a.addBitmapPool(entry, value)
	}
	return nil
}

// addServiceCIDRPools adds a pool for each range of a stored ServiceCIDR.
func (a *allocator) addServiceCIDRPools(value []byte) {
	spec := bodyOf(value).child(objectSpec)
	for _, cidr := range spec.children(serviceCIDRSpecCIDRs) {
		pool := newIPPool(string(cidr))
		if pool == nil || len(a.pools) >= maxItems {
			continue
		}
		// New IPAddresses get the API version in which the API server has stored the ServiceCIDR.
		pool.apiVersion = envelopeOf(value).child(envelopeTypeMeta).text(typeMetaAPIVersion)
		a.pools = append(a.pools, pool)
	}
}

// addBitmapPool adds the pool of a stored RangeAllocation, which has a range of either IPs or ports.
func (a *allocator) addBitmapPool(entry keyspace.Entry, value []byte) {
	allocation := bodyOf(value)
	addressRange := allocation.text(rangeAllocationRange)
	pool := cmp.Or(newIPPool(addressRange), newPortPool(addressRange))
	if pool == nil {
		return
	}

	pool.bitmap = new(big.Int).SetBytes(allocation.child(rangeAllocationData))
	pool.storedBitmap = etcd.Write{Key: entry.Key, Value: value, IfRevision: &entry.Revision}
	a.pools = append(a.pools, pool)
}

// allocate allocates the wanted address, or another one if that is taken. It returns "" if the range is full.
//
// An address needs no allocation if it is outside all ranges, or if its IPAddress already names the Service.
func (a *allocator) allocate(wanted string) (string, error) {
	pool := a.poolOf(wanted)
	if pool == nil || a.holders[wanted] == a.service {
		return wanted, nil
	}

	address := wanted
	if a.isTaken(pool, wanted) {
		address = a.lastFreeAddress(pool)
		if address == "" {
			return "", nil
		}
	}

	if pool.bitmap != nil {
		pool.bitmap.SetBit(pool.bitmap, pool.offsetOf(address), 1)
		pool.bitmapChanged = true
		return address, nil
	}

	value, err := a.encodeIPAddress(address, pool.apiVersion)
	if err != nil {
		return "", err
	}
	a.holders[address] = a.service
	a.ipAddressWrites = append(a.ipAddressWrites, etcd.Write{
		Key:   []byte(a.prefix + ipAddresses + "/" + address),
		Value: value,
		// Revision 0 makes the transaction fail if an API server has created this IPAddress in the meantime.
		IfRevision: new(int64),
	})
	return address, nil
}

// poolOf returns the first pool that contains an address, or nil.
func (a *allocator) poolOf(address string) *addressPool {
	for _, pool := range a.pools {
		if pool.contains(address) {
			return pool
		}
	}
	return nil
}

func (a *allocator) isTaken(pool *addressPool, address string) bool {
	if pool.bitmap != nil {
		return pool.bitmap.Bit(pool.offsetOf(address)) == 1
	}
	_, held := a.holders[address]
	return held
}

// lastFreeAddress returns the highest address of a pool that is not taken, or "" if the pool is full.
func (a *allocator) lastFreeAddress(pool *addressPool) string {
	for offset := pool.size - 1; offset >= 0; offset-- {
		if address := pool.addressAt(offset); !a.isTaken(pool, address) {
			return address
		}
	}
	return ""
}

// bitmapWrites returns the writes that store the changed bitmaps.
func (a *allocator) bitmapWrites() []etcd.Write {
	var writes []etcd.Write
	for _, pool := range a.pools {
		if !pool.bitmapChanged {
			continue
		}
		write := pool.storedBitmap
		allocation := bodyOf(write.Value).with(rangeAllocationData, pool.bitmap.Bytes())
		write.Value = withBody(write.Value, allocation)
		writes = append(writes, write)
	}
	return writes
}

// encodeIPAddress returns the stored value of a new IPAddress for the Service.
//
// The IPAddress of the snapshot is not reused, because of its age. An API server that saw an old IPAddress before it
// saw the Service would delete that IPAddress as leaked.
func (a *allocator) encodeIPAddress(ip, apiVersion string) ([]byte, error) {
	family := "IPv6"
	if netip.MustParseAddr(ip).Is4() {
		family = "IPv4"
	}

	address := &networkingv1.IPAddress{
		ObjectMeta: metav1.ObjectMeta{
			Name:              ip,
			UID:               uuid.NewUUID(),
			CreationTimestamp: metav1.NewTime(time.Now()),
			Labels: map[string]string{
				networkingv1.LabelIPAddressFamily: family,
				networkingv1.LabelManagedBy:       "ipallocator.k8s.io",
			},
		},
		Spec: networkingv1.IPAddressSpec{
			ParentRef: &networkingv1.ParentReference{
				Resource:  services,
				Namespace: a.service.Namespace,
				Name:      a.service.name,
			},
		},
	}
	body, err := address.Marshal()
	if err != nil {
		return nil, err
	}

	envelope := &runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: apiVersion, Kind: "IPAddress"}, Raw: body}
	encoded, err := envelope.Marshal()
	if err != nil {
		return nil, err
	}
	return append([]byte(protobufMagic), encoded...), nil
}

// withAddresses returns a copy of a stored Service with new cluster IPs and node ports. assigned maps each old address
// to its replacement.
func withAddresses(service []byte, assigned map[string]string) []byte {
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
