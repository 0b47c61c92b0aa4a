package database

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"slices"
)

// Identity is the name of the provider that stores values unencrypted.
const Identity = "identity"

// EncryptionKey is a key of an API server's EncryptionConfiguration that live values were written with.
type EncryptionKey struct {
	// Name is provider, version and key name, such as aescbc:v1:key1. For unencrypted Secrets it is Identity.
	Name string `json:"name"`
	// Secrets is true if the values are Secrets, and false if they are other resources.
	Secrets bool `json:"secrets,omitempty"`
}

// EncryptionKeyOf returns the name of the key that a value is encrypted with, such as aescbc:v1:key1, or "" if it is
// not encrypted.
func EncryptionKeyOf(value []byte) string {
	const marker = "k8s:enc:"
	rest, ok := bytes.CutPrefix(value[:min(len(value), maxNameBytes)], []byte(marker))
	if !ok {
		return ""
	}

	// The rest is provider:version:name:ciphertext.
	parts := bytes.SplitN(rest, []byte(":"), 4)
	if len(parts) < 4 {
		return ""
	}
	firstColon := len(rest) - len(parts[3]) - 1

	// Both the name and the ciphertext may have colons. Only aescbc shows where the name ends, because its ciphertext
	// consists of whole blocks.
	if string(parts[0]) == "aescbc" {
		for end := firstColon; end < len(rest); end++ {
			ciphertext := value[len(marker)+end+1:]
			if rest[end] == ':' && len(ciphertext)%aes.BlockSize == 0 {
				return string(rest[:end])
			}
		}
	}
	return string(rest[:firstColon])
}

// splitKey divides /root/resource/rest. All parts are empty for a key of another shape.
func splitKey(key []byte) (root, resource, rest []byte) {
	key, rooted := bytes.CutPrefix(key, []byte("/"))
	root, key, _ = bytes.Cut(key, []byte("/"))
	resource, rest, ok := bytes.Cut(key, []byte("/"))
	validRoot := rooted && len(root) > 0 && len(root) <= maxNameBytes
	if !validRoot || !ok {
		return nil, nil, nil
	}
	return root, resource, rest
}

// maxTraits bounds the table of traits. A control plane has about three.
const maxTraits = 16 << 10

// trait is what a key and its value reveal about the API server that wrote them.
type trait struct {
	root       string
	kubernetes bool
	key        EncryptionKey
}

// traits assigns a number to each trait, so that keyCounter needs only two bytes for the trait of a key. Number 0 means
// none.
type traits struct {
	numbers map[trait]uint16
	live    []bool // by number: whether a live key has the trait
}

func newTraits() *traits { return &traits{numbers: map[trait]uint16{}, live: []bool{false}} }

// number returns the number of the trait of a key and its value. It is 0 if they reveal nothing, or the table is full.
func (t *traits) number(key, value []byte) uint16 {
	root, resource, _ := splitKey(key)
	found := trait{key: EncryptionKey{Name: EncryptionKeyOf(value)}}
	switch string(resource) {
	case "namespaces", "ranges", "serviceaccounts", "configmaps", "pods", "minions", "masterleases":
		found.kubernetes = true
	case "secrets":
		found.key = EncryptionKey{Name: cmp.Or(found.key.Name, Identity), Secrets: true}
	}
	if root == nil || found == (trait{}) {
		return 0
	}

	found.root = string(root)
	n, known := t.numbers[found]
	if !known && len(t.live) < maxTraits {
		n = uint16(len(t.live))
		t.numbers[found] = n
		t.live = append(t.live, false)
	}
	return n
}

// summary returns Facts.Kubernetes and Facts.Encryption.
func (t *traits) summary() (kubernetes []string, encryption map[string][]EncryptionKey) {
	byNumber := make([]trait, len(t.live))
	for found, n := range t.numbers {
		if t.live[n] {
			byNumber[n] = found
		}
	}

	encryption = map[string][]EncryptionKey{}
	for _, found := range byNumber {
		if found.kubernetes {
			kubernetes = append(kubernetes, found.root)
		}
		if found.key.Name != "" && !slices.Contains(encryption[found.root], found.key) {
			encryption[found.root] = append(encryption[found.root], found.key)
		}
	}

	slices.Sort(kubernetes)
	return slices.Compact(kubernetes), encryption
}

// maxNodes bounds the table of Nodes. Kubernetes supports 5,000 in one cluster.
const maxNodes = 20_000

// nodes has the flags stateLive and stateListed of each Kubernetes Node, by root/name.
type nodes map[string]uint8

// recordRevision records that a revision of the snapshot wrote or deleted a key. Keys of other objects than Nodes are
// ignored.
func (n nodes) recordRevision(key []byte, deleted bool) {
	name := nodeOf(key)
	if deleted {
		delete(n, name)
		return
	}

	n.set(name, stateLive)
}

// recordListed records a key of the compared list.
func (n nodes) recordListed(key []byte) { n.set(nodeOf(key), stateListed) }

func (n nodes) set(name string, flag uint8) {
	if name == "" {
		return
	}

	known := n[name] != 0
	if known || len(n) < maxNodes {
		n[name] |= flag
	}
}

// withFlags returns the Nodes that have exactly these flags.
func (n nodes) withFlags(flags uint8) []string {
	var names []string
	for name, has := range n {
		if has == flags {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}

// nodeOf returns root/name for the key of a Node, and "" for any other key. Kubernetes stores Nodes as "minions".
func nodeOf(key []byte) string {
	root, resource, name := splitKey(key)
	if string(resource) != "minions" || len(name) > maxNameBytes {
		return ""
	}
	return string(root) + "/" + string(name)
}
