package planning

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// These purposes are decided here, and the others in package state.
const (
	BringBack           state.Purpose = "bring back %s"
	LeaveOut            state.Purpose = "leave out %s"
	ReplaceData         state.Purpose = "replace the data of %s"
	RestoreControlPlane state.Purpose = "give %s the recovered data, in place of any that it has"
	FinishReturn        state.Purpose = "give %s its data, once you have created it"
	DeleteControlPlane  state.Purpose = "delete %s with its current data and keys, before you repeat the recovery"
	LeaveToOtherEtcd    state.Purpose = "leave out %s here, so that you can recover it with its later etcd"
	ListBackups         state.Purpose = "list the Backups of %s"
	ImportNewer         state.Purpose = "import the newer Backups of %s after that recovery, if you trust them. " +
		"With their store's credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	ChooseNewer state.Purpose = "list the Backups of %s afterwards, and restore the right one as " +
		manual.RestoreNewerSnapshot + " describes"
	MakeWritable state.Purpose = "make %s writable once the other cluster is off, before you repeat the recovery"
)

// These continue the purpose of a state.
const (
	AndBringBack state.Purpose = ", and bring back its deleted control planes"
	AndLeaveOut  state.Purpose = ", and leave out its deleted control planes"
)

// Advice is a whole command that carries out one decision about some etcds or control planes, or about the mirror.
type Advice struct {
	About   []client.ObjectKey
	Purpose state.Purpose
	// Flags are set if the command is "recover" again, for the same namespaces.
	Flags command.FlagValues
	// Kubectl has the arguments of any other command. It has one subject, and runs in that one's namespace.
	Kubectl []string

	// stateOf has the subjects whose state the command chooses. A command can choose only one for each.
	stateOf []client.ObjectKey
}

// answer is a decision about one etcd or control plane. AdviceFor joins the answers of one purpose into one command.
type answer struct {
	about   client.ObjectKey
	purpose state.Purpose
	// Either flags or kubectl is set.
	flags   []flagValue
	kubectl []string
	// stateOf is the etcd or control plane whose state the answer chooses, or nil.
	stateOf *client.ObjectKey
}

// Answers are the decisions that lift what keeps etcds or control planes from returning.
type Answers []answer

type flagValue struct {
	name  string
	value string
}

// setFlag adds a value, in place of those that contradict it.
func setFlag(v command.FlagValues, name, value string) {
	if name == "to" || name == "backup" {
		delete(v, "to")
		delete(v, "backup")
	}

	// A value of --state or --overwrite-etcd begins with the etcd that it is for.
	subject, _, _ := strings.Cut(value, "=")
	remove := func(flag string) {
		v[flag] = slices.DeleteFunc(slices.Clone(v[flag]), func(old string) bool {
			return old == subject || strings.HasPrefix(old, subject+"=")
		})
	}
	remove(name)
	if name == excludeControlPlanes {
		remove(includeControlPlanes)
	}
	v[name] = append(v[name], value)
}

// dropUsedConfirmations removes --overwrite-etcd for the etcds that have their restore. It could replace them again.
func dropUsedConfirmations(v command.FlagValues, restored []string) {
	const flag = "overwrite-etcd"
	if len(v[flag]) == 0 {
		return
	}
	v[flag] = slices.DeleteFunc(slices.Clone(v[flag]), func(value string) bool {
		name, _, _ := strings.Cut(value, "=")
		return slices.Contains(restored, name)
	})
}

// add adds an answer, unless it is there already.
func (all *Answers) add(a answer) {
	same := func(other answer) bool {
		sameCommand := slices.Equal(other.flags, a.flags) && slices.Equal(other.kubectl, a.kubectl)
		return other.about == a.about && other.purpose == a.purpose && sameCommand
	}
	if !slices.ContainsFunc(*all, same) {
		*all = append(*all, a)
	}
}

// withdrawAdvice removes advice that cannot work before another problem is fixed.
func (t *EtcdPlan) withdrawAdvice(about client.ObjectKey, purpose state.Purpose) {
	t.Answers = slices.DeleteFunc(t.Answers, func(a answer) bool { return a.about == about && a.purpose == purpose })
}

