package replace

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/impact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxMessageNames limits the names in a sentence. A command has all of them.
const maxMessageNames = 5

// checkNeighbors adds the obstacles that come from control planes which were created after the backup. It reads them
// again each time, because one may be created while the restore prepares its snapshots.
func checkNeighbors(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if !cp.Guards.Neighbors || rc.Cluster == nil {
		return nil
	}
	survey, surveyErr := impact.ReadSurvey(ctx, rc.Finder(), cp, cp.Findings)
	var atRisk map[string]string
	if surveyErr == nil {
		rc.Refuse((*observed.Problem)(survey.Refusal()))
		atRisk = survey.AtRisk()
		if len(atRisk) == 0 && len(cp.Findings.Purge) == 0 {
			return nil
		}
	}
	// Without a quorum, the method Live is no way out, and the old volumes keep the data.
	if votes, err := rc.CountVoters(ctx); err != nil || !votes.CanServe() {
		return err
	}
	if surveyErr != nil {
		return fmt.Errorf("find the control planes that the restore would empty: %w", surveyErr)
	}
	rc.Refuse(checkNoneEmptied(ctx, rc, atRisk))
	rc.Refuse(checkStillVacant(ctx, rc))
	return nil
}

// checkNoneEmptied refuses the restore if the running etcd has keys of the control planes, or may have.
func checkNoneEmptied(ctx context.Context, rc *steps.Context, prefixes map[string]string) *observed.Problem {
	var names []string
	var unreadable error
	for _, name := range slices.Sorted(maps.Keys(prefixes)) {
		found := false
		if unreadable == nil {
			found, unreadable = hasLiveKey(ctx, rc, prefixes[name], func([]byte) bool { return true })
		}
		if found || unreadable != nil {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	message := fmt.Sprintf("a Replace would delete all data of %s, because the snapshot has none of %s keys. "+
		`To keep those data and restore the rest, run "%s". `+
		`To discard them, set spec.options.%s, or run "%s"`,
		text.Some(names, maxMessageNames), text.Form(len(names), "its", "their"), joboptions.LiveCommand(rc.Job),
		joboptions.EmptyControlPlanes, joboptions.ReplaceCommand(rc.Job, joboptions.EmptyControlPlanes, names))
	return &observed.Problem{Reason: backupsv1alpha1.ReasonControlPlaneAtRisk, Message: message}
}

// checkStillVacant refuses the restore if a prefix that it is going to purge has got a control plane's data since the
// review. If etcd cannot be read now, the review stands.
func checkStillVacant(ctx context.Context, rc *steps.Context) *observed.Problem {
	for _, deleted := range rc.Checkpoint.Findings.Purge {
		found, err := hasLiveKey(ctx, rc, deleted.Prefix, life.ProvesWhole)
		if err != nil {
			break
		}
		if found {
			return &observed.Problem{
				Reason: backupsv1alpha1.ReasonAborted,
				Message: "a control plane has written below " + deleted.Prefix +
					" after the restore had checked that prefix. Create another RestoreJob",
			}
		}
	}
	return nil
}

// hasLiveKey reports whether the running etcd has a matching key below a prefix. matches gets the rest of the key.
func hasLiveKey(ctx context.Context, rc *steps.Context, prefix string, matches func([]byte) bool) (bool, error) {
	from, to := []byte(prefix), []byte(prefix)
	to[len(to)-1]++

	found := false
	err := onAnyMember(ctx, rc, rc.Cluster, func(member etcd.Target) error {
		return members.Call(ctx, rc.Dialer.DialKeys, member, func(ctx context.Context, keys etcd.Keys) error {
			for key, err := range keys.List(ctx, from, to) {
				if err != nil {
					return err
				}
				if found = matches(key[len(prefix):]); found {
					break
				}
			}
			return nil
		})
	})
	return found, err
}

// onAnyMember calls the members of a cluster in turn, as an administrator, until a call succeeds.
func onAnyMember(
	ctx context.Context, rc *steps.Context, cluster *unstructured.Unstructured, call func(etcd.Target) error,
) error {
	hosts, err := rc.Members().MemberHosts(ctx, cluster)
	if err != nil {
		return err
	}
	member, err := rc.Members().AdminTarget(ctx, cluster, "")
	if err != nil {
		return err
	}

	err = errors.New("the cluster has no members")
	for _, host := range hosts {
		member.Host = host
		if err = call(member); err == nil {
			break
		}
	}
	return err
}
