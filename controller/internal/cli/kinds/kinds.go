// Package kinds names the objects that the plugin follows and explains, and summarizes their status.
package kinds

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// Kind is a kind of object that a user can name on the command line.
type Kind struct {
	Name string

	group string
	// shortName is empty if the kind has none.
	shortName string
	// object and list are the empty values that New and NewList copy.
	object client.Object
	list   client.ObjectList
}

// The kinds that a user can name. Etcd is the wrapper of GitOps mode. Mirror is cluster-scoped, so the client ignores
// the namespace for it.
var (
	BackupJob = &Kind{
		Name:      "BackupJob",
		group:     backupsv1alpha1.Group,
		shortName: "bjob",
		object:    &backupsv1alpha1.BackupJob{},
		list:      &backupsv1alpha1.BackupJobList{},
	}
	RestoreJob = &Kind{
		Name:      "RestoreJob",
		group:     backupsv1alpha1.Group,
		shortName: "rjob",
		object:    &backupsv1alpha1.RestoreJob{},
		list:      &backupsv1alpha1.RestoreJobList{},
	}
	Request = &Kind{
		Name:      "EtcdOpsRequest",
		group:     opsv1alpha1.Group,
		shortName: "etcdops",
		object:    &opsv1alpha1.EtcdOpsRequest{},
		list:      &opsv1alpha1.EtcdOpsRequestList{},
	}
	Backup = &Kind{
		Name:      "Backup",
		group:     backupsv1alpha1.Group,
		shortName: "bkp",
		object:    &backupsv1alpha1.Backup{},
		list:      &backupsv1alpha1.BackupList{},
	}
	Plan = &Kind{
		Name:      "Plan",
		group:     backupsv1alpha1.Group,
		shortName: "bplan",
		object:    &backupsv1alpha1.Plan{},
		list:      &backupsv1alpha1.PlanList{},
	}
	Cluster = &Kind{
		Name:   "EtcdCluster",
		group:  etcdv1alpha2.Group,
		object: &etcdv1alpha2.EtcdCluster{},
		list:   &etcdv1alpha2.EtcdClusterList{},
	}
	Etcd = &Kind{
		Name:      "Etcd",
		group:     gitopsv1alpha1.Group,
		shortName: "etcdgit",
		object:    &gitopsv1alpha1.Etcd{},
		list:      &gitopsv1alpha1.EtcdList{},
	}
	Autoscaler = &Kind{
		Name:      "EtcdAutoscaler",
		group:     autoscalingv1alpha1.Group,
		shortName: "etcdas",
		object:    &autoscalingv1alpha1.EtcdAutoscaler{},
		list:      &autoscalingv1alpha1.EtcdAutoscalerList{},
	}
	Mirror = &Kind{
		Name:   "BackupMirror",
		group:  mirrorv1alpha1.Group,
		object: &mirrorv1alpha1.BackupMirror{},
		list:   &mirrorv1alpha1.BackupMirrorList{},
	}
)

var (
	// Operations are the kinds that run once and take the etcd's lock, in the order of their priority for that lock.
	Operations = []*Kind{RestoreJob, Request, BackupJob}
	// All lists every kind.
	All = []*Kind{BackupJob, RestoreJob, Request, Backup, Mirror, Plan, Cluster, Etcd, Autoscaler}
)

// New returns an empty object.
func (k *Kind) New() client.Object { return k.object.DeepCopyObject().(client.Object) }

// NewList returns an empty list.
func (k *Kind) NewList() client.ObjectList { return k.list.DeepCopyObject().(client.ObjectList) }

// Resource returns the kind as it is written in commands.
func (k *Kind) Resource() string { return strings.ToLower(k.Name) }

// Lookup returns the kind that kubectl would take a word for, or nil. The word may end in a group, or in a version and
// a group. As in kubectl, the start of the group is enough.
func Lookup(word string, among []*Kind) *Kind {
	name, group, _ := strings.Cut(strings.ToLower(word), ".")
	if name == "" {
		return nil
	}
	if version, afterVersion, _ := strings.Cut(group, "."); strings.HasPrefix(version, "v1") {
		group = afterVersion
	}

	for _, kind := range among {
		spellings := []string{kind.Resource(), kind.Resource() + "s", kind.shortName}
		if slices.Contains(spellings, name) && strings.HasPrefix(kind.group, group) {
			return kind
		}
	}
	return nil
}

// Ref names an object in the namespace that the user has selected.
type Ref struct {
	Kind *Kind
	Name string
}

// RefOf returns the reference to an object. It panics unless the object's kind is in All.
func RefOf(o client.Object) Ref {
	i := slices.IndexFunc(All, func(k *Kind) bool { return reflect.TypeOf(k.object) == reflect.TypeOf(o) })
	return Ref{Kind: All[i], Name: o.GetName()}
}

// String describes the object for messages.
func (r Ref) String() string { return r.Kind.Name + " " + r.Name }

// Arg returns the reference as an argument of a command.
func (r Ref) Arg() string { return r.Kind.Resource() + "/" + r.Name }

// Parse reads the arguments KIND/NAME or KIND NAME. If there is only one possible kind, NAME is enough.
func Parse(args []string, among ...*Kind) (Ref, error) {
	parts := strings.Split(strings.Join(args, "/"), "/")
	if len(parts) == 1 && len(among) == 1 {
		parts = []string{among[0].Name, parts[0]}
	}
	if len(parts) != 2 {
		return Ref{}, command.Errorf(command.ExitUsage,
			"name one object as KIND/NAME, such as %s/NAME", among[0].Resource())
	}

	kindWord := parts[0]
	ref := Ref{Kind: Lookup(kindWord, among), Name: parts[1]}
	if ref.Kind == nil {
		return ref, command.Errorf(command.ExitUsage,
			"kind %q is not supported here: use %s", kindWord, listAlternatives(among))
	}
	if !backupsv1alpha1.PossibleName(ref.Name) {
		return ref, command.Errorf(command.ExitUsage, "%q is not the name of an object", ref.Name)
	}
	return ref, nil
}

// listAlternatives names kinds for a message, as in "backupjob, restorejob or plan".
func listAlternatives(among []*Kind) string {
	all := make([]string, len(among))
	for i, k := range among {
		all[i] = k.Resource()
	}
	if last := len(all) - 1; last > 0 {
		return fmt.Sprintf("%s or %s", strings.Join(all[:last], ", "), all[last])
	}
	return all[0]
}
