// Package fromtempo says with Clew's keys what a configuration of Tempo 2 or 3 says, and names
// what has no counterpart.
package fromtempo

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/configfile"
	"github.com/clewtrace/clew/storage/setting"
)

// maxFile is the largest configuration that is read.
const maxFile = 1 << 20

// Result is what became of a configuration.
type Result struct {
	// Settings are by Clew's key.
	Settings map[string]Setting
	// Notes are sorted by key.
	Notes []Note
}

// Setting is the value of one key of Clew's. Variables of the environment, such as
// ${NAME}, stand in it as they did for Tempo.
type Setting struct {
	From string   // Tempo's key
	Text string   // of a scalar
	List []string // of a list; nil: it is none
}

// Note is a key of Tempo's that does not mean the same here, and what to do about it. It
// has no value in it, as that may be a secret.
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
		return nil, fmt.Errorf("it has no key of Tempo's, only %s: want the file that tempo -config.file reads", strings.Join(slices.Sorted(maps.Keys(tree)), ", "))
	}
	for _, key := range []string{"live_store", "ingest", "block_builder", "backend_scheduler", "backend_worker"} {
		c.newer = c.newer || tree[key] != nil
	}
	c.section("", tree)
	c.listen()
	c.receivers()
	c.storage()
	c.join()
	slices.SortStableFunc(c.result.Notes, func(a, b Note) int { return cmp.Compare(a.Key, b.Key) })
	return &c.result, errors.Join(c.errs...)
}

// Tenants reads the file of per_tenant_override_config: what it says of single tenants, by
// their names.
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
	newer  bool // it is of Tempo 3
	// tempo has texts that are looked at together when all has been read, by Tempo's key.
	tempo map[string]string
	// ports are what distributor.receivers has; nil: nothing was said.
	receiverSettings map[string]any
	// members are those of memberlist.join_members.
	members []string
	errs    []error // what cannot be taken over, and would lose data
}

func (c *converter) set(key, from, text string) {
	c.result.Settings[key] = Setting{From: from, Text: text}
}

func (c *converter) note(key, text string) { c.result.Notes = append(c.result.Notes, Note{key, text}) }

// section looks at the keys of a map, whose own key is path.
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

// empty reports whether a value says nothing.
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

// deeper reports whether there is something to say of keys below a key.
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

// reason is what reasons has for a key, or for the nearest section that it is in.
func reason(key string) string {
	for k := key; k != ""; k = k[:max(0, strings.LastIndexByte(k, '.'))] {
		if r := reasons[k]; r != "" {
			return r
		}
	}
	return "is no key of Tempo 2 or 3 that Clew knows"
}

// text is a scalar as it would stand in a file.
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

// texts is a list of scalars, or a single one.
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
