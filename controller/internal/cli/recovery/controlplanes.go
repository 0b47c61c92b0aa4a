package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// controlPlane is a control plane whose data is in the snapshot.
type controlPlane struct {
	name   client.ObjectKey
	listed backupstrategy.ManifestControlPlane
	// stored and object are nil if the recovery document lacks its spec.
	stored *sealing.ControlPlane
	object *unstructured.Unstructured
	// dataStores are spec.dataStore, and then those of spec.dataStoreOverrides.
	dataStores []string

	own      bool // it is in one of the tenant's own namespaces
	confined bool // its namespace has a Pod Security level
	keys     []*importer.ControlPlaneSecret
	exists   bool
	survived bool // it is the very object that the snapshot lists
	// successor is its UID if it was created again with another prefix, and is to get the data.
	successor types.UID
	// withoutData is why such a control plane has not got it.
	withoutData string
	// refusal is why --apply did not create it.
	refusal string
}

// objectOf fills an empty object with a stored one.
func objectOf(u *unstructured.Unstructured, stored sealing.Object) (*unstructured.Unstructured, error) {
	var spec map[string]any
	if utiljson.Unmarshal(stored.Spec, &spec) != nil || spec == nil || !backupsv1alpha1.PossibleName(stored.Name) {
		return nil, fmt.Errorf("the stored %s %q is not valid", u.GetKind(), stored.Name)
	}
	u.Object["spec"] = spec
	u.SetNamespace(stored.Namespace)
	u.SetName(stored.Name)
	u.SetLabels(stored.Labels)
	u.SetAnnotations(stored.Annotations)
	return u, nil
}

// storedSpec returns a control plane's entry in a document, or nil.
func storedSpec(document sealing.Secrets, name client.ObjectKey) *sealing.ControlPlane {
	for i := range document.ControlPlanes {
		if c := &document.ControlPlanes[i]; c.Namespace == name.Namespace && c.Name == name.Name {
			return c
		}
	}
	return nil
}

// newControlPlane joins a control plane that a snapshot lists with its stored keys and spec.
func newControlPlane(listed backupstrategy.ManifestControlPlane, document sealing.Secrets) (_ *controlPlane, err error) {
	p := &controlPlane{name: nameOf(listed), listed: listed, keys: importer.KeysOf(document, nameOf(listed))}
	if p.stored = storedSpec(document, p.name); p.stored == nil {
		return p, nil
	}
	if p.object, err = objectOf(kamaji.WholeControlPlane(), p.stored.Object); err != nil {
		return nil, err
	}
	main, _, _ := unstructured.NestedString(p.object.Object, "spec", "dataStore")
	p.dataStores = append([]string{main}, stringsIn(p.object, []string{"spec", "dataStoreOverrides"}, "dataStore")...)
	return p, nil
}

// stringsIn returns one field of each element of a list, where it is set.
func stringsIn(u *unstructured.Unstructured, list []string, field ...string) (found []string) {
	elements, _, _ := unstructured.NestedSlice(u.Object, list...)
	for _, element := range elements {
		fields, _ := element.(map[string]any)
		if value, _, _ := unstructured.NestedString(fields, field...); value != "" {
			found = append(found, value)
		}
	}
	return found
}

func (s *session) planControlPlanes(ctx context.Context, t *tenant) (err error) {
	for _, p := range t.controlPlanes {
		if err := s.observeNamespace(ctx, t, p); err != nil {
			return err
		}
		if !p.own {
			p.keys = nil
			continue
		}
		live := kamaji.WholeControlPlane()
		if p.exists, err = s.exists(ctx, p.name, live); err != nil {
			return err
		}
		p.survived = p.exists && p.listed.UID != "" && p.listed.UID == string(live.GetUID())
		if err := errors.Join(s.checkKeys(ctx, t, p), s.checkVolumes(ctx, t, p)); err != nil {
			return err
		}
		s.observeSuccessor(t, p, live)
	}
	return nil
}

const labelPodSecurity = "pod-security.kubernetes.io/enforce"

// observeNamespace counts a namespace as the tenant's if it is the etcd's, or Cozystack has assigned it to that. Tenants cannot label
// namespaces.
func (s *session) observeNamespace(ctx context.Context, t *tenant, p *controlPlane) error {
	namespace := &corev1.Namespace{}
	_, err := s.exists(ctx, client.ObjectKey{Name: p.name.Namespace}, namespace)
	p.own = p.name.Namespace == t.name.Namespace || namespace.Labels[cozystack.LabelNamespaceEtcd] == t.name.Namespace
	p.confined = namespace.Labels[labelPodSecurity] != ""
	return err
}

// nodeAccess returns a field with which the control plane's Pods could take over their node, or "". A spec can have one although the lost
// namespace refused those Pods.
func (p *controlPlane) nodeAccess() string {
	deployment := func(field string) []string { return []string{"spec", "controlPlane", "deployment", field} }
	for _, field := range []string{"additionalContainers", "additionalInitContainers"} {
		if containers, _, _ := unstructured.NestedSlice(p.object.Object, deployment(field)...); len(containers) > 0 {
			return field
		}
	}
	if len(stringsIn(p.object, deployment("additionalVolumes"), "hostPath", "path")) > 0 {
		return "a hostPath volume"
	}
	return ""
}

