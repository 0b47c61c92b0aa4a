package restoreflags

import (
	"regexp"

	"github.com/spf13/pflag"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// optionMention matches an option in a message, together with the value that the message proposes. An option is
// recognized by its path, as in "spec.options.method to Live", or by a name in camel case after a space.
var optionMention = regexp.MustCompile(
	`(?:spec\.options\.(\w+)|( )([a-z]+[A-Z]\w*))(?:(?: to|:) (true|false|Replace|Live)\b)?`)

// Reword returns a function that rewrites the controller's messages for the user: "spec.options.addOnly" becomes
// "--add-only". An option stays as it is unless flags has a flag for it.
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
