package restorejob

import (
	"context"
	"errors"
	"iter"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
)

// desk is where a rig's restores into a running etcd write.
type desk struct{ writeBacks *keysync.Runner }

// RestoreMethod implements Sources.
func (g *rig) RestoreMethod(ctx context.Context, backup *backupsv1alpha1.Backup) (string, error) {
	if g.sources != nil {
		return g.sources.RestoreMethod(ctx, backup)
	}
	return "", nil
}

// Examine implements Artifacts.
func (g *rig) Examine(ctx context.Context, ns string, source location.Source, login verifier.Login, live iter.Seq2[[]byte, error]) (verifier.Verified, artifact.Facts, error) {
	p, err := g.Verify(ctx, ns, source, login)
	facts := g.facts
	if live != nil {
		facts.Difference = &artifact.Difference{}
		for key := range live {
			prefix := artifact.Prefix(key)
			if facts.Prefixes[prefix].Keys == 0 {
				d := &facts.Difference.Vanish
				if d.Prefixes == nil {
					d.Prefixes = map[string]int64{}
				}
				d.Keys++
				d.Prefixes[prefix]++
			}
		}
	}
	return p, facts, err
}

// DialKeys implements etcd.KeyDialer.
func (g *rig) DialKeys(target etcd.Target) (etcd.Keys, error) {
	reader, err := g.Dial(target)
	if err != nil {
		return nil, err
	}
	return reader.(*fakeMember), nil
}

// DialMaintenance returns a member that can only clear the NOSPACE alarm.
func (g *rig) DialMaintenance(target etcd.Target) (etcd.Maintenance, error) {
	reader, err := g.Dial(target)
	if err != nil {
		return nil, err
	}
	return fakeMaintenance{member: reader.(*fakeMember)}, nil
}

type fakeMaintenance struct {
	etcd.Maintenance
	member *fakeMember
}

func (m fakeMaintenance) DisarmNoSpace(ctx context.Context) error { return m.member.DisarmNoSpace(ctx) }
func (m fakeMaintenance) Close() error                            { return m.member.Close() }

// DialLogin implements etcd.LoginDialer.
func (g *rig) DialLogin(target etcd.Target) (etcd.Login, error) {
	reader, err := g.Dial(target)
	if err != nil {
		return nil, err
	}
	member := reader.(*fakeMember)
	member.target = target
	return member, nil
}

func (m *fakeMember) ReadOne(context.Context) error {
	if m.g.refuseRead == nil {
		return nil
	}
	return m.g.refuseRead(m.target)
}

func (m *fakeMember) List(context.Context) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, k := range m.g.liveKeys {
			if !yield([]byte(k), nil) {
				return
			}
		}
		if m.g.listError != nil {
			yield(nil, m.g.listError)
		}
	}
}

func (m *fakeMember) Revision() int64 { return 1000 }

func (m *fakeMember) DisarmNoSpace(context.Context) error {
	m.g.disarmed.Add(1)
	return nil
}

// upkeep is what the rig's members do with their files. Compacting, where set, tells whether one still deletes; defragmented lists them in their order.
type upkeep struct {
	compacting   func(member string) bool
	defragmented []string
}

// DialBackend implements etcd.UpkeepDialer.
func (g *rig) DialBackend(target etcd.Target) (etcd.Backend, error) {
	reader, err := g.Dial(target)
	if err != nil {
		return nil, err
	}
	return reader.(*fakeMember), nil
}

func (m *fakeMember) AwaitCompaction(ctx context.Context, revision int64) error {
	if m.g.compacting != nil && m.g.compacting(m.name) {
		return context.DeadlineExceeded
	}
	s, err := m.Status(ctx)
	if err == nil && revision > s.Revision {
		err = errors.New("a future revision")
	}
	return err
}

func (m *fakeMember) Defragment(context.Context) error {
	m.g.mu.Lock()
	defer m.g.mu.Unlock()
	m.g.defragmented = append(m.g.defragmented, m.name)
	return nil
}

// chartCluster is what the tenant chart renders, with or without its options.
func chartCluster(ns string, options bool) *unstructured.Unstructured {
	spec := map[string]any{
		"version": "3.6.11", "replicas": int64(3), "storage": map[string]any{"size": "1Gi"},
		"additionalMetadata": map[string]any{"labels": map[string]any{"cozystack.io/service": "etcd"}},
	}
	if options {
		spec["options"] = map[string]any{"snapshotCount": int64(10000), "quotaBackendBytes": int64(1 << 30)}
	}
	u := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	u.SetGroupVersionKind(clusterspec.Kind)
	u.SetNamespace(ns)
	u.SetName("etcd")
	u.SetLabels(map[string]string{"app.kubernetes.io/managed-by": "Helm", fluxv2.LabelName: "etcd", fluxv2.LabelNamespace: ns})
	u.SetAnnotations(map[string]string{"meta.helm.sh/release-name": "etcd", "meta.helm.sh/release-namespace": ns})
	return u
}

func condition(job *backupsv1alpha1.RestoreJob, kind string) string {
	if c := meta.FindStatusCondition(job.Status.Conditions, kind); c != nil {
		return string(c.Status) + "/" + c.Reason
	}
	return ""
}
