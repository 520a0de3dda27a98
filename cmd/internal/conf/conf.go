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
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
)

// maxFile is the largest configuration that is read.
const maxFile = 1 << 20

// Lookup gives environment variables, as os.LookupEnv does.
type Lookup = configfile.Variables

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
// their values. ${NAME} and ${NAME:-default} are expanded in values. name is the file name,
// for errors. After an error, dst may be partly modified.
func Decode(dst any, name string, doc []byte, env Lookup) (Origins, error) {
	if len(doc) > maxFile {
		return nil, fmt.Errorf("configuration %s has more than %s", name, setting.Bytes(maxFile))
	}
	root, bad := configfile.Parse(doc)
	settings, err := configfile.Reader{Variables: env, File: name}.Settings(root, dst)
	reportDoubts(dst, settings)
	origins := Origins{}
	for _, s := range settings {
		origins[s.Key] = fmt.Sprintf("%s line %d", name, s.Line)
	}
	return origins, configfile.In(name, errors.Join(bad, err))
}

func reportDoubts(dst any, settings []configfile.Setting) {
	if doubter, ok := dst.(Doubter); ok {
		for _, s := range settings {
			doubter.Doubt(s.Key, s.Doubts)
		}
	}
}

// Set applies an assignment of the form path.to.key=value and returns the key. Lists and maps are parsed
// as YAML, and other values are taken literally. Variables are not expanded.
func Set(dst any, assignment string) (key string, err error) {
	key, text, ok := strings.Cut(assignment, "=")
	key = strings.TrimSpace(key)
	if !ok || key == "" {
		return "", fmt.Errorf("--set %.80s: want path.to.key=value", setting.HideInValue(assignment))
	}
	value, err := valueOf(setting.Fields(dst), key, text)
	if err != nil {
		return "", configfile.In("--set: "+key, err)
	}
	entry := &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{{Kind: yaml.ScalarNode, Value: key}, value}}
	settings, err := configfile.Reader{}.Settings(entry, dst)
	reportDoubts(dst, settings)
	return key, configfile.In("--set", err)
}

// valueOf returns the node that the text of an assignment stands for.
func valueOf(fields []setting.Field, key, text string) (*yaml.Node, error) {
	literal := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	i := slices.IndexFunc(fields, func(f setting.Field) bool { return f.Key == key })
	if i < 0 {
		return literal, nil // the reader names the nearest key
	}
	switch fields[i].Value.Kind() {
	case reflect.Struct:
		first := slices.IndexFunc(fields[i:], func(f setting.Field) bool { return !f.Section })
		return nil, fmt.Errorf("this is a section; set its keys one by one, such as %s", fields[i+first].Key)
	case reflect.Slice, reflect.Map:
		n, err := configfile.Parse([]byte(text))
		if n == nil {
			n = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}
		}
		return n, err
	default:
		return literal, nil
	}
}
