package backupstrategy

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// checkNames reports misspelled and misplaced annotations and parameters of a strategy and of the classes that use it.
func checkNames(strategy *strategyv1alpha1.Etcd, classes []backupsv1alpha1.BackupClass) []string {
	problems := messagesOf(spelling.Annotations(strategy.Annotations))
	uses := func(entry backupsv1alpha1.BackupClassStrategy) bool { return usesStrategy(entry, strategy) }
	for i := range classes {
		if !slices.ContainsFunc(classes[i].Spec.Strategies, uses) {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(classes[i].Annotations)) {
			if strings.HasPrefix(name, spelling.Prefix) {
				problems = append(problems,
					fmt.Sprintf("BackupClass %q: annotation %q has no effect on a BackupClass: "+
						"move it to the strategy or the Plan, or use a parameter", classes[i].Name, name))
			}
		}
	}

	checkParameters := func(_ strategyv1alpha1.EtcdTemplate, entry backupsv1alpha1.BackupClassStrategy) error {
		if found := messagesOf(parameterMistakes(strategy, entry)); len(found) > 0 {
			return errors.New(strings.Join(found, "; "))
		}
		return nil
	}
	return append(problems, checkEntries(strategy, classes, checkParameters)...)
}

// parameterMistakes returns the misspelled parameters of an entry. It leaves out the parameters that a template reads,
// because they may have any name.
func parameterMistakes(strategy *strategyv1alpha1.Etcd, entry backupsv1alpha1.BackupClassStrategy) []spelling.Mistake {
	var templates strings.Builder
	templates.WriteString(strategy.Annotations[AnnotationFormerDestinations])
	if s3 := strategy.Spec.Template.Destination.S3; s3 != nil {
		for _, f := range fieldsOf(s3, &Destination{}) {
			templates.WriteString(f.template)
		}
	}
	return slices.DeleteFunc(spelling.Parameters(entry.Parameters), func(m spelling.Mistake) bool {
		readAsField := strings.Contains(templates.String(), ".Parameters."+m.Name)
		readByIndex := strings.Contains(templates.String(), strconv.Quote(m.Name))
		return readAsField || readByIndex
	})
}

func messagesOf(mistakes []spelling.Mistake) []string {
	var all []string
	for _, m := range mistakes {
		all = append(all, m.Message)
	}
	return all
}
