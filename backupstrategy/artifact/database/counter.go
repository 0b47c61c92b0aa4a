package database

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

const (
	// counterLimit is the number of keys that are counted in memory, about 64 MiB. More are spilled to partitions on
	// disk.
	counterLimit    = 1 << 20
	partitionCount  = 64
	stateSize       = 32
	partitionBuffer = 32 << 10
)

// keyCounter finds the live keys: those whose last revision is not a deletion. Revisions arrive in order, so it keeps
// only the last state of each key, under a 128-bit hash. Above the limit, it appends states to partition files and
// counts one partition at a time.
type keyCounter struct {
	dir   string
	limit int
	seeds [2]maphash.Seed

	state      map[keyHash]keyState
	partitions []*partition
}

type keyHash [2]uint64

// keyState is the last state of a key in the snapshot, and whether the list of a Comparison contains the key.
type keyState struct {
	bytes  int64  // size of the key and its value
	prefix uint32 // number in the table of prefixes
	trait  uint16 // number in the table of traits
	flags  uint8
}

const (
	stateLive   = 1 << iota // in the snapshot
	stateListed             // in the list
	stateLeased             // live, and attached to a lease
)

// Offsets of the fields in a partition's record of stateSize bytes, which starts with the keyHash.
const (
	stateBytesOffset  = 16
	statePrefixOffset = 24
	stateFlagsOffset  = 28
	stateTraitOffset  = 29
)

// partition is a temporary file with the updates of a share of the keys, in order. All updates of a key go to the same
// partition.
type partition struct {
	file   *os.File
	writer *bufio.Writer
}

func newKeyCounter(dir string) *keyCounter {
	return &keyCounter{
		dir:   dir,
		limit: counterLimit,
		seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
		state: map[keyHash]keyState{},
	}
}

// put records a revision that wrote the key.
func (c *keyCounter) put(key []byte, s keyState) error {
	s.flags |= stateLive
	return c.update(key, s)
}

// update records a state of a key. The caller must record all revisions before any key of the compared list, because a
// revision replaces the state and would clear stateListed.
func (c *keyCounter) update(key []byte, s keyState) error {
	h := keyHash{maphash.Bytes(c.seeds[0], key), maphash.Bytes(c.seeds[1], key)}
	if c.partitions != nil {
		return c.spill(h, s)
	}

	mergeState(c.state, h, s)
	if len(c.state) <= c.limit {
		return nil
	}

	// The limit is passed, so all states move to disk.
	if err := c.openPartitions(); err != nil {
		return err
	}

	for h, s := range c.state {
		if err := c.spill(h, s); err != nil {
			return err
		}
	}

	c.state = nil
	return nil
}

// mergeState applies an update to the state of a key. An update that has only the flag stateListed adds that flag to
// the state. Any other update replaces the state.
func mergeState(state map[keyHash]keyState, h keyHash, s keyState) {
	if s.flags == stateListed && state[h].flags != 0 {
		s = state[h]
		s.flags |= stateListed
	}

	state[h] = s
}

// each calls the function count with the last state of every key.
func (c *keyCounter) each(count func(keyState)) error {
	for _, s := range c.state {
		count(s)
	}

	for _, p := range c.partitions {
		state, err := p.read()
		if err != nil {
			return err
		}
		for _, s := range state {
			count(s)
		}
	}
	return nil
}

func (c *keyCounter) openPartitions() error {
	for range partitionCount {
		f, err := scratch.TempFile(c.dir)
		if err != nil {
			return err
		}
		c.partitions = append(c.partitions, &partition{file: f, writer: bufio.NewWriterSize(f, partitionBuffer)})
	}
	return nil
}

func (c *keyCounter) close() {
	for _, p := range c.partitions {
		_ = p.file.Close()
	}
}

// spill appends an update to the key's partition.
func (c *keyCounter) spill(h keyHash, s keyState) error {
	var buf [stateSize]byte
	le := binary.LittleEndian
	le.PutUint64(buf[0:], h[0])
	le.PutUint64(buf[8:], h[1])
	le.PutUint64(buf[stateBytesOffset:], uint64(s.bytes)) //nolint:gosec // a length
	le.PutUint32(buf[statePrefixOffset:], s.prefix)
	buf[stateFlagsOffset] = s.flags
	le.PutUint16(buf[stateTraitOffset:], s.trait)
	_, err := c.partitions[h[0]%partitionCount].writer.Write(buf[:])
	return scratch.Failed(err)
}

// read returns the last state of each key in the partition.
func (p *partition) read() (map[keyHash]keyState, error) {
	if err := p.writer.Flush(); err != nil {
		return nil, scratch.Failed(err)
	}
	if _, err := p.file.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}

	state := map[keyHash]keyState{}
	in := bufio.NewReaderSize(p.file, partitionBuffer)
	le := binary.LittleEndian
	var buf [stateSize]byte
	for {
		_, err := io.ReadFull(in, buf[:])
		if errors.Is(err, io.EOF) {
			return state, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read a partition of keys: %w", err)
		}
		h := keyHash{le.Uint64(buf[0:]), le.Uint64(buf[8:])}
		mergeState(state, h, keyState{
			bytes:  int64(le.Uint64(buf[stateBytesOffset:])),
			prefix: le.Uint32(buf[statePrefixOffset:]),
			flags:  buf[stateFlagsOffset],
			trait:  le.Uint16(buf[stateTraitOffset:]),
		})
	}
}
