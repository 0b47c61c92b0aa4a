package artifact

// A default ext4 reserves 5% of a volume for root. Its inodes and its journal take up to 2.5%, plus a fixed amount.
// etcd.usableBytes in charts/etcd has the same formula.
const (
	// The shares are counted in 64ths, so that a size in whole GiB leaves whole MiB.
	volumeParts     = 64
	usableParts     = 59
	fileSystemBytes = 64 << 20
	// minUsableParts applies below 512 MiB, where the fixed amount would be too much.
	minUsableParts = 51
)

// UsableBytes returns how much of a volume etcd can use for its database and its write-ahead log. Kubernetes does not
// report that, so it assumes a default ext4.
func UsableBytes(volume int64) int64 {
	part := volume / volumeParts
	return max(part*usableParts-fileSystemBytes, part*minUsableParts)
}

// VolumeFor returns the size of the smallest volume of which etcd can use that many bytes.
func VolumeFor(usable int64) int64 {
	part := min(divideUp(usable+fileSystemBytes, usableParts), divideUp(usable, minUsableParts))
	return part * volumeParts
}

func divideUp(dividend, divisor int64) int64 {
	return (dividend + divisor - 1) / divisor
}
