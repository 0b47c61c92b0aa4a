package restoreflags

import (
	"regexp"

	"github.com/spf13/pflag"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// optionMention matches an option in a message, together with the value that the message proposes. The option has its
// path, as in "spec.options.method to Live". Without the path, only a name in camel case after a space counts.
var optionMention = regexp.MustCompile(
	`(?:spec\.options\.(\w+)|( )([a-z]+[A-Z]\w*))(?:(?: to|:) (true|false|Replace|Live)\b)?`)

// Reword returns a function that replaces the options in a message of the controller with the flags that set them. It
// replaces only the options for which the given set has a flag.
func Reword(flags *pflag.FlagSet) func(string) string {
	flagOf := map[string]string{}
	flags.VisitAll(func(flag *pflag.Flag) {
		for _, name := range flag.Annotations[command.OptionAnnotation] {
			flagOf[name] = "--" + flag.Name
		}
	})

	return func(message string) string {
		return optionMention.ReplaceAllStringFunc(message, func(mention string) string {
			return rewordMention(mention, flagOf)
		})
	}
}

// rewordMention returns the replacement for one match of optionMention.
func rewordMention(mention string, flagOf map[string]string) string {
	match := optionMention.FindStringSubmatch(mention)
	nameAfterPath := match[1]
	space := match[2]
	bareName := match[3]
	value := match[4]

	// Without its path, this name may also mean the field of a PersistentVolumeClaim.
	if bareName == "storageClassName" {
		return mention
	}
	// Exactly one of the two names is set.
	flag := flagOf[nameAfterPath+bareName]
	if flag == "" {
		return mention
	}

	if value == "" || value == "true" {
		return space + flag
	}
	return space + flag + "=" + value
}
