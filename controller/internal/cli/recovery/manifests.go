package recovery

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// printManifests prints the control planes to stdout, as a YAML stream for "kubectl apply". Whatever must not be
// applied is in comments. It leaves out an etcd that was not recovered, because a control plane would start empty on
// it. A dry run prints all etcds.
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
		for _, cp := range t.controlPlanes {
			if err := s.printControlPlane(t, cp); err != nil {
				return err
			}
		}
	}
	return nil
}

// commentf prints one line of YAML comment. Printf escapes line breaks in its arguments, so stored text cannot end the
// comment.
func (s *session) commentf(format string, args ...any) {
	s.Printf("# "+format+"\n", args...)
}

// printCommented prints YAML that "kubectl apply" must not act on.
func (s *session) printCommented(value any) error {
	encoded, err := terminal.EncodeYAML(value)
	if err != nil {
		return err
	}
	for line := range strings.Lines(encoded) {
		s.commentf("%s", strings.TrimSuffix(line, "\n"))
	}
	return nil
}

// printControlPlane prints one YAML document: the control plane's manifest, or comments that say what to do instead.
func (s *session) printControlPlane(t *tenant, cp *controlPlane) error {
	s.Printf("---\n")
	s.commentf("Control plane %s, on etcd %s.", cp.name, t.name)
	if s.dryRun {
		s.commentf("Do not create it before its etcd is recovered.")
	}
	if !s.sourceTrusted() {
		s.commentf("Tenants can write the bucket that this comes from. Review it before you apply it.")
	}

	// A successor is a control plane that was created again under the same name. Either it is to get the old data, or
	// there is a reason why it does not.
	hasSuccessor := cp.exists && (cp.needsRestore || cp.whyLacksData != "")
	if !cp.exists && cp.whyLacksData != "" {
		s.commentf("It starts empty, because %s", cp.whyLacksData)
	}
	switch {
	case cp.listed.HalfRestored:
		return s.printHalfRestored(cp)

	case hasSuccessor:
		s.commentf("It has been created again.")
		return nil

	case cp.object == nil:
		s.commentf("Its spec is not stored. Create it from your own, with %s", cp.dataStoreSettings())
		s.printNewPrefixAdvice(cp)
		return nil

	case cp.stored.HelmRelease != nil:
		return s.printCozystackApplication(cp)

	case cp.stored.Owner != "":
		s.commentf("A %s created it. Create that again, so that the TenantControlPlane gets %s",
			cp.stored.Owner, cp.dataStoreSettings())
		s.printNewPrefixAdvice(cp)
		return nil

	case !cp.inOwnNamespace:
		// The keys in this message are the Secrets with its CA and its service account key, and not keys in etcd.
		s.commentf("Its namespace is missing or is not this tenant's, so its keys were not restored. " +
			"If you trust it, create the namespace")
		s.commentf("and run '%s import --identity FILE -n %s' on the same source. Then apply this.",
			command.Name, t.name.Namespace)
		return s.printCommented(cp.object.Object)
	}
	return s.YAML(cp.object.Object)
}

func (s *session) printHalfRestored(cp *controlPlane) error {
	s.commentf("It is half restored in this snapshot, and must not be started. " +
		"Restore it from an earlier Backup first.")

	hasOwnManifest := cp.object != nil && cp.stored.Owner == ""
	if !hasOwnManifest {
		return nil
	}
	return s.printCommented(cp.object.Object)
}

// dataStoreSettings returns the fields that a new TenantControlPlane needs to find this control plane's data.
func (cp *controlPlane) dataStoreSettings() string {
	return fmt.Sprintf("spec.dataStore: %s, spec.dataStoreSchema: %s, spec.dataStoreUsername: %s",
		cp.listed.DataStore, cp.listed.DataStoreSchema, cmp.Or(cp.listed.DataStoreUsername, `""`))
}

func (s *session) printNewPrefixAdvice(cp *controlPlane) {
	s.commentf("If Kamaji gives it a new key prefix, it is empty until you run this command again with %s",
		cp.includeFlag())
}

// printCozystackApplication says how to get a control plane back on Cozystack, where a Kubernetes application creates
// it. That application has no setting for the schema.
func (s *session) printCozystackApplication(cp *controlPlane) error {
	release := cp.stored.HelmRelease
	kind := release.Labels[cozystack.LabelApplicationKind]
	name := release.Labels[cozystack.LabelApplicationName]

	if !cp.inOwnNamespace {
		s.commentf("Its keys were not restored. "+
			"First create the Tenant of namespace %s, on this etcd, and run this command again.", cp.name.Namespace)
	}
	s.commentf("On Cozystack, create the %s application %s in namespace %s, with its previous values.",
		kind, name, cp.name.Namespace)
	s.printNewPrefixAdvice(cp)
	s.commentf("Data that are encrypted with aesgcm or KMS cannot move. For those, its TenantControlPlane must get %s",
		cp.dataStoreSettings())

	if !s.showSecrets {
		s.commentf("--show-secrets prints the application with its values.")
		return nil
	}
	application := cozystackApplicationOf(release, cp.name.Namespace)
	if !cp.inOwnNamespace {
		return s.printCommented(application)
	}
	return s.YAML(application)
}

// cozystackApplicationOf returns the Cozystack application behind a HelmRelease. The application's spec is the
// release's values.
func cozystackApplicationOf(release *sealing.Object, namespace string) map[string]any {
	return map[string]any{
		"apiVersion": backupsv1alpha1.DefaultApplicationGroup + "/" + backupsv1alpha1.DefaultApplicationVersion,
		"kind":       release.Labels[cozystack.LabelApplicationKind],
		"metadata":   map[string]any{"namespace": namespace, "name": release.Labels[cozystack.LabelApplicationName]},
		"spec":       valuesOf(release),
	}
}

// printRelease prints the etcd's values and its HelmRelease, for an administrator who installs the etcd manually.
func (s *session) printRelease(t *tenant) error {
	if release := t.Document.Release; release != nil {
		s.Printf("---\n")
		s.commentf("The values of etcd %s, for chart %s %s:", t.name, release.Chart, release.ChartVersion)
		if err := s.printCommented(release.Values); err != nil {
			return err
		}
	}

	if t.Document.HelmRelease == nil {
		return nil
	}
	release, err := t.storedHelmRelease()
	if err != nil {
		return nil //nolint:nilerr // the plan reports it
	}
	s.Printf("---\n")
	s.commentf("The HelmRelease of etcd %s:", t.name)
	return s.printCommented(release.Object.Object)
}
