package planning

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// kamajiObjects are those of the whole cluster. A plan lists them once for all etcds.
type kamajiObjects struct {
	dataStores    []kamajiv1alpha1.DataStore
	controlPlanes []kamajiv1alpha1.TenantControlPlane
}

func (p *Planner) listKamajiObjects(ctx context.Context) (kamajiObjects, error) {
	dataStores := &kamajiv1alpha1.DataStoreList{}
	err := client.IgnoreNotFound(p.Reader.List(ctx, dataStores))
	if err != nil && !meta.IsNoMatchError(err) {
		return kamajiObjects{}, fmt.Errorf("list DataStores: %w", err)
	}
	finder := &kamaji.Finder{Reader: p.Reader}
	controlPlanes, err := finder.AllControlPlanes(ctx)
	return kamajiObjects{dataStores: dataStores.Items, controlPlanes: controlPlanes}, err
}

// checkLeftovers refuses to end a rehearsal while the etcd has a control plane that production has since deleted or
// moved. That control plane would serve without data, and the next copies would record it.
func (t *Tenant) checkLeftovers(listed func() (kamajiObjects, error)) error {
	if !t.Replaced.OnlyRehearsed() {
		return nil
	}
	t.Warnf("the rehearsal's Tenants, applications and control planes keep their values: apply later changes")
	all, err := listed()
	if err != nil {
		return err
	}
	own := kamaji.DataStoresOf(all.dataStores, t.Name.Namespace, t.Name.Name)
	users := kamaji.UsersOf(all.controlPlanes, kamaji.DataStoreNames(own))

	var leftovers []string
	for i := range users {
		name := client.ObjectKeyFromObject(&users[i])
		undecided := slices.ContainsFunc(t.Omitted, func(o Omission) bool { return o.Name == name && o.Open })
		if t.ControlPlane(name) == nil && !undecided {
			leftovers = append(leftovers, name.String())
			t.adviseDeletion(name, &users[i])
		}
	}
	if len(leftovers) == 0 {
		return nil
	}
	return fmt.Errorf("a rehearsal has left control planes that are excluded, or that the state of %s lacks: "+
		"delete %s",
		state.FormatSecond(t.RecoveredTime()), strings.Join(leftovers, " and "))
}

// checkExclusions refuses to leave out a control plane that runs on the etcd, because the restore replaces all data.
// If only its namespace is excluded, it gets a warning.
func (p *Planner) checkExclusions(ctx context.Context, t *Tenant) error {
	replacesData := t.StartsRestore() && t.HasData()
	excludesAny := len(p.ExcludedControlPlanes) > 0 || len(p.Exclude) > 0
	if !replacesData || !excludesAny {
		return nil
	}
	users, err := p.UsersOf(ctx, t)
	if err != nil {
		return err
	}
	named := state.Wishes{Exclude: p.ExcludedControlPlanes, NameIsEnough: !p.AllNamespaces}
	for i := range users {
		name := client.ObjectKeyFromObject(&users[i])
		if named.Excludes(name) {
			t.adviseDeletion(name, &users[i])
			return fmt.Errorf("control plane %s is excluded, but runs on it, and would lose its data too. "+
				"Delete it, remove it from --%s, or restore single control planes with '%s restore'",
				name, excludeControlPlanes, command.Name)
		}
		if slices.Contains(p.Exclude, name.Namespace) {
			t.Warnf("control plane %s is in an excluded namespace, but runs on this etcd, so its data are replaced too. "+
				"To keep them, restore single control planes with '%s restore' instead", name, command.Name)
		}
	}
	return nil
}
