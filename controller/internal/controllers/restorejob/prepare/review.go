package prepare

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// reviewer compares a verified snapshot with the control planes that exist now. It runs in the background, on a copy of the record.
type reviewer struct {
	*world.Tools
	rec     checkpoint.Checkpoint
	cluster *unstructured.Unstructured
}

func (w Preparing) newReviewer() reviewer {
	return reviewer{Tools: w.Tools, rec: *w.Checkpoint, cluster: w.Cluster.DeepCopy()}
}

// skip returns the prefixes that the comparison of a live restore leaves out.
func (r reviewer) skip(ctx context.Context, facts artifact.Facts) ([]string, error) {
	survey, err := report.ReadSurvey(ctx, r.Planes(), &r.rec, report.Find(facts, report.Live{}))
	return survey.Skipped(), err
}

// review adds its verdict to the findings.
func (r reviewer) review(ctx context.Context, facts artifact.Facts, found *checkpoint.Findings) error {
	survey, err := report.ReadSurvey(ctx, r.Planes(), &r.rec, found)
	if err != nil {
		if r.rec.Live() {
			return err
		}
		// A fault in Kamaji must not block the recovery of a broken etcd.
		found.Warnings = []string{"the control planes, their Nodes and encryption keys were not checked: " + status.Brief(err.Error())}
		return nil
	}
	found.Review = survey.Review(facts)
	if !r.rec.Unwritten { // otherwise the data stay the same
		r.checkEncryption(ctx, survey, facts, found.LiveMember).AddTo(&found.Review, r.rec.AllowUnknownEncryptionKeys)
	}
	return nil
}

// checkEncryption finds the encryption keys that the snapshot needs and its API servers lack.
func (r reviewer) checkEncryption(
	ctx context.Context, s report.Survey, facts artifact.Facts, member string,
) report.Encryption {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	live := &liveValues{reviewer: r, member: member}
	defer live.close()
	var e report.Encryption
	users := s.Users()
	for _, root := range slices.Sorted(maps.Keys(facts.Encryption)) {
		if !s.Writes(root) {
			continue
		}
		to := &e.Unknown
		missing, checked := r.notConfigured(ctx, users[root], facts.Encryption[root])
		if !checked {
			if missing, checked = live.notInUse(ctx, root, facts.Encryption[root]); !checked {
				to = &e.Unchecked
			}
		}
		slices.Sort(missing)
		for _, name := range slices.Compact(missing) {
			to.Add(name + " (" + s.NameOf(root) + ")")
		}
	}
	return e
}

// notConfigured returns the keys that are not in a control plane's EncryptionConfiguration. Checked is false if that cannot be read.
func (r reviewer) notConfigured(ctx context.Context, plane *kamajiv1alpha1.TenantControlPlane, keys []database.EncryptionKey) (
	missing []string, checked bool,
) {
	if plane == nil {
		return nil, false
	}
	config, err := r.Planes().EncryptionOf(ctx, plane)
	if err != nil {
		log.FromContext(ctx).V(1).Info("comparing encryption keys with live values", "controlPlane", plane.Name, "cause", err)
		return nil, false
	}
	for _, key := range keys {
		if !config.Reads(key) {
			missing = append(missing, key.Name)
		}
	}
	return missing, true
}

// liveValues reads values from one member of the running etcd. It connects at the first use.
type liveValues struct {
	reviewer
	member string
	space  etcd.Space
	err    error
}

// notInUse returns the keys that no live value below a root is encrypted with. Checked is false if there are no values to judge by.
func (l *liveValues) notInUse(ctx context.Context, root string, keys []database.EncryptionKey) (missing []string, checked bool) {
	for _, key := range keys {
		if key.Name != database.Identity {
			missing = append(missing, key.Name)
		}
	}
	if len(missing) > 0 && l.space == nil && l.err == nil {
		l.space, l.err = l.dial(ctx)
	}
	// Secrets come first: unless a key was rotated, the first of them ends the search.
	for _, below := range []string{"/" + root + "/secrets", "/" + root} {
		if len(missing) == 0 || l.err != nil {
			break
		}
		for kv, err := range l.space.Range(ctx, []byte(below+"/"), []byte(below+"0")) {
			used := database.EncryptionKeyOf(kv.Value)
			missing, checked, l.err = slices.DeleteFunc(missing, func(name string) bool { return name == used }), true, err
			if len(missing) == 0 || err != nil {
				break
			}
		}
	}
	return missing, checked && l.err == nil
}

func (l *liveValues) dial(ctx context.Context) (etcd.Space, error) {
	noMember := errors.New("no member answers")
	if l.cluster == nil || l.member == "" {
		return nil, noMember
	}
	hosts, err := l.Members().MemberHosts(ctx, l.cluster)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(hosts, func(host string) bool { return host == l.member || strings.HasPrefix(host, l.member+".") })
	if i < 0 {
		return nil, noMember
	}
	config, err := l.TLS(ctx, l.cluster)
	if err != nil {
		return nil, err
	}
	target, err := l.Members().AsRoot(ctx, l.cluster, members.MemberTarget(hosts[i], config))
	if err != nil {
		return nil, err
	}
	return l.WriteBacks.DialSpace(target)
}

func (l *liveValues) close() {
	if l.space != nil {
		_ = l.space.Close()
	}
}
