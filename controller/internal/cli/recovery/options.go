package recovery

import (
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

const (
	defaultParallel = 4
	defaultTimeout  = 15 * time.Minute
)

// options are the command's flags. addFlags describes them.
type options struct {
	importer.Source
	// given are the flags as the user has set them, without those that all commands have.
	given flagValues

	// These select the etcds and their snapshots.
	allNamespaces bool
	exclude       []string
	include       []string
	lineages      []string
	backup        string

	to     string
	states []string
	// choice is the parsed value of --to and --backup. choices has the exceptions of --state, by namespace/name.
	choice  state.Choice
	choices map[string]state.Choice

	signingKeysFile string
	// signingKeys are the public keys in that file.
	signingKeys changelog.Keys

	credentials  string
	chart        string
	chartVersion string

	full           bool
	details        bool
	apply          bool
	showSecrets    bool
	dryRun         bool
	yes            bool
	overwrite      bool
	overwriteEtcds []string

	rehearse        bool
	stagingClass    string
	stagingEndpoint string

	parallel int
	timeout  time.Duration
	// restoreOptions are passed on to the RestoreJobs.
	restoreOptions restoreflags.Options
}

func (o *options) addFlags(f *pflag.FlagSet) {
	f.BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "Recover every etcd that the source has")
	f.StringSliceVar(&o.exclude, "exclude", nil,
		"With -A: leave out these `namespaces`, such as those of deleted tenants. namespace/name means only one etcd")
	f.StringSliceVar(&o.include, "include", nil,
		"With -A and --full: recover the etcds of these `namespaces`, although their copies ended long ago. "+
			"namespace/name means only one etcd")
	f.BoolVar(&o.full, "full", false,
		"Also bring back Tenants or namespaces, applications or control planes, worker pools and Plans. "+
			"With -A, make the mirror writable")
	f.BoolVar(&o.details, "details", false, "Show the full plan of each etcd, as --dry-run does")
	f.StringSliceVar(&o.lineages, "lineage", nil,
		"For etcds with several lineages: the `IDs` of those to recover, or \"newest\"")
	f.StringVar(&o.backup, "backup", "", "With -n: recover the Backup with this `name` instead of the newest")
	f.StringVar(&o.to, "to", "",
		"The `time` to recover, \"latest\", or \"snapshot\" for no change log "+
			"(default: latest; snapshot with --backup or without a log)")
	f.StringArrayVar(&o.states, "state", nil,
		"The state of one etcd, as `namespace/name=state`, instead of --to and --backup: a value of --to, "+
			"\"backup/NAME\", or \"current\" to keep what an earlier run has restored. Can be repeated")
	f.StringVar(&o.signingKeysFile, "signing-keys", "",
		"A PEM `file` with the public keys that signed the change logs. "+
			"The controller trusts them from then on. A mirror has its own")
	f.StringVar(&o.credentials, "credentials", "",
		"A Secret, as `namespace/name`, with the S3 credentials of the store that stages restores. "+
			"It is copied to namespaces that lack them")
	f.StringVar(&o.chart, "chart", "", "The tenant `chart` for etcds that are not installed, as helm accepts it")
	f.StringVar(&o.chartVersion, "chart-version", "", "The `version` of that chart (default: helm's choice)")
	f.BoolVar(&o.apply, "apply", false,
		"Create the control planes. Only from a mirror, and only in the tenant's own namespaces")
	f.BoolVar(&o.showSecrets, "show-secrets", false, "Also print the values of releases, which may contain secrets")
	f.BoolVar(&o.dryRun, "dry-run", false, "Only print the plan and the manifests")
	f.BoolVarP(&o.yes, "yes", "y", false,
		"Do not ask for confirmation. Etcds that have data are then refused, unless --overwrite is set")
	f.BoolVar(&o.overwrite, "overwrite", false, "Replace the data of existing etcds without asking for each name")
	f.StringSliceVar(&o.overwriteEtcds, "overwrite-etcd", nil,
		"Like --overwrite, but only for these `etcds`, each as namespace/name")
	f.BoolVar(&o.rehearse, "rehearse", false, "Never write to the source store. Needs --staging-class")
	f.StringVar(&o.stagingClass, "staging-class", "",
		"With --rehearse: the `name` of a BackupClass with another bucket")
	f.StringVar(&o.stagingEndpoint, "staging-endpoint", "",
		"With --rehearse: the `URL` to use instead of that class's endpoint")
	f.IntVar(&o.parallel, "parallel", defaultParallel, "The `number` of etcds to recover at once")
	f.DurationVar(&o.timeout, "timeout", defaultTimeout,
		"Give up on an etcd that has not started this `duration` after its installation. "+
			"It also limits each wait of --full")
}

