package planning

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// These purposes are decided here, and the others in package state.
const (
	ReplaceData         state.Purpose = "replace its data"
	RestoreControlPlane state.Purpose = "give it the recovered data, in place of any that it has"
	DeleteControlPlane  state.Purpose = "delete it with its current data and keys, before you repeat the recovery"
	includeEtcd         state.Purpose = "recover it anyway"
	ExcludeEtcd         state.Purpose = "leave it out"
	MakeWritable        state.Purpose = "make it writable once the other cluster is off, before you repeat the recovery"
)

// Advice is a whole command that carries out one decision about one etcd, control plane or mirror.
type Advice struct {
	About   client.ObjectKey
	Purpose state.Purpose
	// Flags are set if the command is "recover" again, for the same namespaces.
	Flags FlagValues
	// Kubectl has the arguments of any other command. It runs in the namespace of About.
	Kubectl []string
}

// FlagValues has the values of flags by name. Only a list has several.
type FlagValues map[string][]string

// switchedOn stands for a switch that needs no value. No argument can contain this character.
const switchedOn = "\x00"

// GivenFlags returns the command's own flags that the user has set.
func GivenFlags(cmd *cobra.Command) FlagValues {
	given := FlagValues{}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Changed {
			return
		}
		list, isList := f.Value.(pflag.SliceValue)
		switch {
		case isList:
			given[f.Name] = list.GetSlice()
		case f.NoOptDefVal != "" && f.Value.String() == f.NoOptDefVal:
			given[f.Name] = []string{switchedOn}
		default:
			given[f.Name] = []string{f.Value.String()}
		}
	})
	return given
}

// with returns a copy that has one more value, in place of those that contradict it.
func (v FlagValues) with(name, value string) FlagValues {
	changed := FlagValues{}
	maps.Copy(changed, v)
	if name == "to" || name == "backup" {
		delete(changed, "to")
		delete(changed, "backup")
	}

	// A value of --state or --overwrite-etcd begins with the etcd that it is for.
	subject, _, _ := strings.Cut(value, "=")
	others := slices.DeleteFunc(slices.Clone(changed[name]), func(old string) bool {
		return old == subject || strings.HasPrefix(old, subject+"=")
	})
	changed[name] = append(others, value)
	return changed
}

// dropUsedConfirmations removes --overwrite-etcd for the etcds that have their restore. It could replace them again.
func (v FlagValues) dropUsedConfirmations(tenants []*Tenant) {
	const flag = "overwrite-etcd"
	if len(v[flag]) == 0 {
		return
	}
	v[flag] = slices.DeleteFunc(slices.Clone(v[flag]), func(value string) bool {
		name, _, _ := strings.Cut(value, "=")
		return slices.ContainsFunc(tenants, func(t *Tenant) bool { return t.Resumed() && t.Name.String() == name })
	})
}

// Args returns the flags as arguments, sorted by name.
func (v FlagValues) Args() []string {
	var args []string
	for _, name := range slices.Sorted(maps.Keys(v)) {
		for _, value := range v[name] {
			args = append(args, strings.TrimSuffix("--"+name+"="+value, "="+switchedOn))
		}
	}
	return args
}

// advise adds advice, unless the etcd has the same already.
func (t *Tenant) advise(a Advice) {
	same := func(other Advice) bool {
		return other.About == a.About && other.Purpose == a.Purpose && slices.Equal(other.Flags.Args(), a.Flags.Args())
	}
	if !slices.ContainsFunc(t.advice, same) {
		t.advice = append(t.advice, a)
	}
}

// withdrawAdvice removes advice that cannot work before another problem is fixed.
func (t *Tenant) withdrawAdvice(about client.ObjectKey, purpose state.Purpose) {
	t.advice = slices.DeleteFunc(t.advice, func(a Advice) bool { return a.About == about && a.Purpose == purpose })
}

// adviseFlag advises to repeat the command with a flag that concerns the etcd.
func (p *Planner) adviseFlag(t *Tenant, purpose state.Purpose, name, value string) {
	t.advise(Advice{About: t.Name, Purpose: purpose, Flags: p.Given.with(name, value)})
}

// AdviseInclude advises to give a control plane the recovered data, and returns the flag for that.
func (p *Planner) AdviseInclude(t *Tenant, cp *ControlPlane) string {
	flags := p.Given.with("include-control-planes", cp.Name.String())
	t.advise(Advice{About: cp.Name, Purpose: RestoreControlPlane, Flags: flags})
	return cp.IncludeFlag()
}

// adviseDeletion advises to delete a control plane and its keys. live is empty if only the keys exist. There is no
// command for a control plane that an unknown owner would create again.
func (t *Tenant) adviseDeletion(name client.ObjectKey, live metav1.Object) {
	object := "tenantcontrolplane/" + name.Name
	if metav1.GetControllerOf(live) != nil {
		application, isApplication := strings.CutPrefix(name.Name, tenancy.KubernetesPrefix)
		if !isApplication || !t.Lost().OfCozystack() {
			return
		}
		object = "kubernetes." + backupsv1alpha1.DefaultApplicationGroup + "/" + application
	}
	t.advise(Advice{
		About:   name,
		Purpose: DeleteControlPlane,
		Kubectl: []string{
			"delete", "--ignore-not-found", object,
			"secret/" + name.Name + "-ca", "secret/" + name.Name + "-sa-certificate",
		},
	})
}

// ErrHasData refuses to replace an etcd's data without a confirmation.
func (p *Planner) ErrHasData(t *Tenant) error {
	p.adviseFlag(t, ReplaceData, "overwrite-etcd", t.overwriteValue())
	return fmt.Errorf("it %s, and was not changed. "+
		"To replace its data, type its name at the prompt, or use --overwrite-etcd %s",
		t.DescribeData(), t.overwriteValue())
}

// AdviceFor returns the advice for the etcds and control planes of a run.
func (o *Options) AdviceFor(tenants []*Tenant) []Advice {
	var all []Advice
	for _, t := range tenants {
		all = append(all, t.advice...)
		if t.Recoverable() {
			continue
		}
		for _, option := range t.Options {
			flags := o.Given.with(option.Flag, option.Value)
			all = append(all, Advice{About: t.Name, Purpose: option.Purpose, Flags: flags})
		}
	}
	for _, a := range all {
		a.Flags.dropUsedConfirmations(tenants)
	}
	return all
}
