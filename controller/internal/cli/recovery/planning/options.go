package planning

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

const (
	defaultParallel = 4
	defaultTimeout  = 15 * time.Minute
)

// These flags decide about single control planes.
const (
	includeControlPlanes = "include-control-planes"
	excludeControlPlanes = "exclude-control-planes"
)

// Options are the command's flags. AddFlags describes them.
type Options struct {
	importer.Source
	// Given are the flags as the user has set them, without those that all commands have.
	Given command.FlagValues

	// FromPrivateStore means that the source is the bucket of a private strategy.
	FromPrivateStore bool

	// These select the etcds and their snapshots.
	AllNamespaces bool
	Exclude       []string
	Include       []string
	// ExcludedControlPlanes is the value of --exclude-control-planes.
	ExcludedControlPlanes []string
	Lineages              []string
	Backup                string

	To     string
	states []string
	// Choice is the parsed value of --to and --backup. Choices has the exceptions of --state, by namespace/name.
	Choice  state.Choice
	Choices map[string]state.Choice

	SigningKeysFile string
	// SigningKeys are the public keys in that file.
	SigningKeys changelog.Keys

	Credentials      string
	ShareCredentials bool

	Chart        string
	chartVersion string

	Full           bool
	Details        bool
	Apply          bool
	ShowSecrets    bool
	DryRun         bool
	Yes            bool
	Overwrite      bool
	overwriteEtcds []string

	Rehearse        bool
	StagingClass    string
	StagingEndpoint string

	Parallel int
	Timeout  time.Duration
	// RestoreOptions are passed on to the RestoreJobs.
	RestoreOptions restoreflags.Options
}

// AddFlags adds the flags that only this command has.
func (o *Options) AddFlags(f *pflag.FlagSet) {
	f.BoolVarP(&o.AllNamespaces, "all-namespaces", "A", false, "Recover every etcd that the source has")
	f.StringSliceVar(&o.Exclude, "exclude", nil,
		"With -A: leave out these `namespaces`, such as those of deleted tenants. namespace/name means only one etcd")
	f.StringSliceVar(&o.Include, "include", nil,
		"With -A and --full: recover the etcds of these `namespaces`, although their copies ended long ago. "+
			"namespace/name means only one etcd")
	f.StringSliceVar(&o.ExcludedControlPlanes, excludeControlPlanes, nil,
		"Leave out these control planes, each as `namespace/name`. For a deleted one, that accepts the deletion")
	f.BoolVar(&o.Full, "full", false,
		"Also bring back Tenants or namespaces, applications or control planes, worker pools and Plans. "+
			"With -A, make the mirror writable")
	f.BoolVar(&o.Details, "details", false, "Show the full plan of each etcd, as --dry-run does")
	f.StringSliceVar(&o.Lineages, "lineage", nil,
		"For etcds with several lineages: the `IDs` of those to recover, or \"newest\"")
	f.StringVar(&o.Backup, "backup", "", "With -n: recover the Backup with this `name` instead of the newest")
	f.StringVar(&o.To, "to", "",
		"The `time` to recover, \"latest\", or \"snapshot\" for no change log "+
			"(default: latest; snapshot with --backup or without a log)")
	f.StringArrayVar(&o.states, "state", nil,
		"The state of one etcd, as `namespace/name=state`, instead of --to and --backup: a value of --to, "+
			"\"backup/NAME\", or \"current\" to keep what an earlier run has restored. "+
			"For one control plane, add \":namespace/name\" to its etcd. Can be repeated")
	f.StringVar(&o.SigningKeysFile, "signing-keys", "",
		"A PEM `file` with the public keys that signed the change logs. "+
			"The controller trusts them from then on. A mirror and a private store have their own")
	f.StringVar(&o.Credentials, "credentials", "",
		"A Secret, as `namespace/name`, with the S3 credentials of the store that stages restores. "+
			"It is copied to namespaces that lack them. With {namespace} in it, each gets its own Secret")
	f.BoolVar(&o.ShareCredentials, importer.ShareCredentialsFlag, false,
		"Let --credentials leave one key in the namespaces of several tenants, who can then read each other's snapshots")
	f.StringVar(&o.Chart, "chart", "", "The tenant `chart` for etcds that are not installed, as helm accepts it")
	f.StringVar(&o.chartVersion, "chart-version", "", "The `version` of that chart (default: helm's choice)")
	f.BoolVar(&o.Apply, "apply", false,
		"Create the control planes. Only from a mirror or a private store, and only in the tenant's own namespaces")
	f.BoolVar(&o.ShowSecrets, "show-secrets", false, "Also print the values of releases, which may contain secrets")
	f.BoolVar(&o.DryRun, "dry-run", false, "Only print the plan and the manifests")
	f.BoolVarP(&o.Yes, "yes", "y", false,
		"Do not ask for confirmation. Etcds that have data are then refused, unless --overwrite is set")
	f.BoolVar(&o.Overwrite, "overwrite", false, "Replace the data of existing etcds without asking for each name")
	f.StringSliceVar(&o.overwriteEtcds, "overwrite-etcd", nil,
		"Like --overwrite, but only for these `etcds`, each as namespace/name[=job]")
	f.BoolVar(&o.Rehearse, "rehearse", false, "Never write to the source store. Needs --staging-class")
	f.StringVar(&o.StagingClass, "staging-class", "",
		"With --rehearse: the `name` of a BackupClass with another bucket")
	f.StringVar(&o.StagingEndpoint, "staging-endpoint", "",
		"With --rehearse or --mirror: the `URL` to use instead of the endpoint of the store that stages restores")
	f.IntVar(&o.Parallel, "parallel", defaultParallel, "The `number` of etcds to recover at once")
	f.DurationVar(&o.Timeout, "timeout", defaultTimeout,
		"Give up on an etcd that has not started this `duration` after its installation. "+
			"It also limits the wait for a mirror that is behind, and each wait of --full")
}

