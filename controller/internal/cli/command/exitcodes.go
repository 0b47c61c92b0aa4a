package command

// ExitMeaning says what an exit code means for some commands.
type ExitMeaning struct {
	Code int
	// Commands is empty if the meaning applies to all commands. A command stands for its subcommands too.
	Commands []string
	Meaning  string
}

// ExitCodes documents the exit codes, for the help text and the manual. A command has only the codes that are listed
// for it.
var ExitCodes = []ExitMeaning{
	{Code: ExitOK, Meaning: "Success. A list may be empty"},
	{
		Code:    ExitError,
		Meaning: "The command could not finish: a server is unreachable, a snapshot is unreadable, or a wait timed out",
	},
	{Code: ExitUsage, Meaning: "Invalid flags or arguments"},
	{Code: ExitFailed, Commands: []string{"status", "why"}, Meaning: "Something needs attention"},
	{Code: ExitFailed, Commands: []string{"check"}, Meaning: "A check has failed"},
	{
		Code:     ExitFailed,
		Commands: []string{"backup", "restore", "undelete", "ops", "follow", "export"},
		Meaning:  "The operation was refused, or has failed",
	},
	{Code: ExitFailed, Commands: []string{"verify"}, Meaning: "The Backup does not restore"},
	{Code: ExitFailed, Commands: []string{"recover", "import"}, Meaning: "Something was refused or left out"},
	{Code: ExitFailed, Commands: []string{"diff"}, Meaning: "There are differences"},
	{Code: ExitForbidden, Meaning: "An RBAC permission is missing"},
	{Code: ExitNotFound, Meaning: "The etcd, object, file or CRD does not exist"},
	{Code: ExitNotFound, Commands: []string{"check"}, Meaning: "The namespace does not exist"},
	{
		Code:     ExitNotFound,
		Commands: []string{"ls", "get", "diff", "history", "export"},
		Meaning:  "No change log covers the time",
	},
	{Code: ExitInterrupted, Meaning: "Interrupted. An operation that has started continues in the cluster"},
}
