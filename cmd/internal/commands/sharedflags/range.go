package sharedflags

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage"
)

// TimeForms ends the help of a flag whose value is a time.
const TimeForms = "such as now-2h, 2026-01-02 or 2026-01-02T15:04:05Z"

// Range is a time range, as it was typed.
type Range struct{ Start, End string }

// Register adds the flags. The texts say what each end means to the command.
func (r *Range) Register(f *pflag.FlagSet, startHelp, endHelp string) {
	f.StringVar(&r.Start, "start", "", startHelp+"; a `time` "+TimeForms)
	f.StringVar(&r.End, "end", "", endHelp+"; a `time` as for --start")
}

// Since adds --since DURATION, which other programs have, as a spelling of --start. zero is the start that 0 stands
// for. A command that deletes does not take it: "since 30d" is too easily read as "older than 30 days".
func Since(f *pflag.FlagSet, zero string) {
	start := f.Lookup("start")
	last := new(string)
	f.AddFlag(&pflag.Flag{
		Name: "since", Usage: "the same as --start", DefValue: "0s", Hidden: true,
		Value: since{spelling{start.Value, "since", last}, zero},
	})
	start.Value = spelling{start.Value, "start", last}
}

type since struct {
	pflag.Value
	zero string
}

func (since) Type() string { return "duration" }

func (s since) Set(text string) error {
	ago, err := setting.ParseDuration(text)
	switch {
	case err != nil:
		return err
	case ago == 0:
		return s.Value.Set(s.zero)
	}
	return s.Value.Set("now-" + text)
}

// spelling is one name of a value that has two. It is an error to give both with different values.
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

// Parse returns the range. An end that is not given is 0.
func (r *Range) Parse(now time.Time) (within storage.TimeRange, err error) {
	if strings.TrimSpace(r.Start) != "" {
		within.Start, err = ParseTime("start", r.Start, now)
		if err != nil {
			return within, err
		}
	}
	if strings.TrimSpace(r.End) == "" {
		return within, nil
	}
	within.End, err = ParseTime("end", r.End, now)
	if err == nil && within.End <= within.Start {
		err = errors.New("--end must be after --start")
	}
	return within, err
}

// ParseTime returns the value of a flag in Unix nanoseconds.
func ParseTime(flag, text string, now time.Time) (uint64, error) {
	nanos, err := deletions.ParseTime(text, now)
	if err != nil {
		return 0, fmt.Errorf("--%s %w", flag, err)
	}
	return nanos, nil
}