// FromMirror reports whether the source is a mirror, and not the bucket of a BackupClass.
func (o *Options) FromMirror() bool {
	return o.Mirror != ""
}

// ReadsAllTenants reports whether the source's credentials are sure to open the objects of every namespace.
func (o *Options) ReadsAllTenants() bool {
	return o.FromMirror() || o.FromPrivateStore
}

// ForwardedEndpoint returns the address that the flags give the store that stages restores, or "". It holds for each
// class in that store.
func (o *Options) ForwardedEndpoint() string {
	return cmp.Or(o.StagingEndpoint, o.ClassEndpoint())
}

// RehearsesFromBucket reports whether the command itself has to copy each snapshot to the staging bucket.
func (o *Options) RehearsesFromBucket() bool {
	return o.Rehearse && !o.FromMirror()
}

// CreatesControlPlanes reports whether the command creates the control planes, and does not only print them.
func (o *Options) CreatesControlPlanes() bool {
	return o.Apply || o.Full
}

// UsageProblem returns the first thing that is wrong with the flags, or "". The namespace is the value of -n.
func (o *Options) UsageProblem(namespace string) string {
	bothSelections := o.AllNamespaces && namespace != ""
	noSelection := !o.AllNamespaces && namespace == ""
	hasSecondStore := o.Rehearse || o.FromMirror()
	recoversPlatform := o.Full && o.AllNamespaces
	rehearsesFromMirror := o.Rehearse && o.FromMirror()

	switch {
	case bothSelections, noSelection:
		return "select either one tenant with -n NAMESPACE, or all with -A"
	case !o.FromMirror() && o.Class == "":
		return "name the source: a BackupMirror with --mirror, or the bucket of a BackupClass with --class"
	case o.Full && o.ShowSecrets:
		return "--full prints no manifests: to review them, use --dry-run --show-secrets without --full"
	case len(o.Include) > 0 && !recoversPlatform:
		return "--include needs -A and --full"
	case o.Backup != "" && o.AllNamespaces:
		return "--backup names a Backup of one tenant: use it with -n, or write --state NAMESPACE/NAME=backup/BACKUP"
	case len(o.Exclude) > 0 && !o.AllNamespaces:
		return "--exclude needs -A"
	case o.Rehearse && o.StagingClass == "":
		return "--rehearse needs --staging-class: a restore stages its snapshot in a writable store, " +
			"which must not be the source. Create a BackupClass with another bucket"
	case o.StagingClass != "" && !o.Rehearse:
		return "--staging-class needs --rehearse"
	case o.StagingEndpoint != "" && !hasSecondStore:
		return "--staging-endpoint needs --rehearse or --mirror: for the source's address, use --endpoint"
	case rehearsesFromMirror && o.Class != "":
		return "a rehearsal from a mirror uses only --staging-class: leave out --class"
	case o.ShareCredentials && o.Credentials == "":
		return "--" + importer.ShareCredentialsFlag + " needs --credentials"
	case o.chartVersion != "" && o.Chart == "":
		return "--chart-version needs --chart"
	case o.Parallel < 1:
		return "--parallel must be at least 1"
	case o.Timeout <= 0:
		return "--timeout must be a positive duration, such as 15m"
	}
	return o.exclusionProblem()
}

