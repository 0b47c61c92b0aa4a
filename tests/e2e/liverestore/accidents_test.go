package liverestore

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// firstCommand is what becomes of the command that a user types after an accident.
type firstCommand int

const (
	// suffices brings everything back, and prints no other command.
	suffices firstCommand = iota
	// declined prints another command before its prompt, which the user runs instead.
	declined
	// incomplete succeeds, and prints the command for the rest.
	incomplete
	// refused changes nothing, and prints the command to run.
	refused
)

// accident happens in a namespace of its name. NAME stands for that.
type accident struct {
	name string
	// objects exist before it, in addition to what prepare creates.
	objects []manifest
	prepare func(site)
	happen  func(site)
	// undelete are the arguments of the first command, and says is a part of its output.
	undelete, says string
	first          firstCommand
	// byChild runs the commands as a child tenant, for its Kubernetes application.
	byChild bool
	check   func(site)
}

var accidents = []accident{
	{
		name:     "namespace",
		objects:  []manifest{settings, password, service, addresses, deployment, retainedVolume, dataClaim},
		happen:   site.deleteNamespace,
		undelete: "ns/NAME",
		check:    site.requireLaterDeletionIsChosen,
	},
	{
		name:    "claim-and-namespace",
		objects: []manifest{settings, retainedVolume, dataClaim},
		happen: func(s site) {
			s.deleteAndWait(dataClaim)
			s.deleteNamespace()
		},
		undelete: "ns/NAME", says: "also took persistentvolumeclaims NAME/data", first: declined, byChild: true,
	},
	{
		name:    "finalizer-and-namespace",
		objects: []manifest{settings, finalized},
		happen: func(s site) {
			s.delete(finalized, metav1.DeletePropagationBackground)
			s.delete(namespace, metav1.DeletePropagationBackground)
			s.patch(finalized, `{"metadata":{"finalizers":null}}`)
			s.awaitGone(namespace)
		},
		undelete: "ns/NAME", says: "already being deleted",
	},
	{
		name:    "directory",
		objects: []manifest{clusterRole, definition, customObject, settings, deployment},
		happen: func(s site) {
			s.deleteDirectory(map[string]manifest{
				"clusterrole.yaml": clusterRole,
				"configmap.yaml":   settings,
				"crd.yaml":         definition,
				"deployment.yaml":  deployment,
				"namespace.yaml":   namespace,
				"widget.yaml":      customObject,
			})
		},
		undelete: "ns/NAME", says: "--add-only", first: incomplete,
	},
	{
		name:    "numbered-directory",
		objects: []manifest{clusterRole, definition, customObject, settings, deployment},
		happen: func(s site) {
			s.deleteDirectory(map[string]manifest{
				"1-namespace.yaml":   namespace,
				"2-crd.yaml":         definition,
				"3-clusterrole.yaml": clusterRole,
				"4-configmap.yaml":   settings,
				"5-deployment.yaml":  deployment,
				"6-widget.yaml":      customObject,
			})
		},
		undelete: "ns/NAME", says: "--add-only", first: declined,
	},
	{
		name:    "delete-create-and-namespace",
		objects: []manifest{settings},
		happen: func(s site) {
			s.deleteAndWait(settings)
			s.createAndExpect(password)
			s.deleteNamespace()
		},
		undelete: "ns/NAME", says: "an earlier deletion took configmaps NAME/settings", first: incomplete, byChild: true,
	},
	{
		name:    "all-in-recreated",
		objects: []manifest{password, service},
		prepare: func(s site) {
			s.prune(namespace, password, service)
			s.create(namespace, newPassword, service, deployment)
			s.awaitDefaults()
		},
		happen:   func(s site) { s.deleteAll("pods", "services", "deployments", "replicasets") },
		undelete: "ns/NAME", says: "To undo the later deletion", first: refused,
	},
	{
		name:    "all",
		objects: []manifest{barePod, service, deployment, settings, password},
		happen: func(s site) {
			s.deleteAll("pods", "services", "deployments", "replicasets", "configmaps")
		},
		undelete: "ns/NAME", says: "NotDeleted", first: refused, byChild: true,
	},
	{
		name:     "crd",
		objects:  []manifest{definition, customObject, otherCustomObject},
		happen:   func(s site) { s.deleteAndWait(definition) },
		undelete: "crd/widgets.NAME.example.com", says: "3 objects",
	},
	{
		name:     "helm",
		prepare:  func(s site) { s.helmInstall(map[string]any{"clusterRole": true}) },
		happen:   site.helmUninstall,
		undelete: "svc/web -N NAME", says: "clusterroles NAME", first: incomplete, byChild: true,
		check: site.helmUpgrade,
	},
	{
		name:    "helm-and-namespace",
		prepare: func(s site) { s.helmInstall(nil) },
		happen: func(s site) {
			s.helmUninstall()
			s.deleteNamespace()
		},
		undelete: "ns/NAME", says: "sh.helm.release.v1", first: declined,
		check: site.helmUpgrade,
	},
	{
		name:    "foreground",
		objects: []manifest{deployment},
		happen: func(s site) {
			s.delete(deployment, metav1.DeletePropagationForeground)
			s.awaitGone(deployment)
		},
		undelete: "deploy/web -N NAME",
	},
	{
		name:    "service-without-selector",
		objects: []manifest{service, addresses},
		happen: func(s site) {
			// The endpoints controller would delete the addresses, but this control plane does not run it.
			s.deleteAndWait(service, addresses)
		},
		undelete: "svc/web -N NAME",
	},
	{
		name:     "prune",
		objects:  []manifest{settings, password, service},
		happen:   func(s site) { s.prune(namespace, settings, password, service) },
		undelete: "ns/NAME", says: "also took", first: declined,
	},
	{
		name:    "prune-and-recreate",
		objects: []manifest{password, retainedVolume, dataClaim},
		happen: func(s site) {
			s.prune(namespace, password, dataClaim)
			s.create(namespace, newPassword, newClaim)
			s.awaitDefaults()
		},
		undelete: "ns/NAME", says: "(?s)secrets NAME/password.*released.*persistentvolumes NAME", first: refused,
	},
}

