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
	Name         string
	group, short string
	object       client.Object
	list         client.ObjectList
}

// The kinds. Etcd is the GitOps wrapper. Mirror is cluster-scoped, so the client ignores the namespace for it.
var (
	BackupJob  = &Kind{"BackupJob", backupsv1alpha1.Group, "bjob", &backupsv1alpha1.BackupJob{}, &backupsv1alpha1.BackupJobList{}}
	RestoreJob = &Kind{"RestoreJob", backupsv1alpha1.Group, "rjob", &backupsv1alpha1.RestoreJob{}, &backupsv1alpha1.RestoreJobList{}}
	Request    = &Kind{"EtcdOpsRequest", opsv1alpha1.Group, "etcdops", &opsv1alpha1.EtcdOpsRequest{}, &opsv1alpha1.EtcdOpsRequestList{}}
	Backup     = &Kind{"Backup", backupsv1alpha1.Group, "bkp", &backupsv1alpha1.Backup{}, &backupsv1alpha1.BackupList{}}
	Plan       = &Kind{"Plan", backupsv1alpha1.Group, "bplan", &backupsv1alpha1.Plan{}, &backupsv1alpha1.PlanList{}}
	Cluster    = &Kind{"EtcdCluster", etcdv1alpha2.Group, "", &etcdv1alpha2.EtcdCluster{}, &etcdv1alpha2.EtcdClusterList{}}
	Etcd       = &Kind{"Etcd", gitopsv1alpha1.Group, "etcdgit", &gitopsv1alpha1.Etcd{}, &gitopsv1alpha1.EtcdList{}}
	Autoscaler = &Kind{
		"EtcdAutoscaler", autoscalingv1alpha1.Group, "etcdas", &autoscalingv1alpha1.EtcdAutoscaler{}, &autoscalingv1alpha1.EtcdAutoscalerList{},
	}
	Mirror = &Kind{"BackupMirror", mirrorv1alpha1.Group, "", &mirrorv1alpha1.BackupMirror{}, &mirrorv1alpha1.BackupMirrorList{}}
)

var (
	// Operations are the kinds that run once and take the lock, in the order of their priority.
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

// Lookup returns the kind that kubectl would take a word for, or nil. The word may end in a group, or in a version and a group.
func Lookup(word string, among []*Kind) *Kind {
	name, group, _ := strings.Cut(strings.ToLower(word), ".")
	version, rest, _ := strings.Cut(group, ".")
	if strings.HasPrefix(version, "v1") {
		group = rest
	}
	for _, k := range among {
		if name != "" && slices.Contains([]string{k.Resource(), k.Resource() + "s", k.short}, name) && strings.HasPrefix(k.group, group) {
			return k
		}
	}
	return nil
}

// Ref names an object in the namespace of the run.
type Ref struct {
	Kind *Kind
	Name string
}

// RefOf returns the reference to an object of one of the kinds.
func RefOf(o client.Object) Ref {
	i := slices.IndexFunc(All, func(k *Kind) bool { return reflect.TypeOf(k.object) == reflect.TypeOf(o) })
	return Ref{All[i], o.GetName()}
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
		return Ref{}, command.Errorf(command.ExitUsage, "name one object as KIND/NAME, such as %s/NAME", among[0].Resource())
	}
	ref := Ref{Lookup(parts[0], among), parts[1]}
	switch {
	case ref.Kind == nil:
		return ref, command.Errorf(command.ExitUsage, "kind %q is not supported here: use %s", parts[0], names(among))
	case !backupsv1alpha1.PossibleName(ref.Name):
		return ref, command.Errorf(command.ExitUsage, "%q is not the name of an object", ref.Name)
	}
	return ref, nil
}

func names(among []*Kind) string {
	all := make([]string, len(among))
	for i, k := range among {
		all[i] = k.Resource()
	}
	if last := len(all) - 1; last > 0 {
		return fmt.Sprintf("%s or %s", strings.Join(all[:last], ", "), all[last])
	}
	return all[0]
}