// addFlag advises to repeat the command with a flag that concerns only one etcd or control plane.
func (all *Answers) addFlag(about client.ObjectKey, purpose state.Purpose, name, value string) {
	all.add(answer{about: about, purpose: purpose, flags: []flagValue{{name, value}}})
}

// adviseStates advises to repeat the command with each of some states. more are flags that each of them needs.
func (t *EtcdPlan) adviseStates(about client.ObjectKey, options []state.Option, more ...flagValue) {
	for _, option := range options {
		flags := append([]flagValue{{option.Flag, option.Value}}, more...)
		t.Answers.add(answer{about: about, purpose: option.Purpose, flags: flags, stateOf: &about})
	}
}

// Include advises to give a control plane the recovered data, and returns the flag for that.
func (all *Answers) Include(cp *ControlPlane) string {
	all.addFlag(cp.Name, RestoreControlPlane, includeControlPlanes, cp.Name.String())
	return cp.IncludeFlag()
}

// adviseDeletion advises to delete a control plane and its keys. live is empty if only the keys exist. There is no
// command for a control plane that an unknown owner would create again.
func (t *EtcdPlan) adviseDeletion(name client.ObjectKey, live metav1.Object) {
	object := "tenantcontrolplane/" + name.Name
	if metav1.GetControllerOf(live) != nil {
		application, isApplication := strings.CutPrefix(name.Name, cozystack.KubernetesReleasePrefix)
		if !isApplication || !t.Lost().OfCozystack() {
			return
		}
		object = "kubernetes." + backupsv1alpha1.DefaultApplicationGroup + "/" + application
	}
	t.Answers.add(answer{
		about:   name,
		purpose: DeleteControlPlane,
		kubectl: []string{
			"delete", "--ignore-not-found", object,
			"secret/" + name.Name + "-ca", "secret/" + name.Name + "-sa-certificate",
		},
	})
}

// ErrHasData refuses to replace an etcd's data without a confirmation, and advises to give that, unless the return of
// single control planes would keep more.
func (all *Answers) ErrHasData(t *EtcdPlan) error {
	if !t.mayKeepRunning {
		all.addFlag(t.Name, ReplaceData, "overwrite-etcd", t.overwriteValue())
	}
	return fmt.Errorf("it %s, and was not changed. "+
		"To replace its data, type its name at the prompt, or use --overwrite-etcd %s",
		t.DescribeData(), t.overwriteValue())
}

// AdviceFor returns the commands for a run. Each gives the same answer for all that it can be given for. restored names
// the etcds that have their RestoreJob.
func (o *Options) AdviceFor(answers Answers, restored []string) []Advice {
	var all []Advice
	for _, a := range answers {
		index := slices.IndexFunc(all, func(advice Advice) bool { return advice.admits(a) })
		if index < 0 {
			index = len(all)
			all = append(all, o.newAdvice(a))
		}
		all[index].add(a)
	}
	for _, advice := range all {
		dropUsedConfirmations(advice.Flags, restored)
	}
	// These commands follow a recovery.
	afterwards := []state.Purpose{ImportNewer, ChooseNewer}
	slices.SortStableFunc(all, func(a, b Advice) int {
		return slices.Index(afterwards, a.Purpose) - slices.Index(afterwards, b.Purpose)
	})
	return all
}

func (o *Options) newAdvice(a answer) Advice {
	advice := Advice{Purpose: a.purpose, Kubectl: a.kubectl}
	if a.kubectl == nil {
		advice.Flags = command.FlagValues{}
		maps.Copy(advice.Flags, o.Given)
	}
	return advice
}

func (advice *Advice) admits(a answer) bool {
	contradicts := a.stateOf != nil && slices.Contains(advice.stateOf, *a.stateOf)
	return advice.Purpose == a.purpose && advice.Flags != nil && !contradicts
}

func (advice *Advice) add(a answer) {
	if !slices.Contains(advice.About, a.about) {
		advice.About = append(advice.About, a.about)
	}
	if a.stateOf != nil {
		advice.stateOf = append(advice.stateOf, *a.stateOf)
	}
	for _, flag := range a.flags {
		setFlag(advice.Flags, flag.name, flag.value)
	}
}
