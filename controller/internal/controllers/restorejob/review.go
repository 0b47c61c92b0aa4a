package restorejob

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// originOf returns what the review needs to know about a Backup. Cluster is the running EtcdCluster, or nil.
func originOf(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) checkpoint.Origin {
	o := checkpoint.Origin{SafetySnapshot: backup.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] != ""}
	if controlPlanes, recorded := backupstrategy.ControlPlanesOf(backup); recorded {
		o.ControlPlanes = make([]checkpoint.OriginControlPlane, 0, len(controlPlanes))
		for _, p := range controlPlanes {
			o.ControlPlanes = append(o.ControlPlanes, checkpoint.OriginControlPlane{
				Name: p.Namespace + "/" + p.Name, UID: p.UID, Schema: p.DataStoreSchema, DataStore: p.DataStore,
				Version: p.KubernetesVersion, HalfRestored: p.HalfRestored,
			})
		}
	}
	if cluster == nil {
		return o
	}
	o.SameLineage = lineage.OfBackup(backup, cluster) == lineage.OfCluster(cluster)
	if uid := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]; uid != "" {
		o.OtherCluster = uid != string(cluster.GetUID())
	} else {
		_, restored, _ := unstructured.NestedFieldNoCopy(cluster.Object, "spec", "bootstrap", "restore")
		o.OtherCluster = restored && cluster.GetCreationTimestamp().After(backup.Spec.TakenAt.Time)
	}
	return o
}

// reviewer compares a verified snapshot with the current control planes. It runs in the background, on a copy of the checkpoint.
type reviewer struct {
	*Tools
	cp      checkpoint.Checkpoint
	cluster *unstructured.Unstructured
}

func (rc *reconcileContext) newReviewer() reviewer {
	return reviewer{Tools: rc.Tools, cp: *rc.Checkpoint, cluster: rc.Cluster.DeepCopy()}
}

// skip returns the prefixes that the comparison of a live restore leaves out.
func (r reviewer) skip(ctx context.Context, facts artifact.Facts) ([]string, error) {
	survey, err := report.ReadSurvey(ctx, r.finder(), &r.cp, report.NewFindings(facts, report.Live{}))
	return survey.Skipped(), err
}

// review adds its verdict to the findings.
func (r reviewer) review(ctx context.Context, facts artifact.Facts, found *checkpoint.Findings) error {
	survey, err := report.ReadSurvey(ctx, r.finder(), &r.cp, found)
	if err != nil {
		if r.cp.Live() {
			return err
		}
		// A fault in Kamaji must not block the recovery of a broken etcd.
		found.Warnings = []string{"the control planes, their Nodes and encryption keys were not checked: " + status.Brief(err.Error())}
		return nil
	}
	found.Review = survey.Review(facts)
	if !r.cp.RequireUnmodified { // otherwise the data stay the same
		r.checkEncryption(ctx, survey, facts, found.LiveMember).AddTo(&found.Review, r.cp.AllowUnknownEncryptionKeys)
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
func (r reviewer) notConfigured(ctx context.Context, controlPlane *kamajiv1alpha1.TenantControlPlane, keys []database.EncryptionKey) (
	missing []string, checked bool,
) {
	if controlPlane == nil {
		return nil, false
	}
	config, err := r.finder().EncryptionOf(ctx, controlPlane)
	if err != nil {
		log.FromContext(ctx).V(1).Info("comparing encryption keys with live values", "controlPlane", controlPlane.Name, "cause", err)
		return nil, false
	}
	for _, key := range keys {
		if !config.CanDecrypt(key) {
			missing = append(missing, key.Name)
		}
	}
	return missing, true
}

// liveValues reads values from one member of the running etcd. It connects at the first use.
type liveValues struct {
	reviewer
	member string
	space  etcd.KeySpace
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

func (l *liveValues) dial(ctx context.Context) (etcd.KeySpace, error) {
	noMember := errors.New("no member answers")
	if l.cluster == nil || l.member == "" {
		return nil, noMember
	}
	hosts, err := l.members().MemberHosts(ctx, l.cluster)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(hosts, func(host string) bool { return host == l.member || strings.HasPrefix(host, l.member+".") })
	if i < 0 {
		return nil, noMember
	}
	return l.KeySync.Dial(ctx, l.members(), l.cluster, hosts[i])
}

func (l *liveValues) close() {
	if l.space != nil {
		_ = l.space.Close()
	}
}

// checkReview returns why the review of the snapshot refuses the restore, or nil. A live restore repeats the review until its first write,
// because a control plane may be recreated or start to migrate while the safety snapshot is taken.
func (rc *reconcileContext) checkReview(ctx context.Context) (*observed.Problem, error) {
	found := rc.Checkpoint.Findings
	switch {
	case found == nil:
		return nil, nil
	case found.Refusal != nil:
		return (*observed.Problem)(found.Refusal), nil
	case !rc.Checkpoint.Live():
		return nil, nil
	}
	survey, err := report.ReadSurvey(ctx, rc.finder(), rc.Checkpoint, found)
	if err != nil {
		return nil, err
	}
	if r := survey.Refusal(); r != nil {
		return (*observed.Problem)(r), nil
	}
	uid := survey.NamedUID()
	recreated := uid != "" && found.ControlPlaneUID != "" && uid != found.ControlPlaneUID
	if recreated || slices.ContainsFunc(survey.Skipped(), func(prefix string) bool { return !found.Skips(prefix) }) {
		return &observed.Problem{
			Reason:  backupsv1alpha1.ReasonAborted,
			Message: "a control plane was deleted, recreated or moved after the restore had checked it. Create another RestoreJob",
		}, nil
	}
	return nil, nil
}
