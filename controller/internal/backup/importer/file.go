package importer

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// File is a verified local snapshot of one control plane.
type File struct {
	database.ControlPlane

	content *os.File
	record  artifact.Record
}

// VerifyFile reads all of a file, and refuses anything but an intact snapshot of one control plane. The file must stay
// open while the result is used.
func VerifyFile(ctx context.Context, content *os.File) (*File, error) {
	if err := checkLength(content); err != nil {
		return nil, err
	}
	found, err := artifact.Describe(ctx, content, artifact.Record{}, os.TempDir())
	if err != nil {
		return nil, err
	}
	if found.ControlPlane == nil {
		return nil, errors.New("it is a snapshot of a whole etcd. " +
			"Write one of its control planes to a file with 'kubectl cozy-etcd export', and import that")
	}

	cp := *found.ControlPlane
	root := database.Root([]byte(cp.Prefix))
	validPrefix := root != "" && strings.HasSuffix(cp.Prefix, "/")
	validTexts := validObjectNames(cp.Namespace, cp.Name) && !hasUnsafeChars(cp.Prefix, cp.UID, cp.KubernetesVersion)
	if !validPrefix || !validTexts || cp.Time.IsZero() {
		return nil, errors.New("the name, UID, prefix, version or time of its control plane is invalid. Export it again")
	}
	if cp.Prefix != "/"+root+"/" {
		return nil, fmt.Errorf("the schema %q has a slash, which import does not support. To read or copy its objects, run "+
			"\"etcdutl snapshot restore\" on the file, and start a kube-apiserver with --etcd-prefix=%s",
			strings.Trim(cp.Prefix, "/"), text.ShellQuote(strings.TrimSuffix(cp.Prefix, "/")))
	}
	if outside := found.Keys.Keys - found.Roots[root]; outside > 0 {
		return nil, fmt.Errorf("it has %s outside its prefix %s. Export it again", text.Count(outside, "key"), cp.Prefix)
	}
	if found.Keys.Keys == 0 {
		return nil, errors.New("it has no keys. Export an earlier state")
	}
	return &File{
		ControlPlane: cp,
		content:      content,
		record:       artifact.Record{SizeBytes: found.SizeBytes, Checksum: found.Checksum},
	}, nil
}

// maxUnusedBytes is more than bbolt allocates ahead in an intact file.
const maxUnusedBytes = 32 << 20

// checkLength refuses a file that continues far after its database and its checksum, before all of it is read. It leaves
// any other problem to the verification, which names it better.
func checkLength(content *os.File) error {
	info, err := content.Stat()
	if err != nil {
		return err
	}
	used, err := database.UsedSize(content, info.Size())
	if extra := info.Size() - used - sha256.Size; err == nil && extra > maxUnusedBytes {
		return fmt.Errorf("it continues for %s after the end of its snapshot. Copy or export it again", text.Size(extra))
	}
	return nil
}

// QualifiedName returns the control plane's namespace/name.
func (f *File) QualifiedName() string { return f.Namespace + "/" + f.Name }
