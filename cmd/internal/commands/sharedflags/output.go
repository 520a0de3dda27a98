package sharedflags

import (
	"errors"

	"github.com/spf13/pflag"
)

// Output adds --output. Its value is text or json: any other fails before the command runs.
func Output(f *pflag.FlagSet, to *string) {
	f.StringVarP(to, "output", "o", "text", "output format: text or json")
	flag := f.Lookup("output")
	flag.Value = format{flag.Value}
}

type format struct{ pflag.Value }

func (f format) Set(text string) error {
	if text != "text" && text != "json" {
		return errors.New("want text or json")
	}
	return f.Value.Set(text)
}