// SourceProblem returns why the flags do not fit the source, or "". FromPrivateStore must be set.
func (o *Options) SourceProblem() string {
	switch {
	case o.FromMirror() || !o.CreatesControlPlanes():
		return ""
	case o.FromPrivateStore && len(o.Identities) > 0:
		return "--identity opens recovery documents from before the store became private, which tenants could forge. " +
			"The store's own identity is in its Secret: leave out --identity, or else --full and --apply"
	case o.FromPrivateStore:
		return ""
	case o.Full:
		return "--full needs --mirror or a private store, because tenants can write this class's bucket and forge what is in it"
	}
	return "--apply needs --mirror or a private store. Tenants can write this class's bucket and forge the specs in it: " +
		"leave out --apply, review the printed manifests, and apply them yourself"
}

func (o *Options) exclusionProblem() string {
	for _, name := range o.ExcludedControlPlanes {
		if o.AllNamespaces && !strings.Contains(name, "/") {
			return fmt.Sprintf("--%s %q lacks the namespace: write NAMESPACE/NAME", excludeControlPlanes, name)
		}
		if slices.Contains(o.RestoreOptions.Names(restoreflags.IncludeControlPlanes), name) {
			return fmt.Sprintf("--%s and --%s both name %q: remove one", includeControlPlanes, excludeControlPlanes, name)
		}
	}
	return ""
}

// wishes returns what the flags say about single control planes.
func (o *Options) wishes() state.Wishes {
	return state.Wishes{
		Include:            o.RestoreOptions.Names(restoreflags.IncludeControlPlanes),
		Exclude:            o.ExcludedControlPlanes,
		NameIsEnough:       !o.AllNamespaces,
		ExcludedNamespaces: o.Exclude,
	}
}

// namesEtcd reports whether the value of --include or --exclude has an etcd or its namespace.
func namesEtcd(list []string, etcd client.ObjectKey) bool {
	return slices.Contains(list, etcd.Namespace) || slices.Contains(list, etcd.String())
}

// ChoiceFor returns the state that the flags ask for in one etcd.
func (o *Options) ChoiceFor(etcd client.ObjectKey) state.Choice {
	if choice, named := o.Choices[etcd.String()]; named {
		return choice
	}
	return o.Choice
}

func (o *Options) parseStates(now time.Time) error {
	o.Choices = map[string]state.Choice{}
	for _, input := range o.states {
		etcd, value, _ := strings.Cut(input, "=")
		choice, err := state.ParseChoice(value, now)
		if err != nil {
			return fmt.Errorf("--state %q: %w. Write NAMESPACE/NAME=STATE, as in tenant-a/etcd=snapshot", input, err)
		}
		if choice.Current && strings.Contains(etcd, ":") {
			return fmt.Errorf("--state %q: only an etcd can be kept. Write a time, latest or backup/NAME", input)
		}
		if _, repeated := o.Choices[etcd]; repeated {
			return fmt.Errorf("--state names etcd %q twice: remove one", etcd)
		}
		o.Choices[etcd] = choice
	}
	return nil
}

// LoadChangeLogFlags parses --to and --state, and reads the file of --signing-keys.
func (o *Options) LoadChangeLogFlags(now time.Time) error {
	choice, err := state.NewChoice(o.To, o.Backup, now)
	if err != nil {
		return fmt.Errorf("--to: %w. To recover without the change log, write --to %s", err, state.ToSnapshot)
	}
	o.Choice = choice
	if err := o.parseStates(now); err != nil {
		return err
	}

	if o.SigningKeysFile != "" {
		keys, err := readSigningKeys(o.SigningKeysFile)
		if err != nil {
			return fmt.Errorf("--signing-keys: %w", err)
		}
		o.SigningKeys = keys
	}
	return nil
}

func readSigningKeys(file string) (changelog.Keys, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	keys, err := changelog.ParseKeys(content)
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return nil, errors.New("the file has no public key in PEM format")
	}
	return keys, nil
}

// DescribeSource names the source in a sentence.
func (o *Options) DescribeSource() string {
	if o.FromMirror() {
		return "BackupMirror " + o.Mirror
	}
	return "the bucket of BackupClass " + o.Class
}
