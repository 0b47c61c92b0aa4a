package report

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// printManifests prints the control planes to stdout, as a YAML stream for "kubectl apply". Whatever must not be
// applied is in comments. It leaves out an etcd that was not recovered, because a control plane would start empty on
// it. A dry run prints all etcds, and --full prints none.
func (r *Report) printManifests() error {
	if r.Full {
		return nil
	}
	for _, t := range r.Etcds {
		hasFailed := t.Err != nil && !r.DryRun
		if t.Rebuilt() != nil || hasFailed {
			continue
		}
		if r.DryRun && r.ShowSecrets {
			if err := r.printRelease(t); err != nil {
				return err
			}
		}
		for _, cp := range t.ControlPlanes {
			if err := r.printControlPlane(t, cp); err != nil {
				return err
			}
		}
	}
	return nil
}

// commentf prints one line of YAML comment. Printf escapes line breaks in its arguments, so stored text cannot end the
// comment.
func (r *Report) commentf(format string, args ...any) {
	r.Printf("# "+format+"\n", args...)
}

// printCommented prints YAML that "kubectl apply" must not act on.
func (r *Report) printCommented(value any) error {
	encoded, err := terminal.EncodeYAML(value)
	if err != nil {
		return err
	}
	for line := range strings.Lines(encoded) {
		r.commentf("%s", strings.TrimSuffix(line, "\n"))
	}
	return nil
}

// printControlPlane prints one YAML document: the control plane's manifest, or comments that say what to do instead.
func (r *Report) printControlPlane(t *execution.Etcd, cp *planning.ControlPlane) error {
	r.Printf("---\n")
	r.commentf("Control plane %s, on etcd %s.", cp.Name, t.Name)
	if r.DryRun {
		r.commentf("Do not create it before its etcd is recovered.")
	}
	if !r.SourceTrusted {
		r.commentf("Tenants can write the bucket that this comes from. Review it before you apply it.")
	}

	// A successor is a control plane that was created again under the same name. Either it is to get the old data, or
	// there is a reason why it does not.
	lacksData := cp.NeedsRestore || t.WhyLacksData(cp) != ""
	hasSuccessor := t.Exists(cp) && lacksData
	if !t.Exists(cp) && t.WhyLacksData(cp) != "" {
		r.commentf("It lacks its data: %s", t.WhyLacksData(cp))
	}
	switch {
	case cp.Listed.HalfRestored:
		return r.printHalfRestored(cp)

	case hasSuccessor:
		r.commentf("It has been created again.")
		return nil

	case cp.Object == nil:
		r.commentf("Its spec is not stored. Create it from your own, with %s", dataStoreSettings(cp))
		r.printNewPrefixAdvice(cp)
		return nil

	case cp.Stored.HelmRelease != nil:
		return r.printCozystackApplication(t, cp)

	case cp.Stored.Owner != "":
		r.commentf("A %s created it. Create that again, so that the TenantControlPlane gets %s",
			cp.Stored.Owner, dataStoreSettings(cp))
		r.printNewPrefixAdvice(cp)
		return nil

	case !cp.InOwnNamespace:
		// The keys in this message are the Secrets with its CA and its service account key, and not keys in etcd.
		r.commentf("Its namespace is missing or is not this tenant's, so its keys were not restored. " +
			"If you trust it, create the namespace")
		r.commentf("and run '%s import --identity FILE -n %s' on the same source. Then apply this.",
			command.Name, t.Name.Namespace)
		return r.printCommented(cp.Object.Object)
	}

	object := cp.Object.DeepCopy()
	if lacksData {
		r.commentf("It has no replicas until its restore starts it.")
		if err := planning.StopUntilRestored(object); err != nil {
			return err
		}
	}
	return r.YAML(object.Object)
}

func (r *Report) printHalfRestored(cp *planning.ControlPlane) error {
	r.commentf("It is half restored in this snapshot, and must not be started. " +
		"Restore it from an earlier Backup first.")

	hasOwnManifest := cp.Object != nil && cp.Stored.Owner == ""
	if !hasOwnManifest {
		return nil
	}
	return r.printCommented(cp.Object.Object)
}

// dataStoreSettings returns the fields that a new TenantControlPlane needs to find this control plane's data.
func dataStoreSettings(cp *planning.ControlPlane) string {
	return fmt.Sprintf("spec.dataStore: %s, spec.dataStoreSchema: %s, spec.dataStoreUsername: %s",
		cp.Listed.DataStore, cp.Listed.DataStoreSchema, cmp.Or(cp.Listed.DataStoreUsername, `""`))
}

func (r *Report) printNewPrefixAdvice(cp *planning.ControlPlane) {
	r.commentf("If Kamaji gives it a new key prefix, it is empty until you run this command again with %s",
		cp.IncludeFlag())
}

// printCozystackApplication says how to get a control plane back on Cozystack, where a Kubernetes application creates it.
func (r *Report) printCozystackApplication(t *execution.Etcd, cp *planning.ControlPlane) error {
	release := cp.Stored.HelmRelease
	kind := release.Labels[cozystack.LabelApplicationKind]
	name := release.Labels[cozystack.LabelApplicationName]

	printObject := r.YAML
	if !cp.InOwnNamespace {
		printObject = r.printCommented
		r.commentf("Its keys were not restored. "+
			"First create the Tenant of namespace %s, on this etcd, and run this command again.", cp.Name.Namespace)
	}
	if !t.Exists(cp) && !t.IsOwnEtcd() {
		r.commentf("Apply this once, before its application exists. That application would otherwise get an empty etcd of its own.")
		if err := printObject(claimWithPrefix(cp).Object); err != nil {
			return err
		}
		r.Printf("---\n")
	}
	r.commentf("On Cozystack, create the %s application %s in namespace %s, with its previous values.",
		kind, name, cp.Name.Namespace)
	if !r.ShowSecrets {
		r.commentf("--show-secrets prints the application with its values.")
		return nil
	}
	application := cozystack.NewApplication(kind, cp.Name.Namespace, name).Object
	application["spec"] = state.ValuesOf(release)
	return printObject(application)
}

// claimWithPrefix returns a KamajiControlPlane that also gives the control plane its previous key prefix. The
// application has no setting for that, and Helm leaves these fields as they are.
func claimWithPrefix(cp *planning.ControlPlane) *unstructured.Unstructured {
	claim := cp.SharedEtcdClaim()
	spec := claim.Object["spec"].(map[string]any)
	spec["dataStoreSchema"] = string(cp.Listed.DataStoreSchema)
	if user := cp.Listed.DataStoreUsername; user != "" {
		spec["dataStoreUsername"] = user
	}
	return claim
}

// printRelease prints the etcd's values and its HelmRelease, for an administrator who installs the etcd manually.
func (r *Report) printRelease(t *execution.Etcd) error {
	if release := t.Document.Release; release != nil {
		r.Printf("---\n")
		r.commentf("The values of etcd %s, for chart %s %s:", t.Name, release.Chart, release.ChartVersion)
		if err := r.printCommented(release.Values); err != nil {
			return err
		}
	}

	if t.Document.HelmRelease == nil {
		return nil
	}
	release, err := t.Lost().StoredHelmRelease()
	if err != nil {
		return nil //nolint:nilerr // the plan reports it
	}
	r.Printf("---\n")
	r.commentf("The HelmRelease of etcd %s:", t.Name)
	return r.printCommented(release.Object.Object)
}
