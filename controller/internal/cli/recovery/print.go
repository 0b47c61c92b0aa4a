package recovery

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func (s *session) describeSource() string {
	if s.Mirror != "" {
		return "BackupMirror " + s.Mirror
	}
	return "the bucket of BackupClass " + s.Class
}

func (s *session) printPlan(tenants []*tenant) {
	s.Notef("Plan: recover %s from %s. Restores are staged in the store of BackupClass %s.\n",
		text.Count(len(tenants), "etcd"), s.describeSource(), cmp.Or(s.stagingClass, s.Class))
	if s.Mirror != "" {
		s.Notef("During the restores, the controller has the private key in Secret %s.\n", s.privateKeySecret())
	}
	if !s.trusted() {
		s.Notef("Tenants can write the source, and forge the namespaces, data, keys and values below. Check that you expect each snapshot.\n")
	}
	if len(s.signingKeys) > 0 {
		s.Notef("From now on, the controller trusts change logs that are signed with key %s.\n",
			strings.Join(slices.Sorted(maps.Keys(s.signingKeys)), " or "))
	}
	for _, t := range tenants {
		s.printTenant(t)
	}
}

func (s *session) printTenant(t *tenant) {
	s.Notef("\n%s\n", t.name)
	line := func(label string, value any) { s.Notef("  %-15s %s\n", label+":", value) }
	if t.item != nil {
		line("Snapshot", describeSnapshot(t.item)+", "+terminal.Age(s.Now(), t.item.TakenAt)+" old")
	}
	if t.err == nil {
		if !t.resumed() {
			line("Recovers to", s.describeTarget(t))
		}
		line("Etcd", s.describeSteps(t))
		for _, p := range t.controlPlanes {
			line("Control plane", p.name.String()+": "+s.describeControlPlane(p))
		}
	}
	for _, warning := range t.warnings {
		line("Warning", terminal.Yellow(warning))
	}
	if t.err != nil {
		line("Refused", terminal.Red(command.Explain(t.err)))
	}
}

func (s *session) describeSteps(t *tenant) any {
	switch {
	case t.restored:
		return "already restored, by RestoreJob " + t.job.Name + ". To restore it again, delete that job and use --overwrite"
	case t.resumed():
		return "follow RestoreJob " + t.job.Name + " of an earlier run"
	case t.data != "":
		return terminal.Yellow("it " + t.data + ". The restore replaces its data")
	}
	var steps []string
	if !t.namespaceExists {
		steps = append(steps, "create the namespace")
	}
	return strings.Join(append(steps, cmp.Or(t.installer.description, "already installed"), "restore the data"), "; ")
}

func (s *session) describeControlPlane(p *controlPlane) string {
	keys := "restore its keys"
	switch {
	case !p.own:
		return "its namespace is missing or is not this tenant's, so its keys are not restored and it is not created"
	case len(p.keys) == 0:
		keys = "its keys are not available, so its kubeconfigs, tokens and nodes become invalid"
	case slices.ContainsFunc(p.keys, func(key *importer.ControlPlaneSecret) bool { return key.Outcome == importer.Refused }):
		keys = "it keeps its current keys"
	case !slices.ContainsFunc(p.keys, func(key *importer.ControlPlaneSecret) bool { return key.Outcome != importer.Present }):
		keys = "it has its keys"
	}
	switch {
	case p.successor != "":
		return keys + "; it has a new key prefix: stop it and replace its data"
	case p.withoutData != "":
		return keys + "; " + p.withoutData
	case p.exists:
		return keys + "; it exists, and is not changed"
	case s.apply && p.obstacle() == "":
		return keys + "; create it"
	case s.apply:
		return keys + "; not created, because " + p.obstacle()
	}
	return keys + "; print its manifest or settings"
}

