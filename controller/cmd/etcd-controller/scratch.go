package main

import (
	"fmt"
	"os"
	"path/filepath"

	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

// byteSize is a flag that takes a Kubernetes quantity, such as 8Gi.
type byteSize int64

// String implements flag.Value.
func (b *byteSize) String() string {
	return resource.NewQuantity(int64(*b), resource.BinarySI).String()
}

// Set implements flag.Value.
func (b *byteSize) Set(s string) error {
	q, err := resource.ParseQuantity(s)
	if err != nil || q.Sign() < 0 {
		return fmt.Errorf("%q is not a size: use a quantity such as 8Gi", s)
	}
	*b = byteSize(q.Value())
	return nil
}

// newVerifier opens the scratch directory and deletes the files that a previous process left there.
func newVerifier(reader client.Reader, o options) (*verifier.Verifier, error) {
	scratch, err := artifact.NewScratch(o.scratchDir, int64(o.scratchLimit), 1)
	if err != nil {
		return nil, fmt.Errorf("--scratch-dir: %w", err)
	}
	dir := o.etcdutlDir
	if dir == "" {
		dir = etcdutlDir()
	}
	return &verifier.Verifier{
		Reader: reader, Scratch: scratch, Tools: artifact.Tools{Dir: dir}, Roots: o.storeCA.Roots(),
		Mirrors: offsite.Opener{Reader: reader, Namespace: o.namespace}, Namespace: o.namespace,
	}, nil
}

// etcdutlDir returns the first default directory that contains an etcdutl. A missing binary is reported when a restore needs it.
func etcdutlDir() string {
	program, err := os.Executable()
	if err != nil {
		return "bin"
	}
	own := filepath.Dir(program)
	for _, dir := range []string{own, filepath.Join(own, "bin"), "bin"} {
		if found, _ := filepath.Glob(filepath.Join(dir, "etcdutl-*")); len(found) > 0 {
			return dir
		}
	}
	return own
}
