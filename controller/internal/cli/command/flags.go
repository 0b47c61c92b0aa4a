package command

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// OptionAnnotation on a flag holds the name of the RestoreJob option that the flag sets.
const OptionAnnotation = "option"

// selectors are the flags that select one thing. As in kubectl, the last value wins, so that an alias can set a default.
var selectors = []string{"namespace", "tenant", "etcd", "control-plane", "prefix", "backup", "mirror", "class", "member", "to", "to-revision"}

// synonyms are names that users try for the same flag, because another command or tool has them.
var synonyms = [][]string{
	{"to", "at", "since", "time", "target-time", "recovery-time"},
	{"to-revision", "revision"},
	{"only-namespace", "object-namespace", "N", "include-namespaces"},
	{"only-resource", "resource", "type", "kind", "include-resources"},
	{"yes", "force"},
}

// UseCommonGrammar makes the flags of a tree of commands read durations, lists and booleans as the controller does, and refuse
// impossible namespaces. The error for an unknown flag names the right spelling.
func UseCommonGrammar(cmd *cobra.Command) {
	cmd.SetFlagErrorFunc(suggestFlag)
	wrap := func(f *pflag.Flag) {
		placeholder, _ := pflag.UnquoteUsage(f)
		namespaces := f.Name == "namespace" || strings.HasPrefix(placeholder, "namespace") && !strings.Contains(placeholder, "/")
		f.Value = &spelledValue{Value: f.Value, flag: f, namespaces: namespaces, notef: cmd.PrintErrf}
		if f.DefValue == "[]" || f.DefValue == "0s" { // pflag recognizes these as empty only for its own types
			f.DefValue = ""
		}
	}
	cmd.PersistentFlags().VisitAll(wrap)
	cmd.Flags().VisitAll(wrap)
	for _, child := range cmd.Commands() {
		UseCommonGrammar(child)
	}
}

// spelledValue translates what the user wrote into what pflag accepts.
type spelledValue struct {
	pflag.Value
	flag       *pflag.Flag
	namespaces bool
	notef      func(format string, args ...any)
}

// Set implements pflag.Value.
func (v *spelledValue) Set(text string) (err error) {
	switch v.Type() {
	case "duration":
		d, ok := spelling.Duration(text)
		if !ok {
			return errors.New("write a duration such as 90s, 1h30m or 2d")
		}
		text = d.String()
	case "bool":
		b, ok := spelling.Bool(text)
		if !ok {
			return errors.New("write true or false")
		}
		text = strconv.FormatBool(b)
	case "stringSlice":
		names := spelling.List(text)
		if len(names) == 0 && text != "" {
			return errors.New("the list has no name")
		}
		text, err = strings.Join(names, ","), v.checkNames(names...)
	case "string":
		if v.flag.Changed && text != v.String() && slices.Contains(selectors, v.flag.Name) {
			v.notef("warning: --%s takes one value: using %q instead of %q\n", v.flag.Name, text, v.String())
		}
		if d, ok := spelling.Duration(text); ok && d > 0 && v.flag.Name == "request-timeout" { // kubectl declares it as a string
			text = d.String()
		}
		err = v.checkNames(text)
	}
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

// checkNames refuses a name that no namespace can have. It would select nothing, which looks like an empty result.
func (v *spelledValue) checkNames(names ...string) error {
	for _, name := range names {
		switch lower := strings.ToLower(name); {
		case !v.namespaces || name == "" || len(validation.IsDNS1123Label(name)) == 0:
		case len(validation.IsDNS1123Label(lower)) == 0:
			return fmt.Errorf("the name of a namespace has no capital letters: write %s", lower)
		case len(spelling.List(name)) > 1:
			return errors.New("it takes one namespace. Run the command once for each")
		default:
			return fmt.Errorf("%q is not the name of a namespace, which has at most 63 lowercase letters, digits and dashes", name)
		}
	}
	return nil
}

func suggestFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	var names []string
	flagOf := map[string]string{}
	add := func(flag string, spellings ...string) {
		for _, name := range spellings {
			if flagOf[name] == "" {
				names, flagOf[name] = append(names, name), flag
			}
		}
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { add(f.Name, append([]string{f.Name}, f.Annotations[OptionAnnotation]...)...) })
	for _, group := range synonyms {
		if i := slices.IndexFunc(group, func(name string) bool { return cmd.Flags().Lookup(name) != nil }); i >= 0 {
			add(group[i], group...)
		}
	}
	written := unknown.GetSpecifiedName()
	if len(written) > 2 { // every short name is close to another
		written = spelling.Closest(written, names)
	}
	if meant := flagOf[written]; meant != "" {
		return fmt.Errorf("%w. Did you mean --%s?", err, meant)
	}
	return fmt.Errorf("%w\nUsage: %s", err, cmd.UseLine())
}

// JoinValues puts values together again that the shell has split, as in --add-only false, --at 10m ago and -N store, shop. The later
// words would count as the names of Backups or objects.
func JoinValues(root *cobra.Command, args []string, now time.Time) []string {
	joined := []string{}
	cmd, _, err := root.Find(args)
	if err != nil { // also a request for completions
		return append(joined, args...)
	}
	for len(args) > 0 && args[0] != "--" {
		word, rest := args[0], args[1:]
		name, value, hasValue := strings.Cut(word, "=")
		switch f := lookupFlag(cmd, name); {
		case f == nil:
			word, rest = joinList(word, rest)
		case f.NoOptDefVal != "":
			if !hasValue && len(rest) > 0 && isBoolWord(rest[0]) {
				word, rest = name+"="+rest[0], rest[1:]
			}
		case hasValue:
			value, rest = joinValue(f, value, rest, now)
			word = name + "=" + value
		case len(rest) > 0:
			joined = append(joined, name)
			word, rest = joinValue(f, rest[0], rest[1:], now)
		}
		joined, args = append(joined, word), rest
	}
	return append(joined, args...)
}

func lookupFlag(cmd *cobra.Command, word string) *pflag.Flag {
	if name, isLong := strings.CutPrefix(word, "--"); isLong {
		return cmd.Flag(name)
	}
	if len(word) == 2 && word[0] == '-' {
		return cmd.Flags().ShorthandLookup(word[1:])
	}
	return nil
}

// isBoolWord leaves out 1, y and the like, which may well be names.
func isBoolWord(word string) bool {
	_, ok := spelling.Bool(word)
	return ok && len(word) > 1
}

// joinValue returns a flag's value with the longest run of words that still is a time or a duration, and the words after that.
func joinValue(f *pflag.Flag, value string, rest []string, now time.Time) (string, []string) {
	placeholder, _ := pflag.UnquoteUsage(f)
	for n := len(rest); n > 0 && (placeholder == "time" || placeholder == "duration"); n-- {
		longer := value + " " + strings.Join(rest[:n], " ")
		if _, err := (spelling.Clock{Now: now, Local: now.Location()}).Time(longer); err == nil {
			return longer, rest[n:]
		}
	}
	return joinList(value, rest)
}

// joinList appends the words that follow a comma.
func joinList(word string, rest []string) (string, []string) {
	for len(rest) > 0 && !strings.HasPrefix(rest[0], "-") && (strings.HasSuffix(word, ",") || strings.HasPrefix(rest[0], ",")) {
		word, rest = word+rest[0], rest[1:]
	}
	return word, rest
}
