// Package report prints the plan, the progress and the result of a recovery. It gets plain data, and has no client.
package report

import (
	"time"

	"k8s.io/cli-runtime/pkg/genericclioptions"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
)

const repeatAdvice = "Run a printed command, or fix the causes and run the same command again. It skips what is done.\n"

// Report describes a run, before or after its steps.
type Report struct {
	Printer
	// Flags are kubectl's connection flags, and Namespace is the value of -n. Advised commands repeat both.
	Flags     *genericclioptions.ConfigFlags
	Namespace string
	Now       time.Time

	// SourceTrusted means that tenants cannot write the source.
	SourceTrusted bool
	// PrivateKeySecret is where the controller gets the key of a mirror.
	PrivateKeySecret client.ObjectKey

	Etcds     []*execution.Etcd
	Omissions []planning.Omission
	Advice    []planning.Advice
	// Unsearched are the places that may have newer snapshots, each with the cause.
	Unsearched []string

	// These fields are for --full. MirrorErr is why the mirror was not made writable.
	MirrorReadOnly  bool
	TakesOverMirror bool
	MirrorErr       error
}
