package follow

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// Result is the final message of an operation, in parts.
type Result struct {
	Parts    []checkpoint.Note
	Warnings []checkpoint.Note
	// Undo is nil if the operation is no restore, or if its message already says how to undo it.
	Undo *report.Undo
	// revision is that of the recovery target, or 0.
	revision int64
}

// ReadResult returns the result of an operation that has ended. Only the report of a successful restore has the parts.
// Without them, the plain message is the only part.
func ReadResult(ctx context.Context, c client.Reader, operation client.Object) Result {
	state := kinds.StateOf(operation)
	plain := Result{Parts: []checkpoint.Note{{Code: checkpoint.CodeOutcome, Text: state.Message}}}
	job, isRestore := operation.(*backupsv1alpha1.RestoreJob)
	if !isRestore || !state.Succeeded {
		return plain
	}
	stored, _, err := report.Read(ctx, c, job)
	if err != nil || len(stored.Result) == 0 {
		return plain
	}

	result := Result{Parts: stored.Result, Warnings: stored.Notes, Undo: stored.Undo}
	if stored.Recovery != nil {
		result.revision = stored.Recovery.Revision
	}
	return result
}

// Without leaves out the parts and the warnings that have one of the codes.
func (r Result) Without(codes ...string) Result {
	hasCode := func(note checkpoint.Note) bool { return slices.Contains(codes, note.Code) }
	r.Parts = slices.DeleteFunc(slices.Clone(r.Parts), hasCode)
	r.Warnings = slices.DeleteFunc(slices.Clone(r.Warnings), hasCode)
	return r
}

// CutSafety takes out the sentences about the safety snapshot of a live restore.
func (r Result) CutSafety() (rest Result, safety []string) {
	namesSnapshot := func(part checkpoint.Note) bool { return part.Code == checkpoint.CodeSafetySnapshot }
	if !slices.ContainsFunc(r.Parts, namesSnapshot) {
		return r, nil
	}
	codes := []string{checkpoint.CodeSafetySnapshot, checkpoint.CodeSafetyExpiry}
	for _, part := range r.Parts {
		if slices.Contains(codes, part.Code) {
			safety = append(safety, part.Text)
		}
	}
	return r.Without(codes...), safety
}

// Text returns the result without its warnings.
func (r Result) Text() string { return report.Sentences(r.Parts) }

// Summary is like Text, with shorter times. It leaves out the recovery target if that has shownRevision, which the user
// has seen before the restore.
func (r Result) Summary(shownRevision int64) string {
	if r.revision == shownRevision {
		r = r.Without(checkpoint.CodeRecoveryTarget)
	}
	return ShortenTimes(r.Text())
}
