package volumereader

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Log describes what the write-ahead log has beyond the database. It counts only entries that can change data.
type Log struct {
	ClusterID   uint64 `json:"clusterID"`
	Committed   uint64 `json:"committed"`
	Uncommitted uint64 `json:"uncommitted"` // as far as this member knows
}

// readLog decodes the log record by record, without a lock. wal.ReadAll would keep all entries in memory.
func readLog(dir string, applied uint64) (Log, error) {
	names, err := segmentsAfter(dir, applied)
	if err != nil {
		return Log{}, err
	}
	var segments []fileutil.FileReader
	for _, name := range names {
		f, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			return Log{}, err
		}
		defer func() { _ = f.Close() }()
		segments = append(segments, fileutil.NewFileReader(f))
	}
	s := logScan{decoder: wal.NewDecoder(segments...), applied: applied}
	for err == nil {
		err = s.next()
	}
	if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) { // a power cut may tear the last record
		return Log{}, err
	}
	commit := max(s.commit, applied) // etcd does not sync a new commit index, so the database may be ahead of it
	return Log{ClusterID: s.clusterID, Committed: s.changes(applied, commit), Uncommitted: s.changes(commit, max(commit, s.last))}, nil
}

// segmentsAfter returns the files of the log, in order, from the one that has the entry after this index.
func segmentsAfter(dir string, index uint64) ([]string, error) {
	names, err := fileutil.ReadDir(dir, fileutil.WithExt(".wal"))
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s has no log files", dir)
	}
	from := 0
	for i, name := range names {
		var sequence, first uint64
		if _, err := fmt.Sscanf(name, "%016x-%016x.wal", &sequence, &first); err != nil {
			return nil, fmt.Errorf("%q is not the name of a log file: %w", name, err)
		}
		if first <= index+1 {
			from = i
		}
	}
	return names[from:], nil
}

type logScan struct {
	decoder               wal.Decoder
	clusterID             uint64
	applied, commit, last uint64
	// inert are the sorted indexes of the unapplied entries that change no data.
	inert []uint64
}

func (s *logScan) next() error {
	record := &walpb.Record{}
	if err := s.decoder.Decode(record); err != nil {
		return err
	}
	var err error
	switch record.GetType() {
	case wal.CrcType: // each file continues the checksum of the previous one
		if crc := s.decoder.LastCRC(); crc != 0 {
			err = record.Validate(crc)
		}
		s.decoder.UpdateCRC(record.GetCrc())
	case wal.MetadataType:
		metadata := &etcdserverpb.Metadata{}
		err = proto.Unmarshal(record.Data, metadata)
		s.clusterID = metadata.GetClusterID()
	case wal.StateType:
		state := &raftpb.HardState{}
		err = proto.Unmarshal(record.Data, state)
		s.commit = state.GetCommit()
	case wal.EntryType:
		entry := &raftpb.Entry{}
		err = proto.Unmarshal(record.Data, entry)
		s.add(entry)
	}
	return err
}

// add handles an entry, which replaces any earlier one with the same or a higher index.
func (s *logScan) add(entry *raftpb.Entry) {
	s.last = entry.GetIndex()
	kept, _ := slices.BinarySearch(s.inert, s.last)
	s.inert = s.inert[:kept]
	if s.last > s.applied && !changesData(entry) {
		s.inert = append(s.inert, s.last)
	}
}

// changes counts the entries in (after, through] that can change data.
func (s *logScan) changes(after, through uint64) uint64 {
	from, _ := slices.BinarySearch(s.inert, after+1)
	to, _ := slices.BinarySearch(s.inert, through+1)
	return through - after - uint64(to-from)
}

// changesData is false for elections, changes of membership, logins and reads. The database does not record that most of these were
// applied, so they would look like lost writes.
func changesData(entry *raftpb.Entry) bool {
	if entry.GetType() != raftpb.EntryType_EntryNormal || len(entry.Data) == 0 {
		return false
	}
	r := &etcdserverpb.InternalRaftRequest{}
	if proto.Unmarshal(entry.Data, r) != nil {
		return true
	}
	listsAlarms := r.Alarm != nil && r.Alarm.Action == etcdserverpb.AlarmRequest_GET
	return !listsAlarms && r.Range == nil && r.Authenticate == nil && r.AuthStatus == nil
}