// printManifests prints a YAML stream. What cannot be applied is in comments. An etcd that failed is left out, because a control plane
// would start empty on it.
func (s *session) printManifests(tenants []*tenant) error {
	for _, t := range tenants {
		if t.err != nil && !s.dryRun {
			continue
		}
		if s.dryRun && s.showSecrets {
			if err := s.printRelease(t); err != nil {
				return err
			}
		}
		for _, p := range t.controlPlanes {
			if err := s.printControlPlane(t, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// comment prints one line. Printf escapes line breaks in its arguments, so stored text cannot end the comment.
func (s *session) comment(format string, args ...any) { s.Printf("# "+format+"\n", args...) }

func (s *session) printControlPlane(t *tenant, p *controlPlane) error {
	s.Printf("---\n")
	s.comment("Control plane %s, on etcd %s.", p.name, t.name)
	if s.dryRun {
		s.comment("Do not create it before its etcd is recovered.")
	}
	if !s.trusted() {
		s.comment("Tenants can write the bucket that this comes from. Review it before you apply it.")
	}
	l := p.listed
	settings := fmt.Sprintf("spec.dataStore: %s, spec.dataStoreSchema: %s, spec.dataStoreUsername: %s",
		l.DataStore, l.DataStoreSchema, cmp.Or(l.DataStoreUsername, `""`))
	switch {
	case l.HalfRestored:
		s.comment("It is half restored in this snapshot, and must not be started. Restore it from an earlier Backup first.")
		if p.object != nil && p.stored.Owner == "" {
			return s.printCommented(p.object.Object)
		}
	case p.successor != "", p.withoutData != "":
		s.comment("It has been created again, with a new key prefix.")
	case p.object == nil:
		s.comment("Its spec is not stored. Create it from your own, with %s", settings)
		s.comment(runAgain, p.includeFlag())
	case p.stored.HelmRelease != nil:
		return s.printApplication(p, settings)
	case p.stored.Owner != "":
		s.comment("A %s created it. Create that again, so that the TenantControlPlane gets %s", p.stored.Owner, settings)
		s.comment(runAgain, p.includeFlag())
	case !p.own:
		s.comment("Its namespace is missing or is not this tenant's, so its keys were not restored. If you trust it, create the namespace")
		s.comment("and run '%s import --identity FILE -n %s' on the same source. Then apply this.", command.Name, t.name.Namespace)
		return s.printCommented(p.object.Object)
	default:
		return s.YAML(p.object.Object)
	}
	return nil
}

const runAgain = "If Kamaji gives it a new key prefix, it is empty until you run this command again with %s"

// printApplication says what to set on Cozystack, whose Kubernetes application has no setting for the schema.
func (s *session) printApplication(p *controlPlane, settings string) error {
	release := p.stored.HelmRelease
	kind, name := release.Labels[cozystack.LabelApplicationKind], release.Labels[cozystack.LabelApplicationName]
	if !p.own {
		s.comment("Its keys were not restored. First create the Tenant of namespace %s, on this etcd, and run this command again.",
			p.name.Namespace)
	}
	s.comment("On Cozystack, create the %s application %s in namespace %s, with its previous values.", kind, name, p.name.Namespace)
	s.comment(runAgain, p.includeFlag())
	s.comment("Data that are encrypted with aesgcm or KMS cannot move. For those, its TenantControlPlane must get %s", settings)
	if !s.showSecrets {
		s.comment("--show-secrets prints the application with its values.")
		return nil
	}
	if !p.own {
		return s.printCommented(applicationOf(release, p.name.Namespace))
	}
	return s.YAML(applicationOf(release, p.name.Namespace))
}

// applicationOf returns the Cozystack application behind a HelmRelease. Its spec is the release's values.
func applicationOf(release *sealing.Object, namespace string) map[string]any {
	spec := struct{ Values json.RawMessage }{json.RawMessage("{}")}
	_ = json.Unmarshal(release.Spec, &spec) // without values, the spec is empty
	return map[string]any{
		"apiVersion": backupsv1alpha1.DefaultApplicationGroup + "/" + backupsv1alpha1.DefaultApplicationVersion,
		"kind":       release.Labels[cozystack.LabelApplicationKind],
		"metadata":   map[string]any{"namespace": namespace, "name": release.Labels[cozystack.LabelApplicationName]},
		"spec":       spec.Values,
	}
}

// printRelease prints what installed the etcd, for an administrator who installs it manually.
func (s *session) printRelease(t *tenant) error {
	if release := t.document.Release; release != nil {
		s.Printf("---\n")
		s.comment("The values of etcd %s, for chart %s %s:", t.name, release.Chart, release.ChartVersion)
		if err := s.printCommented(release.Values); err != nil {
			return err
		}
	}
	if t.document.HelmRelease == nil {
		return nil
	}
	release, err := storedRelease(t)
	if err != nil {
		return nil //nolint:nilerr // the plan reports it
	}
	s.Printf("---\n")
	s.comment("The HelmRelease of etcd %s:", t.name)
	return s.printCommented(release.Object.Object)
}

// printCommented prints YAML that "kubectl apply" must not act on.
func (s *session) printCommented(v any) error {
	encoded, err := terminal.EncodeYAML(v)
	for line := range strings.Lines(encoded) {
		s.comment("%s", strings.TrimSuffix(line, "\n"))
	}
	return err
}

// printResult prints one line for each etcd, and returns the command's error.
func (s *session) printResult(tenants []*tenant) error {
	var result error
	s.Notef("\n")
	for _, t := range tenants {
		if t.err != nil {
			result = command.Exit(command.ExitFailed)
		}
		switch {
		case s.dryRun:
		case t.err != nil:
			s.say(t, "%s: %s", terminal.Red("not recovered"), command.Explain(t.err))
		default:
			s.say(t, "%s from Backup %s%s", terminal.Green("recovered"), t.item.Backup, t.position.summary())
		}
		result = cmp.Or(s.printLeftOut(t), result)
	}
	switch {
	case s.dryRun:
		s.Notef("This was a dry run. Nothing was changed.\n")
	case result != nil:
		s.Notef("Fix the causes, and run the same command again. It skips what is done.\n")
	case !s.rehearse:
		s.Notef("Plans are not part of a backup. Create them again, or no further backups are taken.\n")
	}
	return result
}

// printLeftOut prints the control planes that were not created or have no data. It returns the command's error if there are any.
func (s *session) printLeftOut(t *tenant) (result error) {
	for _, p := range t.controlPlanes {
		switch {
		case p.refusal != "":
			s.say(t, "control plane %s was %s: %s", p.name, terminal.Red("not created"), p.refusal)
		case p.withoutData != "":
			s.say(t, "control plane %s %s: %s", p.name, terminal.Red("lacks its data"), p.withoutData)
		default:
			continue
		}
		result = command.Exit(command.ExitFailed)
	}
	return result
}