// operator is a user of the plugin.
type operator struct {
	plugin func(code int, answer, args string) string
	// target are the flags that name the control plane, and confirmation is the answer to the prompt.
	target, confirmation string
}

var printedCommand = regexp.MustCompile(`(?m)^ +kubectl cozy-etcd (.*)$`)

// recover runs the first command, and then each one that it prints.
func (o operator) recover(t *testing.T, a accident) {
	args := "undelete " + strings.ReplaceAll(a.undelete, "NAME", a.name) + " " + o.target
	var output string
	switch a.first {
	case declined:
		output = o.plugin(1, "no", args)
	case refused:
		output = o.plugin(3, "", args+" --yes")
	default:
		output = o.plugin(0, "", args+" --yes")
	}
	assert.Regexp(t, strings.ReplaceAll(a.says, "NAME", a.name), output)
	commands := printedCommand.FindAllStringSubmatch(output, -1)
	if a.first == suffices {
		require.Empty(t, commands)
		require.Contains(t, output, "is back")
		return
	}
	require.NotContains(t, output, "is back")
	require.Len(t, commands, 1)
	output = o.plugin(0, o.confirmation, strings.ReplaceAll(commands[0][1], "'", ""))
	beforeUndo, _, _ := strings.Cut(output, "To undo the restore, run:")
	for _, command := range printedCommand.FindAllString(beforeUndo, -1) {
		require.Contains(t, command, "--pause-control-plane=false", "only the prompt may offer another command")
	}
	require.NotContains(t, output, "only partly back")
}

// requireLaterDeletionIsChosen deletes an object in a namespace that was undeleted. The deletion of the namespace no longer counts.
func (s site) requireLaterDeletionIsChosen() {
	s.deleteAndWait(settings)
	output := s.user.plugin(3, "", s.expand("undelete ns/NAME --yes "+s.user.target))
	require.Regexp(s.t, s.expand(`(?s)NotDeleted: .* took configmaps NAME/settings\..*kubectl cozy-etcd .*--to`), output)
}

func TestThePrintedCommandsUndoOrdinaryAccidents(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	owner := stage.Tenant(t, platform, "accidents", time.Hour, harness.Quick(1))
	child := &harness.Tenant{Platform: platform, Namespace: "accidents-child"}
	p := startNamedControlPlane(t, child.Namespace, "kubernetes-prod", owner.Namespace)
	merge := func(o client.Object, patch string) {
		require.NoError(t, platform.Client.Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(patch))))
	}
	merge(&corev1.Namespace{Name: child.Namespace},
		`{"metadata":{"labels":{"namespace.cozystack.io/etcd":"accidents"}}}`)
	log := startLog(t, owner)
	merge(&backupsv1alpha1.Plan{Namespace: owner.Namespace, Name: "continuous"},
		`{"metadata":{"annotations":{"cozy-etcd.io/descendants.enabled":"true"}}}`)
	log.awaitBackup("a base", isBase)
	require.Eventually(t, func() bool {
		list := &backupsv1alpha1.BackupList{}
		return platform.Client.List(ctx, list, client.InNamespace(child.Namespace)) == nil && len(list.Items) > 0
	}, stepTimeout, harness.Poll, "the application has a Backup")
	asOwner := pluginRunnerOf(t, owner)
	asChild := pluginRunnerOf(t, child)

	for _, a := range accidents {
		t.Run(a.name, func(t *testing.T) {
			user := operator{plugin: asOwner(t), target: "--control-plane " + p.name(), confirmation: "accidents/etcd"}
			if a.byChild {
				user = operator{plugin: asChild(t), target: "--kubernetes prod", confirmation: "accidents-child/prod"}
			}
			s := site{t: t, name: a.name, controlPlane: p, user: user}
			s.create(namespace)
			s.awaitDefaults()
			s.create(a.objects...)
			if a.prepare != nil {
				a.prepare(s)
			}
			s.expected = s.awaitSettled()
			a.happen(s)
			user.recover(t, a)
			require.Equal(t, s.expected, s.awaitSettled())
			if a.check != nil {
				a.check(s)
			}
		})
	}
}
