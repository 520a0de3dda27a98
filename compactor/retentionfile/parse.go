// Package retentionfile reads the operator's file of retention rules, and reloads it. docs/retention.md
// describes the file.
package retentionfile

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// Limits of a file.
const (
	MaxBytes     = 4 << 20
	MaxRules     = 50 // of one tenant
	MinRetention = time.Hour
	maxNameBytes = 100
	maxErrors    = 20
)

// File has the rules of all tenants. The nil File has none.
type File struct {
	byDefault []retention.Rule
	tenants   map[tenant.ID][]retention.Rule
	// doubts are mistakes that earlier releases accepted, so a server must still start with them. The traces
	// that they concern are kept until the file is corrected.
	doubts []error
}

// Of returns the rules under an ID, without regard to aliases. The caller must not modify them.
func (f *File) Of(id tenant.ID) []retention.Rule {
	if f == nil {
		return nil
	}
	if own, ok := f.tenants[id]; ok {
		return own
	}
	return f.byDefault
}

// Tenants returns the tenants that have a list of their own, sorted.
func (f *File) Tenants() []tenant.ID {
	if f == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(f.tenants))
}

// Lists reports whether a tenant has a list of its own.
func (f *File) Lists(id tenant.ID) bool {
	_, listed := f.tenants[id]
	return listed
}

// written is a rule as it is in the file.
type written struct {
	Name      string `yaml:"name" literal:"true"`
	Query     string `yaml:"query" literal:"true"`
	Retention string `yaml:"retention"`
	Share     string `yaml:"share"`
}

// Read reads and checks a file.
func Read(path string) (*File, error) { return read(path, Parse) }

func read(path string, parse func([]byte) (*File, error)) (*File, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	f, err := parse(text)
	if err != nil {
		return nil, configfile.In(path, err)
	}
	return f, nil
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if err == nil && len(text) > MaxBytes {
		err = fmt.Errorf("%s is larger than %s", path, setting.Bytes(MaxBytes))
	}
	return text, err
}

// Parse checks the text of a file. The error names each mistake.
func Parse(text []byte) (*File, error) {
	f, err := parseDoubtful(text)
	if err == nil && len(f.doubts) > 0 {
		return nil, join(f.doubts)
	}
	return f, err
}

func join(errs []error) error { return errors.Join(errs[:min(len(errs), maxErrors)]...) }

// document is the content of a file.
type document[Rule any] struct {
	Rules   []Rule            `yaml:"rules"`
	Tenants map[string][]Rule `yaml:"tenants"`
}

// parseDoubtful is like Parse, but accepts a file whose only mistakes are doubts.
func parseDoubtful(text []byte) (*File, error) {
	var in document[written]
	var keys document[map[string]any] // tells a key without a value from a missing one
	for _, dst := range []any{&in, &keys} {
		if err := configfile.Decode(text, dst, configfile.Environment); err != nil && !errors.Is(err, configfile.ErrEmpty) {
			return nil, err
		}
	}
	f := &File{tenants: map[tenant.ID][]retention.Rule{}}
	var errs []error
	f.byDefault, errs = f.parseList("", in.Rules, keys.Rules)
	for _, name := range slices.Sorted(maps.Keys(in.Tenants)) {
		id, err := tenant.Parse(name)
		if err != nil {
			errs = append(errs, fmt.Errorf("tenants: %w", err))
			continue
		}
		list, more := f.parseList("tenant "+name+", ", in.Tenants[name], keys.Tenants[name])
		if in.Tenants[name] == nil && len(f.byDefault) > 0 {
			f.doubts = append(f.doubts, fmt.Errorf("tenant %s has no value, and would get no rules: write [] for that, or remove the tenant", name))
			list = retention.KeepAll().Current.List
		}
		f.tenants[id], errs = list, append(errs, more...)
	}
	if len(errs) > 0 {
		return nil, join(append(errs, f.doubts...))
	}
	return f, nil
}

