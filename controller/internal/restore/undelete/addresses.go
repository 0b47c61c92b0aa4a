package undelete

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// An undelete creates Services while API servers are running, so it has to allocate their addresses as an API server
// does. An address is a cluster IP or a node port.
//
// An API server allocates node ports in a bitmap. It allocates cluster IPs as IPAddress objects if it has ServiceCIDRs,
// which is the default since Kubernetes 1.33. Otherwise it uses one bitmap for each IP family.

// maxHolders limits the IPAddresses that an allocator keeps in memory.
const maxHolders = 50_000

// bitmapNames are the keys below kube.AllocatorsPath that hold the bitmaps of Services' addresses.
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
	service kube.Ref
	pools   []*addressPool
	// holders maps the IP of each IPAddress to the object that it is allocated to.
	holders map[string]kube.Ref
	// ipAddressWrites create the IPAddresses that were allocated to the Service.
	ipAddressWrites []etcd.Write
}

// Reserve returns the transaction that creates a Service of the snapshot. If an address of the Service is taken, the
// Service gets the last free address of the same range instead.
func Reserve(prefix string, key, service []byte, live kube.Snapshot) (Reservation, error) {
	a, err := newAllocator(prefix, kube.RefOf(key[len(prefix):]), live)
	if err != nil {
		return Reservation{}, err
	}

	name := kube.Printable(a.service.Path())
	decoded := kube.Decode(kube.Services, service)
	// assigned maps each address in the snapshot to the address that the Service gets for it.
	assigned := map[string]string{}
	var warnings []string
	for _, wanted := range slices.Concat(decoded.ClusterIPs, decoded.NodePorts) {
		if assigned[wanted] != "" {
			// A Service can name an address twice, for example in both clusterIP and ClusterIPs.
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
		service = kube.WithAddresses(service, assigned)
	}

	writes := []etcd.Write{{Key: key, Value: service, CreateOnly: true}}
	writes = append(writes, a.ipAddressWrites...)
	writes = append(writes, a.bitmapWrites()...)
	return Reservation{Writes: writes, Warnings: warnings}, nil
}

// newAllocator reads the current allocations from the running etcd.
func newAllocator(prefix string, service kube.Ref, live kube.Snapshot) (*allocator, error) {
	a := &allocator{prefix: prefix, service: service, holders: map[string]kube.Ref{}}

	// An address is allocated in the first pool that contains it. ServiceCIDRs are read first, so that they take
	// precedence over bitmaps.
	for _, path := range []string{kube.ServiceCIDRs + "/", kube.IPAddresses + "/", kube.AllocatorsPath} {
		for entry, err := range kube.KeysBelow(live, prefix+path) {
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

	r := kube.RefOf(entry.Key[len(a.prefix):])
	switch {
	case r.Resource == kube.IPAddresses && len(a.holders) < maxHolders:
		address := kube.Decode(kube.IPAddresses, value)
		a.holders[r.Name] = kube.Ref{Place: address.Parent, Name: address.ParentName}
	case r.Resource == kube.ServiceCIDRs:
		a.addServiceCIDRPools(value)
	case slices.Contains(bitmapNames, r.Path()):
		a.addBitmapPool(entry, value)
	}
	return nil
}

// addServiceCIDRPools adds a pool for each range of a stored ServiceCIDR.
func (a *allocator) addServiceCIDRPools(value []byte) {
	cidrs, apiVersion := kube.ReadServiceCIDR(value)
	for _, cidr := range cidrs {
		pool := newIPPool(cidr)
		if pool == nil || len(a.pools) >= kube.MaxItems {
			continue
		}
		// New IPAddresses get the API version in which the API server has stored the ServiceCIDR.
		pool.apiVersion = apiVersion
		a.pools = append(a.pools, pool)
	}
}

// addBitmapPool adds the pool of a stored RangeAllocation, which has a range of either IPs or ports.
func (a *allocator) addBitmapPool(entry keyspace.Entry, value []byte) {
	addressRange, bitmap := kube.ReadRangeAllocation(value)
	pool := cmp.Or(newIPPool(addressRange), newPortPool(addressRange))
	if pool == nil {
		return
	}

	pool.bitmap = new(big.Int).SetBytes(bitmap)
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

	value, err := kube.EncodeIPAddress(a.service, address, pool.apiVersion)
	if err != nil {
		return "", err
	}
	a.holders[address] = a.service
	a.ipAddressWrites = append(a.ipAddressWrites, etcd.Write{
		Key:   []byte(a.prefix + kube.IPAddresses + "/" + address),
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
		write.Value = kube.WithBitmap(write.Value, pool.bitmap.Bytes())
		writes = append(writes, write)
	}
	return writes
}
