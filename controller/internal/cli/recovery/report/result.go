package report

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// printEtcdResults prints how the run has ended, and returns the command's error. The command fails if an etcd was
// refused or not recovered, or if a control plane was left out.
func (r *Report) printEtcdResults() error {
	r.Notef("\n")
	failed := false
	for _, t := range r.Tenants {
		if !r.DryRun {
			r.printTenantResult(t)
		}
		if t.Err != nil {
			failed = true
		}
		if anyLeftOut := r.printLeftOut(t); anyLeftOut {
			failed = true
		}
	}
	for _, omitted := range r.Omissions {
		r.Notef("Control plane %s is left out, because %s.\n", omitted.Name, omitted.Why)
	}
	r.printAdvice()

	switch {
	case r.DryRun:
		r.Notef("This was a dry run. Nothing was changed.\n")
	case failed:
		r.Notef(repeatAdvice)
	}
	needsPlans := !r.DryRun && !r.Rehearse
	if needsPlans && slices.ContainsFunc(r.Tenants, (*planning.Tenant).Recoverable) {
		r.Notef("Plans were not recovered. Create them again, or no further backups are taken.\n")
	}

	if failed {
		return command.Exit(command.ExitFailed)
	}
	return nil
}

func (r *Report) printTenantResult(t *planning.Tenant) {
	if t.Err != nil {
		r.Reportf(t, "%s: %s", terminal.Red("not recovered"), command.Explain(t.Err))
		return
	}

	withLog := ""
	if t.Position != nil {
		withLog = " and its change log, as of " + state.FormatSecond(t.Position.Time)
		if t.Position.EndUnverified {
			withLog += ". The end of the log is unverified"
		}
	}
	r.Reportf(t, "%s from Backup %s%s", terminal.Green("recovered"), t.Snapshot.Backup, withLog)
}

// printLeftOut prints the control planes that were not created or have no data, and reports whether there are any.
func (r *Report) printLeftOut(t *planning.Tenant) bool {
	anyLeftOut := false
	for _, cp := range t.ControlPlanes {
		switch {
		case cp.WhyNotCreated != "":
			r.Reportf(t, "control plane %s was %s: %s", cp.Name, terminal.Red("not created"), cp.WhyNotCreated)
			anyLeftOut = true
		case cp.LeftOut:
			r.Reportf(t, "control plane %s is %s, with its keys: "+
				"create its Tenant, or its namespace with the label %s=%s",
				cp.Name, terminal.Red("left out"), cozystack.LabelNamespaceEtcd, t.Name.Namespace)
			anyLeftOut = true
		case cp.WhyLacksData != "":
			r.Reportf(t, "control plane %s %s: %s",
				cp.Name, terminal.Red("lacks its data"), cp.WhyLacksData)
			anyLeftOut = true
		}
	}
	return anyLeftOut
}
