// Package mortallog extends faults.Mortal to the writes of a change log.
package mortallog

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
)

// Process is a client that dies after a number of writes, including those to its directories.
type Process struct{ client.WithWatch }

// storeWrite passes a write to the store through the client, which counts it.
type storeWrite struct {
	corev1.ConfigMap
	do func() error
}

// New allows a number of writes. The last one is applied, but returns faults.ErrDead.
func New(c client.WithWatch, writes int) Process {
	create := func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
		if w, ok := o.(*storeWrite); ok {
			return w.do()
		}
		return c.Create(ctx, o, options...)
	}
	return Process{faults.Mortal(interceptor.NewClient(c, interceptor.Funcs{Create: create}), writes)}
}

// Directory returns a directory whose writes count.
func (p Process) Directory(d changelog.Directory) changelog.Directory { return directory{d, p} }

type directory struct {
	changelog.Directory
	process Process
}

// Put implements changelog.Directory.
func (d directory) Put(ctx context.Context, name string, content []byte) error {
	return d.process.Create(ctx, &storeWrite{do: func() error { return d.Directory.Put(ctx, name, content) }})
}

// Delete implements changelog.Directory.
func (d directory) Delete(ctx context.Context, name string) error {
	return d.process.Create(ctx, &storeWrite{do: func() error { return d.Directory.Delete(ctx, name) }})
}