// checkKeys refuses the recovery while a new control plane has other keys. After the restore, deleting it would delete the restored data.
// One that has survived keeps its keys, which its users and nodes have.
func (s *session) checkKeys(ctx context.Context, t *tenant, p *controlPlane) error {
	if !t.namespaceExists && p.name.Namespace == t.name.Namespace {
		return nil
	}
	if err := (importer.Importer{Client: s.client, DryRun: true}).CreateSecrets(ctx, p.keys); err != nil {
		return err
	}
	for _, key := range p.keys {
		switch {
		case key.Outcome != importer.Refused:
		case t.resumed(), p.survived:
			t.warnf("Secret %s/%s differs from the stored one, and is left as it is", key.Namespace, key.Name)
		default:
			return fmt.Errorf("Secret %s/%s has other keys than the stored ones, so control plane %s was created too early: "+
				"delete it and its Secrets, and run this command again. That deletes the data that it has now",
				key.Namespace, key.Name, p.name.Name)
		}
	}
	return nil
}

// checkVolumes warns of the Secrets that a control plane mounts, such as its encryption keys. No backup has those.
func (s *session) checkVolumes(ctx context.Context, t *tenant, p *controlPlane) error {
	if p.object == nil {
		return nil
	}
	for _, name := range stringsIn(p.object, []string{"spec", "controlPlane", "deployment", "additionalVolumes"}, "secret", "secretName") {
		if !backupsv1alpha1.PossibleName(name) {
			continue
		}
		if exists, err := s.exists(ctx, client.ObjectKey{Namespace: p.name.Namespace, Name: name}, &corev1.Secret{}); err != nil {
			return err
		} else if !exists {
			t.warnf("control plane %s mounts Secret %s, which is in no backup: create it", p.name, name)
		}
	}
	return nil
}

func (s *session) restoreKeys(ctx context.Context, t *tenant) error {
	for _, p := range t.controlPlanes {
		missing := slices.DeleteFunc(slices.Clone(p.keys), func(key *importer.ControlPlaneSecret) bool { return key.Outcome != importer.Found })
		if err := (importer.Importer{Client: s.client}).CreateSecrets(ctx, missing); err != nil {
			return err
		}
		for _, key := range missing {
			if key.Outcome == importer.Refused {
				return fmt.Errorf("restore Secret %s/%s: %s", key.Namespace, key.Name, key.Problem)
			}
		}
		if len(missing) > 0 {
			s.say(t, "restored the keys of control plane %s", p.name)
		}
	}
	return nil
}

// obstacle returns why --apply must not create the control plane, or "".
func (p *controlPlane) obstacle() string {
	switch {
	case !p.own:
		return "its namespace is missing or is not this tenant's"
	case p.object == nil:
		return "its spec is not stored"
	case p.stored.Owner != "":
		return "a " + p.stored.Owner + " creates it"
	case p.listed.HalfRestored:
		return "it is half restored in this snapshot"
	case len(p.keys) == 0 || slices.ContainsFunc(p.keys, func(k *importer.ControlPlaneSecret) bool { return k.Outcome == importer.Refused }):
		return "it would not have its previous keys"
	case !p.confined && p.nodeAccess() != "":
		return "it has " + p.nodeAccess() + ", and nothing limits the Pods of its namespace: give that the label " + labelPodSecurity
	}
	return ""
}

// revalidateDataStores makes Kamaji check unready DataStores again. One that has outlived its namespace stays unready although its Secrets
// are back, because Kamaji before 26.6.1-edge does not watch those, and Helm does not change an object that it adopts.
func (s *session) revalidateDataStores(ctx context.Context, t *tenant) error {
	stores, err := (&kamaji.Finder{Reader: s.client}).DataStores(ctx, t.name.Namespace, t.name.Name)
	if err != nil {
		return err
	}
	patch := client.RawPatch(types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"annotations":{"cozy-etcd.io/revalidate":"%d"}}}`, time.Now().Unix()))
	for i := range stores {
		if stores[i].Status.Ready {
			continue
		}
		if err := s.client.Patch(ctx, &stores[i], patch); err != nil {
			return fmt.Errorf("make Kamaji validate DataStore %s again: %w", stores[i].Name, err)
		}
	}
	return nil
}

// createControlPlanes implements --apply. A spec may name any DataStore, and would get that etcd's data under a schema of its choice.
func (s *session) createControlPlanes(ctx context.Context, t *tenant) error {
	if !s.apply {
		return nil
	}
	stores, err := (&kamaji.Finder{Reader: s.client}).DataStores(ctx, t.name.Namespace, t.name.Name)
	if err != nil {
		return err
	}
	foreign := func(name string) bool { return !slices.Contains(kamaji.DataStoreNames(stores), name) }
	for _, p := range t.controlPlanes {
		if p.exists {
			continue
		}
		if p.refusal = p.obstacle(); p.refusal != "" {
			continue
		}
		if at := slices.IndexFunc(p.dataStores, foreign); at >= 0 {
			p.refusal = fmt.Sprintf("DataStore %q does not point at this etcd", p.dataStores[at])
		} else if err := client.IgnoreAlreadyExists(s.client.Create(ctx, p.object.DeepCopy())); err != nil {
			p.refusal = command.Explain(err)
		} else {
			p.exists = true
			s.say(t, "created control plane %s", p.name)
		}
	}
	return nil
}
