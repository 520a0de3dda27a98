// Package fromtempo converts a Tempo 2 or 3 configuration to Clew's keys, and reports the settings that
// have no counterpart.
package fromtempo

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
)

// maxFile is the largest configuration that is read.
const maxFile = 1 << 20

// Result is a converted configuration.
type Result struct {
	// Settings are by Clew's key.
	Settings map[string]Setting
	// Notes are sorted by key.
	Notes []Note
}

// Setting is the value of one Clew key. Environment variables such as ${NAME} are left unexpanded.
type Setting struct {
	From string   // Tempo's key
	Text string   // the value of a scalar
	List []string // the value of a list; nil for a scalar
}

// Note explains a Tempo key that has no exact equivalent, and what to do about it. It never contains the
// key's value, which may be a secret.
type Note struct {
	Key  string `json:"key"`
	Text string `json:"text"`
}

// Convert reads a configuration of Tempo, as YAML. The settings are not checked against
// Clew's limits.
func Convert(doc []byte) (*Result, error) {
	if len(doc) > maxFile {
		return nil, fmt.Errorf("it has more than %d bytes", maxFile)
	}
	var tree map[string]any
	if err := configfile.DecodeForeign(doc, &tree); err != nil {
		return nil, err
	}
	c := converter{result: Result{Settings: map[string]Setting{}}, tempo: map[string]string{}}
	known := false
	for key := range tree {
		known = known || rules[key] != nil || reasons[key] != "" || deeper(key)
	}
	if !known && len(tree) > 0 {
		return nil, fmt.Errorf("it has no Tempo keys, only %s: want the file that tempo -config.file reads", strings.Join(slices.Sorted(maps.Keys(tree)), ", "))
	}
	for _, key := range []string{"live_store", "ingest", "block_builder", "backend_scheduler", "backend_worker"} {
		c.newer = c.newer || tree[key] != nil
	}
	c.section("", tree)
	c.listen()
	c.receivers()
	c.storage()
	c.join()
	notes := c.result.Notes
	sort.SliceStable(notes, func(i, j int) bool { return notes[i].Key < notes[j].Key })
	return &c.result, errors.Join(c.errs...)
}

// Tenants converts the file named by per_tenant_override_config. It returns the results by tenant name.
func Tenants(doc []byte) (map[string]*Result, error) {
	var file struct {
		Overrides map[string]map[string]any `yaml:"overrides"`
	}
	if len(doc) > maxFile {
		return nil, fmt.Errorf("it has more than %d bytes", maxFile)
	}
	if err := configfile.DecodeForeign(doc, &file); err != nil {
		return nil, err
	}
	if file.Overrides == nil {
		return nil, errors.New("it has no overrides: want the file of overrides.per_tenant_override_config")
	}
	out := map[string]*Result{}
	var errs []error
	for name, said := range file.Overrides {
		c := converter{result: Result{Settings: map[string]Setting{}}, tempo: map[string]string{}}
		section := "overrides.defaults"
		for key := range said {
			if olderNames[key] != "" {
				section = "overrides"
			}
		}
		c.section(section, said)
		out[name] = &c.result
		for _, err := range c.errs {
			errs = append(errs, fmt.Errorf("tenant %.80q: %w", name, err))
		}
	}
	return out, errors.Join(errs...)
}

type converter struct {
	result Result
	newer  bool // the configuration is for Tempo 3
	// tempo holds values, by Tempo key, that are converted together after the whole file is read.
	tempo map[string]string
	// receiverSettings is the content of distributor.receivers, or nil if it is not set.
	receiverSettings map[string]any
	// members is the content of memberlist.join_members.
	members []string
	errs    []error // settings that cannot be converted and would cause data loss
}

func (c *converter) set(key, from, text string) {
	c.result.Settings[key] = Setting{From: from, Text: text}
}

func (c *converter) note(key, text string) { c.result.Notes = append(c.result.Notes, Note{key, text}) }

// section converts the keys of m, which is the map at path.
func (c *converter) section(path string, m map[string]any) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		key, v := strings.TrimPrefix(path+"."+name, "."), m[name]
		below, isMap := v.(map[string]any)
		switch r, ok := rules[key]; {
		case empty(v):
		case ok:
			r(c, key, v)
		case isMap && deeper(key):
			c.section(key, below)
		default:
			c.note(key, reason(key))
		}
	}
}

// empty reports whether v is null, an empty string or list, or a map of only empty values.
func empty(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case string:
		return v == ""
	case []any:
		return len(v) == 0
	case map[string]any:
		for _, e := range v {
			if !empty(e) {
				return false
			}
		}
		return true
	}
	return false
}

// deeper reports whether any key below key has a rule or a reason.
func deeper(key string) bool {
	below := func(k string) bool { return strings.HasPrefix(k, key+".") }
	for k := range rules {
		if below(k) {
			return true
		}
	}
	for k := range reasons {
		if below(k) {
			return true
		}
	}
	return false
}

// reason returns the entry in reasons for a key, or for its nearest enclosing section.
func reason(key string) string {
	for k := key; k != ""; k = k[:max(0, strings.LastIndexByte(k, '.'))] {
		if r := reasons[k]; r != "" {
			return r
		}
	}
	return "is not a known key of Tempo 2 or 3"
}

// text formats a scalar as it would appear in a file.
func text(v any) (string, bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case bool:
		return strconv.FormatBool(v), true
	case int:
		return strconv.Itoa(v), true
	case int64:
		return strconv.FormatInt(v, 10), true
	case uint64:
		return strconv.FormatUint(v, 10), true
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64), true
	}
	return "", false
}

// isTrue reports whether a text is one of the spellings of true, such as True or yes.
func isTrue(text string) (b bool) {
	return setting.SetText(reflect.ValueOf(&b).Elem(), text) == nil && b
}

// texts formats a list of scalars, or a single scalar, as a list of strings.
func texts(v any) (out []string, ok bool) {
	list, isList := v.([]any)
	if !isList {
		list = []any{v}
	}
	for _, e := range list {
		s, ok := text(e)
		if !ok {
			return nil, false
		}
		out = append(out, s)
	}
	return out, true
}