// fromMirror reports whether the source is a mirror, and not the bucket of a BackupClass.
func (o *options) fromMirror() bool {
	return o.Mirror != ""
}

// createsControlPlanes reports whether the command creates the control planes, and does not only print them.
func (o *options) createsControlPlanes() bool {
	return o.apply || o.full
}

// backupNamed reports whether the user has chosen the snapshot with --backup.
func (o *options) backupNamed() bool {
	return o.backup != ""
}

// usageProblem returns the first thing that is wrong with the flags, or "". The namespace is the value of -n.
func (o *options) usageProblem(namespace string) string {
	bothSelections := o.allNamespaces && namespace != ""
	noSelection := !o.allNamespaces && namespace == ""
	hasStagingFlag := o.stagingClass != "" || o.stagingEndpoint != ""
	recoversPlatform := o.full && o.allNamespaces
	rehearsesFromMirror := o.rehearse && o.fromMirror()

	switch {
	case bothSelections, noSelection:
		return "select either one tenant with -n NAMESPACE, or all with -A"
	case !o.fromMirror() && o.Class == "":
		return "name the source: a BackupMirror with --mirror, or the bucket of a BackupClass with --class"
	case o.full && !o.fromMirror():
		return "--full needs --mirror, because tenants can write a class's bucket and forge what is in it"
	case o.full && o.showSecrets:
		return "--full prints no manifests: to review them, use --dry-run --show-secrets without --full"
	case len(o.include) > 0 && !recoversPlatform:
		return "--include needs -A and --full"
	case o.apply && !o.fromMirror():
		return "--apply needs --mirror. Tenants can write a class's bucket and forge the specs in it: " +
			"leave out --apply, review the printed manifests, and apply them yourself"
	case o.backupNamed() && o.allNamespaces:
		return "--backup names a Backup of one tenant: use it with -n, or write --state NAMESPACE/NAME=backup/BACKUP"
	case len(o.exclude) > 0 && !o.allNamespaces:
		return "--exclude needs -A"
	case o.rehearse && o.stagingClass == "":
		return "--rehearse needs --staging-class: a restore stages its snapshot in a writable store, " +
			"which must not be the source. Create a BackupClass with another bucket"
	case hasStagingFlag && !o.rehearse:
		return "--staging-class and --staging-endpoint need --rehearse"
	case rehearsesFromMirror && o.Class != "":
		return "a rehearsal from a mirror uses only --staging-class: leave out --class"
	case o.chartVersion != "" && o.chart == "":
		return "--chart-version needs --chart"
	case o.parallel < 1:
		return "--parallel must be at least 1"
	case o.timeout <= 0:
		return "--timeout must be a positive duration, such as 15m"
	}
	return ""
}

// namesEtcd reports whether the value of --include or --exclude has an etcd or its namespace.
func namesEtcd(list []string, etcd client.ObjectKey) bool {
	return slices.Contains(list, etcd.Namespace) || slices.Contains(list, etcd.String())
}

// choiceFor returns the state that the flags ask for in one etcd.
func (o *options) choiceFor(etcd client.ObjectKey) state.Choice {
	if choice, named := o.choices[etcd.String()]; named {
		return choice
	}
	return o.choice
}

func (o *options) parseStates(now time.Time) error {
	o.choices = map[string]state.Choice{}
	for _, input := range o.states {
		etcd, value, _ := strings.Cut(input, "=")
		choice, err := state.ParseChoice(value, now)
		if err != nil {
			return fmt.Errorf("--state %q: %w. Write NAMESPACE/NAME=STATE, as in tenant-a/etcd=snapshot", input, err)
		}
		if _, repeated := o.choices[etcd]; repeated {
			return fmt.Errorf("--state names etcd %q twice: remove one", etcd)
		}
		o.choices[etcd] = choice
	}
	return nil
}

// loadChangeLogFlags parses --to and --state, and reads the file of --signing-keys.
func (o *options) loadChangeLogFlags(now time.Time) error {
	choice, err := state.NewChoice(o.to, o.backup, now)
	if err != nil {
		return fmt.Errorf("--to: %w. To recover without the change log, write --to %s", err, state.ToSnapshot)
	}
	o.choice = choice
	if err := o.parseStates(now); err != nil {
		return err
	}

	if o.signingKeysFile != "" {
		keys, err := readSigningKeys(o.signingKeysFile)
		if err != nil {
			return fmt.Errorf("--signing-keys: %w", err)
		}
		o.signingKeys = keys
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
