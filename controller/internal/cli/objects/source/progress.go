package source

import (
	"context"
	"io"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// progressReader wraps a store, and shows how much of a Backup's snapshot has been downloaded. It learns the size from
// Head, which a download calls before Get.
type progressReader struct {
	store.Reader
	env    *command.Env
	backup string
	// size is at least 1 after Head, so that it can be a divisor.
	size int64
}

func (p *progressReader) Head(ctx context.Context, key string) (store.Info, error) {
	p.env.Progressf("Downloading Backup %s", p.backup)
	info, err := p.Reader.Head(ctx, key)
	p.size = max(info.Size, 1)
	return info, err
}

func (p *progressReader) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	body, err := p.Reader.Get(ctx, key, r)
	if err != nil {
		return nil, err
	}
	return &progressBody{ReadCloser: body, progress: p, offset: r.Offset}, nil
}

// percentAt returns how much of the snapshot is before an offset.
func (p *progressReader) percentAt(offset int64) int64 { return 100 * offset / p.size }

// progressBody updates the progress line whenever the percentage changes.
type progressBody struct {
	io.ReadCloser
	progress *progressReader
	// offset is the position of the next byte in the snapshot.
	offset int64
}

func (b *progressBody) Read(buffer []byte) (int, error) {
	n, err := b.ReadCloser.Read(buffer)

	progress := b.progress
	before := progress.percentAt(b.offset)
	b.offset += int64(n)
	if percent := progress.percentAt(b.offset); percent != before {
		progress.env.Progressf("Downloading Backup %s: %d%% of %s", progress.backup, percent, text.Size(progress.size))
	}
	return n, err
}
