package joboptions

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// ReplaceCommand returns the command that repeats a Replace, with more names in a list option.
func ReplaceCommand(job *backupsv1alpha1.RestoreJob, option string, names []string) string {
	return ReplaceCommandWith(job, option, slices.Concat(FieldsOf(job).Names(option), names))
}

// ReplaceCommandWithoutSafety returns the command that repeats a Replace without a safety snapshot.
func ReplaceCommandWithoutSafety(job *backupsv1alpha1.RestoreJob) string {
	return ReplaceCommandWith(job, SafetySnapshot, false)
}

// ReplaceCommandWith returns the command that repeats a Replace, with another value for one option.
func ReplaceCommandWith(job *backupsv1alpha1.RestoreJob, option string, value any) string {
	options := Fields{}
	maps.Copy(options, FieldsOf(job))
	options[Method] = "Replace"
	options[option] = value
	return commandFor(job, options)
}

// FromPrefixCommand returns the command that gives a control plane all keys that its predecessor has in a job's state.
func FromPrefixCommand(job *backupsv1alpha1.RestoreJob, controlPlane, prefix string) string {
	options := liveOptions(job)
	for _, option := range All {
		if option.methods == liveOnly {
			delete(options, option.Name)
		}
	}
	delete(options, Method)
	delete(options, IncludeControlPlanes)
	options[ControlPlane] = controlPlane
	options[FromPrefix] = prefix
	return commandFor(job, options)
}

// LiveCommand returns the command that restores the same state as a Replace with the method Live.
func LiveCommand(job *backupsv1alpha1.RestoreJob) string { return commandFor(job, liveOptions(job)) }

// PrefixCommand returns the command that restores one prefix to the state that a Replace has restored. revision is the
// point of the change log that the Replace has used, or 0 if it has used none.
func PrefixCommand(job *backupsv1alpha1.RestoreJob, prefix string, revision int64) string {
	options := liveOptions(job)
	options[Prefix] = prefix
	// By then, "latest" or a relative time would mean another state.
	if revision > 0 {
		delete(options, RecoveryTime)
		options[RecoveryRevision] = strconv.FormatInt(revision, 10)
	}
	return commandFor(job, options)
}

func liveOptions(job *backupsv1alpha1.RestoreJob) Fields {
	options := Fields{}
	maps.Copy(options, FieldsOf(job))
	for _, option := range All {
		if option.methods == replaceOnly {
			delete(options, option.Name)
		}
	}
	options[Method] = "Live"
	return options
}

// commandFor returns the command that restores a job's Backup with valid options, and not as a dry run.
func commandFor(job *backupsv1alpha1.RestoreJob, options Fields) string {
	delete(options, DryRun)
	// Of the valid values, only those that set nothing have no flag.
	maps.DeleteFunc(options, func(name string, value any) bool {
		_, hasFlag := Fields{name: value}.Flags()
		return !hasFlag
	})
	flags, _ := options.Flags()

	words := append([]string{"kubectl", "cozy-etcd", "restore", job.Spec.BackupRef.Name, "-n", job.Namespace}, flags...)
	for i, word := range words {
		words[i] = text.ShellQuote(word)
	}
	return strings.Join(words, " ")
}
