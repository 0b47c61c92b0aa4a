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

// Log describes the entries of the write-ahead log that the database does not have yet. It counts only entries that can
// change data.
type Log struct {
	ClusterID uint64 `json:"clusterID"`
	Committed uint64 `json:"committed"`
	// Uncommitted counts the entries that this member does not know to be committed.
	Uncommitted uint64 `json:"uncommitted"`
}

// readLog counts the entries after the index that the database has applied. It decodes the log record by record, and
// takes no lock. wal.ReadAll would keep all entries in memory.
func readLog(dir string, applied uint64) (Log, error) {
	names, err := segmentsAfter(dir, applied)
	if err != nil {
		return Log{}, err
	}
	var segments []fileutil.FileReader
	for _, name := range names {
		file, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			return Log{}, err
		}
		defer func() { _ = file.Close() }()
		segments = append(segments, fileutil.NewFileReader(file))
	}

	scan := logScan{decoder: wal.NewDecoder(segments...), appliedIndex: applied}
	if err := scan.readAll(); err != nil {
		return Log{}, err
	}

	// etcd does not sync a new commit index to disk, so the database may be ahead of the index in the log.
	committed := max(scan.commitIndex, applied)
	last := max(scan.lastIndex, committed)
	return Log{
		ClusterID:   scan.clusterID,
		Committed:   scan.countChanges(applied, committed),
		Uncommitted: scan.countChanges(committed, last),
	}, nil
}

// segmentsAfter returns the names of the log's files in order, starting with the file that has the entry after index.
func segmentsAfter(dir string, index uint64) ([]string, error) {
	names, err := fileutil.ReadDir(dir, fileutil.WithExt(".wal"))
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s has no log files", dir)
	}

	start := 0
	for i, name := range names {
		var sequence, firstIndex uint64
		if _, err := fmt.Sscanf(name, "%016x-%016x.wal", &sequence, &firstIndex); err != nil {
			return nil, fmt.Errorf("%q is not the name of a log file: %w", name, err)
		}
		if firstIndex <= index+1 {
			start = i
		}
	}
	return names[start:], nil
}

// logScan is the state of one pass over the write-ahead log.
type logScan struct {
	decoder   wal.Decoder
	clusterID uint64
	// appliedIndex comes from the database. commitIndex and lastIndex come from the records that were read so far.
	appliedIndex, commitIndex, lastIndex uint64
	// inertIndexes are the sorted indexes of the unapplied entries that change no data.
	inertIndexes []uint64
}

// readAll reads the records up to the end of the log.
func (s *logScan) readAll() error {
	for {
		err := s.readRecord()
		// A power cut may leave the last record incomplete.
		atEnd := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if atEnd {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// readRecord reads the next record, and updates the state from it.
func (s *logScan) readRecord() error {
	record := &walpb.Record{}
	if err := s.decoder.Decode(record); err != nil {
		return err
	}

	var err error
	switch record.GetType() {
	case wal.CrcType:
		// Each file starts with the checksum at which the previous file ended.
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
		s.commitIndex = state.GetCommit()
	case wal.EntryType:
		entry := &raftpb.Entry{}
		err = proto.Unmarshal(record.Data, entry)
		s.addEntry(entry)
	}
	return err
}

// addEntry makes an entry the last entry of the log. It replaces all earlier entries with the same or a higher index,
// as happens when a new leader overwrites uncommitted entries.
func (s *logScan) addEntry(entry *raftpb.Entry) {
	index := entry.GetIndex()
	s.lastIndex = index

	kept, _ := slices.BinarySearch(s.inertIndexes, index)
	s.inertIndexes = s.inertIndexes[:kept]
	if index > s.appliedIndex && !changesData(entry) {
		s.inertIndexes = append(s.inertIndexes, index)
	}
}

// countChanges counts the entries with after < index ≤ through that can change data.
func (s *logScan) countChanges(after, through uint64) uint64 {
	from, _ := slices.BinarySearch(s.inertIndexes, after+1)
	to, _ := slices.BinarySearch(s.inertIndexes, through+1)
	entries := through - after
	inertEntries := uint64(to - from)
	return entries - inertEntries
}

// changesData reports whether an entry can change data. Elections, changes of membership, logins and reads cannot. For
// most of these, the database does not record that they were applied, so they would otherwise look like lost writes.
func changesData(entry *raftpb.Entry) bool {
	changesMembership := entry.GetType() != raftpb.EntryType_EntryNormal
	marksElection := len(entry.Data) == 0
	if changesMembership || marksElection {
		return false
	}

	request := &etcdserverpb.InternalRaftRequest{}
	if err := proto.Unmarshal(entry.Data, request); err != nil {
		// An entry that cannot be decoded may be a write.
		return true
	}
	listsAlarms := request.Alarm != nil && request.Alarm.Action == etcdserverpb.AlarmRequest_GET
	isRead := request.Range != nil || request.AuthStatus != nil || listsAlarms
	isLogin := request.Authenticate != nil
	readsUsers := request.AuthUserGet != nil || request.AuthUserList != nil
	readsRoles := request.AuthRoleGet != nil || request.AuthRoleList != nil
	return !isRead && !isLogin && !readsUsers && !readsRoles
}
