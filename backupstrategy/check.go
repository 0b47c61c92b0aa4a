package backupstrategy

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/proving"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/restoring"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// Check says what is wrong with a strategy before any job meets it: templates that do not parse, parameters that a class row does not give, and
// destinations that could not be written to, or that would move with the application. Each problem names the row and the field.
func Check(strategy *strategyv1alpha1.Etcd, classes []backupsv1alpha1.BackupClass) []string {
	var problems []string
	if _, err := (Trust{Strategy: strategy}).formerTemplates(); err != nil {
		problems = append(problems, err.Error())
	}
	if _, err := sealing.Recipients(strategy.Annotations); err != nil {
		problems = append(problems, err.Error())
	}
	problems = append(problems, checkNames(strategy, classes)...)
	s3 := strategy.Spec.Template.Destination.S3
	if s3 == nil {
		return append(problems, fieldPath+" is not set: it is the only store that the strategy knows")
	}
	if broken := checkSyntax(s3); len(broken) > 0 {
		return append(problems, broken...)
	}
	problems = append(problems, eachRow(strategy, classes, checkRow)...)
	problems = append(problems, eachRow(strategy, classes, checkHost)...)
	return append(problems, eachRow(strategy, classes, func(_ strategyv1alpha1.EtcdTemplate, row backupsv1alpha1.BackupClassStrategy) error {
		parameters := maps.Clone(row.Parameters)
		for _, mistake := range parameterMistakes(strategy, row) {
			delete(parameters, mistake.Name) // checkNames has reported it
		}
		_, retention := ParseRetention(parameters, nil)
		_, schedule := ParseSchedule(parameters, nil)
		_, proofs := proving.PolicyOf(parameters)
		return errors.Join(retention, schedule, proofs, restoring.Check(parameters))
	})...)
}

// Warn says what may go wrong with a strategy that is valid.
func Warn(strategy *strategyv1alpha1.Etcd, classes []backupsv1alpha1.BackupClass) []string {
	return eachRow(strategy, classes, func(template strategyv1alpha1.EtcdTemplate, row backupsv1alpha1.BackupClassStrategy) error {
		place, err := placeOf(template, row, neighbours[0][0])
		if err == nil && google(hostOf(place.Endpoint)) {
			return errGoogle
		}
		return nil
	})
}

// eachRow looks at the rows that lead to a strategy, and names those with something to say.
func eachRow(strategy *strategyv1alpha1.Etcd, classes []backupsv1alpha1.BackupClass, look func(strategyv1alpha1.EtcdTemplate, backupsv1alpha1.BackupClassStrategy) error) []string {
	var said []string
	for i := range classes {
		for n, row := range classes[i].Spec.Strategies {
			if !IsEtcdStrategy(row.StrategyRef) || row.StrategyRef.Name != strategy.Name {
				continue
			}
			if err := look(strategy.Spec.Template, row); err != nil {
				said = append(said, fmt.Sprintf("BackupClass %q, spec.strategies[%d]: %s", classes[i].Name, n, err))
			}
		}
	}
	return said
}

func checkSyntax(s3 *strategyv1alpha1.EtcdS3) []string {
	var problems []string
	for _, f := range fieldsOf(s3, &Destination{}) {
		if _, err := parseTemplate(f.name, f.template); err != nil {
			problems = append(problems, fmt.Sprintf("%s%s: the template does not parse: %s", fieldPath, f.name, err))
		}
	}
	return problems
}

// neighbours are applications that must not share a place, each as namespace and name: whoever may write a Backup in the one namespace could then name a snapshot
// of the other as its own. The later ones do where a template joins the two with a dash, or with nothing.
var neighbours = [][2][2]string{
	{{"one", "etcd"}, {"other", "etcd"}},
	{{"one", "two-etcd"}, {"one-two", "etcd"}},
	{{"one", "twoetcd"}, {"onetwo", "etcd"}},
}

// onlyNames is the spec of an application that has nothing but its name and namespace. It is not empty, or a template could pass it over.
var onlyNames = map[string]any{"": ""}

// placeOf is where a row leads for an application of that namespace and name.
func placeOf(template strategyv1alpha1.EtcdTemplate, row backupsv1alpha1.BackupClassStrategy, application [2]string) (Destination, error) {
	ref := StrategyRef(application[1])
	ref.APIGroup, ref.Kind = row.Application.APIGroup, row.Application.Kind
	return Render(template, Application(ref, application[0], onlyNames), row.Parameters)
}

// checkHost refuses what works only on the machine of whoever tried it. Jobs do not ask: the places of tests are there.
func checkHost(template strategyv1alpha1.EtcdTemplate, row backupsv1alpha1.BackupClassStrategy) error {
	place, err := placeOf(template, row, neighbours[0][0])
	if err != nil || !thePodItself(hostOf(place.Endpoint)) {
		return nil //nolint:nilerr // checkRow has told it
	}
	return fmt.Errorf("%sendpoint: the Pods that store and read snapshots would look for %s in themselves: write the store's Service with its namespace, as http://name.namespace.svc:9000", fieldPath, place.Endpoint)
}

// checkRow renders the strategy for applications that have nothing but their names and namespaces: whatever else they have may change or be missing, and a Backup is
// looked for where the application leads to on the day of the restore.
func checkRow(template strategyv1alpha1.EtcdTemplate, row backupsv1alpha1.BackupClassStrategy) error {
	for i, pair := range neighbours {
		one, err := placeOf(template, row, pair[0])
		var other Destination
		if err == nil {
			other, err = placeOf(template, row, pair[1])
		}
		var missing *missingKey
		switch {
		case errors.As(err, &missing) && strings.HasPrefix(missing.path, ".Application"):
			return fmt.Errorf("%s changes or is missing in some applications, and Backups from before a change cannot be restored: write .Application.metadata.namespace, .Application.metadata.name or .Parameters in its place",
				missing.path)
		case err != nil:
			return err
		case one.Endpoint != other.Endpoint || one.Bucket != other.Bucket || one.Prefix != other.Prefix:
		case i == 0:
			return fmt.Errorf("%skey renders to %q for every namespace, so tenants' snapshots cannot be told apart: put {{ .Application.metadata.namespace }}/ into it, or into the bucket",
				fieldPath, one.Prefix)
		default:
			return fmt.Errorf("%skey: application %q of namespace %q and %q of %q would share %s, and could restore each other's snapshots: put {{ .Application.metadata.namespace }}/ into it, with the slash",
				fieldPath, pair[0][1], pair[0][0], pair[1][1], pair[1][0], one)
		}
	}
	return nil
}
