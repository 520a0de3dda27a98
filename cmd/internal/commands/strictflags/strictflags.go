// Package strictflags checks the flags that say what a command removes or replaces. An empty value is usually an
// unset variable in a script, and must not select the default. Of two values, neither may be ignored.
package strictflags

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// Watch records the values that some flags get. After they are parsed, check returns an error if a flag was empty,
// or had two different values. The flags must exist, and must not be lists. check also fails if any flag has taken
// the next one as its value, as --reason $UNSET --dry-run does.
func Watch(flags *pflag.FlagSet, names ...string) (check func() error) {
	values := make([]*watched, len(names))
	for i, name := range names {
		f := flags.Lookup(name)
		values[i] = &watched{Value: f.Value}
		f.Value = values[i]
	}
	return func() error {
		for i, v := range values {
			if v.empty {
				return fmt.Errorf("--%s is empty: give it a value, or leave it out", names[i])
			}
			if v.changed {
				return fmt.Errorf("--%s is given twice, but takes only one value", names[i])
			}
		}
		return checkSwallowed(flags)
	}
}

func checkSwallowed(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, v := range values {
			name, _, _ := strings.Cut(v, "=")
			if strings.HasPrefix(name, "--") && flags.Lookup(name[2:]) != nil {
				err = fmt.Errorf("--%s has no value, and would take %s as one", f.Name, name)
			}
		}
	})
	return err
}

type watched struct {
	pflag.Value
	given, empty, changed bool
}

func (w *watched) Set(text string) error {
	before := w.String()
	if err := w.Value.Set(text); err != nil {
		return err
	}
	w.empty = w.empty || strings.TrimSpace(text) == ""
	w.changed = w.changed || w.given && w.String() != before
	w.given = true
	return nil
}
