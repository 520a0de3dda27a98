// Package sharedflags has the flags that mean the same in every command: the server, the time range, the query and
// the output. A command takes them from here, so that they have one spelling and accept the same values.
package sharedflags

import (
	"fmt"

	"github.com/spf13/pflag"
)

// Alias adds and returns a released spelling of the flag name, hidden from the help. It is an error to give both
// spellings with different values. The flag must exist, and must not be a list.
func Alias(f *pflag.FlagSet, released, name string) *pflag.Flag {
	flag := f.Lookup(name)
	last := new(string)
	f.AddFlag(&pflag.Flag{
		Name: released, Usage: "the same as --" + name, DefValue: flag.DefValue, Hidden: true,
		Value: spelling{flag.Value, released, last},
	})
	flag.Value = spelling{flag.Value, name, last}
	return f.Lookup(released)
}

// spelling is one name of a value that has two.
type spelling struct {
	pflag.Value
	name string
	last *string // the name that has set the value, if any
}

func (s spelling) Set(text string) error {
	before := s.String()
	err := s.Value.Set(text)
	if err != nil {
		return err
	}
	if *s.last != "" && *s.last != s.name && s.String() != before {
		return fmt.Errorf("--%s means the same and has another value: give only one of them", *s.last)
	}
	*s.last = s.name
	return nil
}
