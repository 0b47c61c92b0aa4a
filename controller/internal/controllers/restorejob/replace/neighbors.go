package replace

import (
	"cmp"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/impact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxMessageNames limits the names in a sentence. A command has all of them.
const maxMessageNames = 5

// checkNeighbors adds the obstacles that come from control planes and Nodes which were created after the backup. It reads
// the control planes again each time, because one may be created while the restore prepares its snapshots.
func checkNeighbors(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if !cp.Guards.Neighbors || rc.Cluster == nil {
		return nil
	}
	survey, surveyErr := impact.ReadSurvey(ctx, rc.Finder(), rc.Job, cp, cp.Findings)
	if surveyErr == nil {
		rc.Refuse((*observed.Problem)(survey.Refusal()))
		if len(survey.AtRisk()) == 0 && len(cp.Findings.Purge) == 0 && !needsNodeCheck(rc, survey) {
			return nil
		}
	}

	votes, err := rc.CountVoters(ctx)
	switch {
	case err != nil:
		return err
	case surveyErr != nil && !votes.CanServe():
		return nil // A fault in Kamaji must not block the recovery of a broken etcd. The old volumes keep the data.
	case surveyErr != nil:
		return fmt.Errorf("find the control planes that the restore would empty: %w", surveyErr)
	case !votes.CanServe():
		return rc.Collect(checkNoneEmptiedWithoutQuorum(ctx, rc, survey))
	}
	rc.Refuse(checkNoneEmptied(ctx, rc, survey))
	rc.Refuse(checkNodes(ctx, rc, survey))
	rc.Refuse(checkStillVacant(ctx, rc))
	return nil
}

// checkNoneEmptied refuses the restore if the running etcd has keys of a control plane that the snapshot lacks, or may
// have. It also refuses it for a control plane with a new prefix, which would not get the data that the user wants back.
func checkNoneEmptied(ctx context.Context, rc *steps.Context, survey impact.Survey) *observed.Problem {
	prefixes := survey.AtRisk()
	var names []string
	var unreadable error
	for _, name := range slices.Sorted(maps.Keys(prefixes)) {
		isHarmed := survey.HasNewPrefix(name)
		if !isHarmed && unreadable == nil {
			isHarmed, unreadable = hasLiveKey(ctx, rc, prefixes[name], func([]byte) bool { return true })
		}
		if isHarmed || unreadable != nil {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	// If the predecessors are all that the snapshot has, no other restore returns any data.
	isNewer := func(name string) bool { return !survey.HasNewPrefix(name) }
	restoresOthers := survey.RestoresAnyUser() || len(rc.Checkpoint.Findings.OtherRoots) > 0
	if !restoresOthers && !slices.ContainsFunc(names, isNewer) {
		return refuseEmptying(names, survey.NewPrefixAdvice())
	}
	keep := fmt.Sprintf(`To keep those data and restore the rest, run "%s"`, joboptions.LiveCommand(rc.Job))
	return refuseEmptying(names, keep, discardAdvice(rc.Job, "To discard them", names), survey.NewPrefixAdvice())
}

// checkNoneEmptiedWithoutQuorum refuses the restore for each control plane that the snapshot lacks. etcd cannot be asked,
// and no safety snapshot can be taken, so the old volumes may have the only copy of its data.
func checkNoneEmptiedWithoutQuorum(ctx context.Context, rc *steps.Context, survey impact.Survey) (*observed.Problem, error) {
	names := slices.Sorted(maps.Keys(survey.AtRisk()))
	hasNeverServed := !rc.State.Bootstrapped()
	if len(names) == 0 || hasNeverServed || rc.Checkpoint.Origin.SafetySnapshot {
		return nil, nil
	}
	repair, err := quorumAdvice(ctx, rc)
	if err != nil {
		return nil, err
	}
	restore := fmt.Sprintf(`To restore the rest afterwards, run "%s"`, joboptions.LiveCommand(rc.Job))
	discard := discardAdvice(rc.Job, "To discard those data, or if no volume has them any more", names)
	return refuseEmptying(names, repair, restore, discard, survey.NewPrefixAdvice()), nil
}

// quorumAdvice says how an etcd without a quorum gets one with its current data.
func quorumAdvice(ctx context.Context, rc *steps.Context) (string, error) {
	full, err := databaseFull(ctx, rc)
	if err != nil {
		return "", err
	}
	if full {
		return "The database is full (alarm NOSPACE), and the members have all data. " +
			remedies.ClearAlarmFor(cozystack.SpecOwnerOf(rc.Cluster)), nil
	}
	class, err := rc.KnownClass(ctx)
	request := "recover-" + fmt.Sprintf("%.8s", rc.Job.UID)
	command := remedies.RecoverQuorumCommand(rc.Job.Namespace, rc.Application(), request, cmp.Or(class, "BACKUP_CLASS"))
	return fmt.Sprintf(`To keep those data, bring the members back, or recover the quorum from their volumes with "%s"`, command), err
}

func discardAdvice(job *backupsv1alpha1.RestoreJob, purpose string, names []string) string {
	return fmt.Sprintf(`%s, set spec.options.%s, or run "%s"`,
		purpose, joboptions.EmptyControlPlanes, joboptions.ReplaceCommand(job, joboptions.EmptyControlPlanes, names))
}

// refuseEmptying returns the refusal for some control planes. It leaves out empty advice.
func refuseEmptying(names []string, advice ...string) *observed.Problem {
	message := fmt.Sprintf("a Replace would delete all data of %s, because the snapshot has none of %s keys",
		text.Some(names, maxMessageNames), text.Form(len(names), "its", "their"))
	for _, sentence := range advice {
		if sentence != "" {
			message += ". " + sentence
		}
	}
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
	from, to := rangeOf(prefix)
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

// rangeOf returns the range of the keys below a prefix that ends with a slash.
func rangeOf(prefix string) (from, to []byte) {
	from, to = []byte(prefix), []byte(prefix)
	to[len(to)-1]++
	return from, to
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