// parseList adds the doubts of a list to f, and returns its other mistakes.
func (f *File) parseList(where string, list []written, keys []map[string]any) (rules []retention.Rule, errs []error) {
	if len(list) > MaxRules {
		return nil, []error{fmt.Errorf("%s%d rules: at most %d are allowed; join queries with ||", where, len(list), MaxRules)}
	}
	keys = slices.DeleteFunc(keys, func(rule map[string]any) bool { return rule == nil }) // list has no null items either
	for i, w := range list {
		r, problem, err := w.parse()
		if err == nil {
			err = checkReachable(&r, rules)
		}
		if _, hasShare := keys[i]["share"]; hasShare && strings.TrimSpace(w.Share) == "" {
			problem = "share: has no value, and would mean all traces: write a share such as 5%, or remove the key"
		}
		switch {
		case err != nil:
			errs, r.Share = append(errs, fmt.Errorf("%srule %d: %w", where, i+1, err)), 0
		case problem != "":
			f.doubts, r.Retention = append(f.doubts, fmt.Errorf("%srule %d: %s", where, i+1, problem)), retention.Forever
		}
		rules = append(rules, r)
	}
	return rules, errs
}

func (w *written) parse() (r retention.Rule, doubt string, err error) {
	if r.Name = strings.TrimSpace(w.Name); len(r.Name) > maxNameBytes {
		return r, "", fmt.Errorf("name: is longer than %d bytes", maxNameBytes)
	}
	if r.Query, doubt, err = parseQuery(w.Query); err != nil {
		return r, "", fmt.Errorf("query: %w", err)
	}
	if r.Retention, err = parseRetention(strings.TrimSpace(w.Retention)); err != nil {
		return r, "", fmt.Errorf("retention: %w", err)
	}
	if r.Share, err = parseShare(strings.TrimSpace(w.Share)); err != nil {
		return r, "", fmt.Errorf("share: %w", err)
	}
	return r, doubt, nil
}

// parseQuery returns a query in its canonical form, so that reformatting the file changes no rule.
func parseQuery(text string) (query, doubt string, err error) {
	if strings.TrimSpace(text) == "" {
		return "", "", errors.New("is missing; write '{}' for all traces")
	}
	q, err := traceql.Parse(text)
	switch {
	case err != nil:
		return "", "", err
	case q.Metrics != nil:
		return "", "", errors.New("is a metrics query; a rule needs a search, such as '{ status = error }'")
	case len(q.Hints) > 0:
		return "", "", errors.New("has hints, which a rule ignores; remove with(...)")
	}
	if _, err := engine.New(q.Pipeline, storage.TimeRange{}); err != nil {
		return "", "", err
	}
	if order := q.Pipeline.Order(); order != nil && order.Limit > 0 {
		doubt = fmt.Sprintf("query: has limit %d, but a rule judges each trace by itself, and would match all of them: remove order by and limit, and use a condition or a share", order.Limit)
	}
	return q.String(), doubt, nil
}

func parseRetention(text string) (time.Duration, error) {
	if strings.EqualFold(text, "forever") {
		return retention.Forever, nil
	}
	d, err := setting.ParseDuration(text)
	switch {
	case text == "":
		return 0, errors.New("is missing; write a duration such as 30d, or forever")
	case err != nil:
		return 0, fmt.Errorf("%.40q is not a duration such as 12h, 30d or 2w, nor forever", text)
	case d < MinRetention:
		return 0, fmt.Errorf("%.40q is below the minimum of 1h (m means minutes); to keep traces without a limit, write forever", text)
	}
	return d, nil
}

func parseShare(text string) (uint32, error) {
	if text == "" {
		return retention.All, nil
	}
	number, percent := strings.CutSuffix(text, "%")
	share, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if percent {
		share /= 100
	}
	if err != nil || !(share <= 1 && math.Round(share*retention.All) >= 1) {
		return 0, fmt.Errorf("%.40q is not a share from 0.0001%% to 100%%; write 5%% or 0.05", text)
	}
	return uint32(math.Round(share * retention.All)), nil
}

// checkReachable fails if an earlier rule takes all traces of r. The author then expects traces to be kept
// that would be deleted.
func checkReachable(r *retention.Rule, earlier []retention.Rule) error {
	for i, e := range earlier {
		if e.Share >= r.Share && (e.Query == r.Query || matchesAll(e.Query)) {
			return fmt.Errorf("never applies, because the first matching rule wins and rule %d matches all of its traces; move it above rule %d", i+1, i+1)
		}
	}
	return nil
}

func matchesAll(query string) bool {
	bare := strings.ReplaceAll(query, " ", "")
	return bare == "{}" || bare == "{true}"
}
