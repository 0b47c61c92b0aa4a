package recovery

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// These purposes are decided here, and the others in package state.
const (
	replaceData         state.Purpose = "replace its data"
	restoreControlPlane state.Purpose = "give it the recovered data, in place of any that it has"
	deleteControlPlane  state.Purpose = "delete it with its current data and keys, before you repeat the recovery"
	includeEtcd         state.Purpose = "recover it anyway"
	excludeEtcd         state.Purpose = "leave it out"
	makeWritable        state.Purpose = "make it writable once the other cluster is off, before you repeat the recovery"
)

// advice is a whole command that carries out one decision about one etcd, control plane or mirror.
type advice struct {
	about   client.ObjectKey
	purpose state.Purpose
	// flags are set if the command is "recover" again, for the same namespaces.
	flags flagValues
	// kubectl has the arguments of any other command. It runs in the namespace of about.
	kubectl []string
}

// flagValues has the values of flags by name. Only a list has several.
type flagValues map[string][]string

// switchedOn stands for a switch that needs no value. No argument can contain this character.
const switchedOn = "\x00"

func givenFlags(cmd *cobra.Command) flagValues {
	given := flagValues{}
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
func (v flagValues) with(name, value string) flagValues {
	changed := flagValues{}
	maps.Copy(changed, v)
	if name == "to" || name == "backup" {
		delete(changed, "to")
		delete(changed, "backup")
	}

	// A value of --state begins with the etcd that it is for.
	subject, _, _ := strings.Cut(value, "=")
	others := slices.DeleteFunc(slices.Clone(changed[name]), func(old string) bool {
		return old == value || strings.HasPrefix(old, subject+"=")
	})
	changed[name] = append(others, value)
	return changed
}

// dropUsedConfirmations removes --overwrite-etcd for the etcds that have their restore. It could replace them again.
func (v flagValues) dropUsedConfirmations(tenants []*tenant) {
	const flag = "overwrite-etcd"
	if len(v[flag]) == 0 {
		return
	}
	v[flag] = slices.DeleteFunc(slices.Clone(v[flag]), func(name string) bool {
		return slices.ContainsFunc(tenants, func(t *tenant) bool { return t.resumed() && t.name.String() == name })
	})
}

func (v flagValues) args() []string {
	var args []string
	for _, name := range slices.Sorted(maps.Keys(v)) {
		for _, value := range v[name] {
			args = append(args, strings.TrimSuffix("--"+name+"="+value, "="+switchedOn))
		}
	}
	return args
}

// advise adds advice, unless the etcd has the same already.
func (t *tenant) advise(a advice) {
	same := func(other advice) bool {
		return other.about == a.about && other.purpose == a.purpose && slices.Equal(other.flags.args(), a.flags.args())
	}
	if !slices.ContainsFunc(t.advice, same) {
		t.advice = append(t.advice, a)
	}
}

// withdrawAdvice removes advice that cannot work before another problem is fixed.
func (t *tenant) withdrawAdvice(about client.ObjectKey, purpose state.Purpose) {
	t.advice = slices.DeleteFunc(t.advice, func(a advice) bool { return a.about == about && a.purpose == purpose })
}

// adviseFlag advises to repeat the command with a flag that concerns the etcd.
func (p *planner) adviseFlag(t *tenant, purpose state.Purpose, name, value string) {
	t.advise(advice{about: t.name, purpose: purpose, flags: p.given.with(name, value)})
}

// adviseInclude advises to give a control plane the recovered data, and returns the flag for that.
func (p *planner) adviseInclude(t *tenant, cp *controlPlane) string {
	flags := p.given.with("include-control-planes", cp.name.String())
	t.advise(advice{about: cp.name, purpose: restoreControlPlane, flags: flags})
	return cp.includeFlag()
}

// adviseDeletion advises to delete a control plane and its keys. live is empty if only the keys exist. There is no
// command for a control plane that an unknown owner would create again.
func (t *tenant) adviseDeletion(name client.ObjectKey, live metav1.Object) {
	object := "tenantcontrolplane/" + name.Name
	if metav1.GetControllerOf(live) != nil {
		application, isApplication := strings.CutPrefix(name.Name, tenancy.KubernetesPrefix)
		if !isApplication || !t.ofCozystack() {
			return
		}
		object = "kubernetes." + backupsv1alpha1.DefaultApplicationGroup + "/" + application
	}
	t.advise(advice{
		about:   name,
		purpose: deleteControlPlane,
		kubectl: []string{
			"delete", "--ignore-not-found", object,
			"secret/" + name.Name + "-ca", "secret/" + name.Name + "-sa-certificate",
		},
	})
}

// errHasData refuses to replace an etcd's data without a confirmation.
func (p *planner) errHasData(t *tenant) error {
	p.adviseFlag(t, replaceData, "overwrite-etcd", t.name.String())
	return fmt.Errorf("it %s, and was not changed. "+
		"To replace its data, type its name at the prompt, or use --overwrite-etcd %s", t.describeData(), t.name)
}

// allAdvice returns the advice of a run that has ended.
func (s *session) allAdvice(tenants []*tenant) []advice {
	var all []advice
	for _, t := range tenants {
		all = append(all, t.advice...)
		if t.recoverable() {
			continue
		}
		for _, option := range t.Options {
			flags := s.given.with(option.Flag, option.Value)
			all = append(all, advice{about: t.name, purpose: option.Purpose, flags: flags})
		}
	}
	for _, a := range all {
		a.flags.dropUsedConfirmations(tenants)
	}
	if errors.Is(s.mirrorErr, errWrittenSinceRestore) {
		all = append(all, advice{
			about:   client.ObjectKey{Name: s.Mirror},
			purpose: makeWritable,
			kubectl: []string{"patch", "backupmirror", s.Mirror, "--type=merge", "-p", writablePatch},
		})
	}
	return all
}

// printAdvice prints each command on a line of its own, so that it can be copied.
func (s *session) printAdvice(tenants []*tenant) {
	for _, a := range s.allAdvice(tenants) {
		s.Notef("%s: to %s, run:\n  %s\n", path.Join(a.about.Namespace, a.about.Name), a.purpose, s.commandOf(a))
	}
}

func (s *session) commandOf(a advice) string {
	args := a.kubectl
	scope := hint.NewScope(s.Flags, a.about.Namespace)
	if a.flags != nil {
		args = append([]string{"cozy-etcd", "recover"}, a.flags.args()...)
		scope = scope.In(s.source.Namespace)
	}
	if scope.Namespace == "" {
		return scope.ClusterWide(args...)
	}
	return scope.Kubectl(args...)
}
