package command

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// FlagValues has the values of flags by name. Only a list has several.
type FlagValues map[string][]string

// switchedOn stands for a switch that needs no value. No argument can contain this character.
const switchedOn = "\x00"

// GivenFlags returns the command's own flags that the user has set.
func GivenFlags(cmd *cobra.Command) FlagValues {
	given := FlagValues{}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Changed {
			return
		}
		list, isList := f.Value.(pflag.SliceValue)
		switch {
		case isList:
			given[f.Name] = list.GetSlice()
		case f.NoOptDefVal != "" && f.Value.String() == f.NoOptDefVal:
			given[f.Name] = []string{switchedOn}
		default:
			given[f.Name] = []string{f.Value.String()}
		}
	})
	return given
}

// Args returns the flags as arguments, sorted by name.
func (v FlagValues) Args() []string {
	var args []string
	for _, name := range slices.Sorted(maps.Keys(v)) {
		for _, value := range v[name] {
			args = append(args, strings.TrimSuffix("--"+name+"="+value, "="+switchedOn))
		}
	}
	return args
}
