// Package conf loads configuration from YAML and from single-key assignments into a struct that follows
// the conventions of package setting. It is strict: unknown keys, duplicate keys and values of the wrong
// type are errors. All errors are reported together, each with its key and location. The package also
// prints such a struct as commented YAML or as JSON, with secrets hidden.
package conf

import (
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
)

// maxFile is the largest configuration that is read.
const maxFile = 1 << 20

// Lookup gives environment variables, as os.LookupEnv does.
type Lookup func(name string) (value string, ok bool)

// Origins maps each key to the location that set it. Keys with default values are absent.
type Origins map[string]string

// Doubter is a configuration that wants to know which of its values were replaced by safe ones, as
// setting.Field.Doubt describes.
type Doubter interface {
	// Doubt is called for each key that is set. problems is empty if the value was taken as it was written.
	Doubt(key string, problems []string)
}

// Load reads a file and decodes it with Decode.
func Load(dst any, file string, env Lookup) (Origins, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	defer f.Close()
	doc, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	return Decode(dst, file, doc, env)
}

// Decode reads a YAML document into dst, a pointer to a struct. Keys that are not in the document keep
// their values. ${NAME} and ${NAME:-default} are expanded in values; see expand. name is the file name,
// for errors. After an error, dst may be partly modified.
func Decode(dst any, name string, doc []byte, env Lookup) (Origins, error) {
	if len(doc) > maxFile {
		return nil, fmt.Errorf("configuration %s has more than %s", name, setting.Bytes(maxFile))
	}
	n, err := configfile.Parse(doc)
	if err != nil {
		return nil, fmt.Errorf("configuration %s: %w", name, err)
	}
	d := newDecoder(dst, name)
	d.env = env
	if n != nil {
		d.section("", n)
	}
	return d.origins, errors.Join(d.errs...)
}

// Set applies an assignment of the form path.to.key=value and returns the key. Lists and maps are parsed
// as YAML, and other values are taken literally. Variables are not expanded.
func Set(dst any, assignment string) (key string, err error) {
	key, value, ok := cutAssignment(assignment)
	if !ok {
		return "", fmt.Errorf("--set %.80s: want path.to.key=value", setting.HideInValue(assignment))
	}
	d := newDecoder(dst, "")
	f, ok := d.keys[key]
	switch {
	case !ok:
		return "", d.unknown(key, nil)
	case f.Section:
		return "", fmt.Errorf("--set %s: this is a section; set its keys one by one, such as %s", key, d.example(key))
	}
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value, Style: yaml.DoubleQuotedStyle}
	if k := f.Value.Kind(); k == reflect.Slice || k == reflect.Map {
		if n, err = configfile.Parse([]byte(value)); err != nil {
			return "", fmt.Errorf("--set %s: %w", key, err)
		}
		if n == nil {
			n = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}
		}
	}
	d.value(f, n)
	return key, errors.Join(d.errs...)
}
