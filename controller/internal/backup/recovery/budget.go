package recovery

// Budget divides the space of a document among namespaces, so that no tenant can crowd out another. Half of the space
// is reserved in equal shares. The other half goes to the namespaces that ask first.
type Budget struct {
	reserved map[string]int
	common   int
}

// NewBudget divides a number of bytes. The namespaces may repeat.
func NewBudget(bytes int, namespaces []string) *Budget {
	b := &Budget{reserved: map[string]int{}, common: bytes / 2}
	for _, namespace := range namespaces {
		b.reserved[namespace] = 0
	}
	for namespace := range b.reserved {
		b.reserved[namespace] = bytes / 2 / len(b.reserved)
	}
	return b
}

// Take uses space for a namespace, and reports whether there was enough.
func (b *Budget) Take(namespace string, bytes int) bool {
	fromReserved := min(bytes, b.reserved[namespace])
	fromCommon := bytes - fromReserved
	if fromCommon > b.common {
		return false
	}
	b.reserved[namespace] -= fromReserved
	b.common -= fromCommon
	return true
}
