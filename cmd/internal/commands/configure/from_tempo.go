package configure

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/fromtempo"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

func newFromTempoCommand() *cobra.Command {
	var output string
	var tenants bool
	cmd := &cobra.Command{
		Use: "from-tempo FILE", Short: "Convert a Tempo configuration to a Clew configuration", Args: cobra.ExactArgs(1),
		Long: `Read a Tempo 2 or 3 configuration and print the equivalent Clew configuration.
FILE may be - for standard input. Keys that have no equivalent are listed, with
what to do instead, on standard error and in comments. Keys that the file does
not set get Clew's defaults. Secrets are printed, because the configuration
needs them.

With --tenants, FILE is Tempo's overrides.per_tenant_override_config, and the
output is the file for limits.file.`,
		Example: `  clew config from-tempo tempo.yaml > clew.yaml
  clew config from-tempo --tenants overrides.yaml > limits.yaml
  clew run --config clew.yaml --set limits.file=limits.yaml --verify-config`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if output != "yaml" && output != "json" {
				return fmt.Errorf("--output %s: want yaml or json", output)
			}
			doc, err := readAll(cmd.InOrStdin(), args[0])
			if err != nil {
				return fmt.Errorf("read the Tempo configuration: %w", err)
			}
			convert := fromTempo
			if tenants {
				convert = tenantsFromTempo
			}
			out, notes, err := convert(doc)
			if err != nil {
				return fmt.Errorf("convert Tempo configuration %s: %w", args[0], err)
			}
			for _, n := range notes {
				fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", plainKey(n.Key), n.Text)
			}
			out = append(notesAsComments(notes), out...)
			if output == "json" {
				if out, err = yamlToJSON(out); err != nil {
					return err
				}
			}
			_, err = cmd.OutOrStdout().Write(out)
			return err
		},
	}
	cmd.Flags().BoolVar(&tenants, "tenants", false, "convert Tempo's per-tenant overrides instead of its main configuration")
	cmd.Flags().StringVarP(&output, "output", "o", "yaml", "output format: yaml or json, both valid for --config")
	return cmd
}

// fromTempo converts a Tempo configuration to a Clew configuration.
func fromTempo(doc []byte) ([]byte, []fromtempo.Note, error) {
	found, err := fromtempo.Convert(doc)
	if err != nil {
		return nil, nil, err
	}
	c := converted{found, nil}
	c.check()
	var out bytes.Buffer
	c.print(&out, "", "")
	return out.Bytes(), c.Notes, nil
}

// tenantsFromTempo converts Tempo's per-tenant overrides to a file for limits.file.
func tenantsFromTempo(doc []byte) ([]byte, []fromtempo.Note, error) {
	found, err := fromtempo.Tenants(doc)
	if err != nil {
		return nil, nil, err
	}
	var out bytes.Buffer
	var notes []fromtempo.Note
	for _, name := range slices.Sorted(maps.Keys(found)) {
		note := func(key, text string) {
			notes = append(notes, fromtempo.Note{Key: "overrides." + name + "." + strings.TrimPrefix(strings.TrimPrefix(key, "overrides."), "defaults."), Text: text})
		}
		c := converted{found[name], nil}
		c.check()
		for _, n := range c.Notes {
			note(n.Key, n.Text)
		}
		if _, err := tenant.Parse(name); err != nil || name == "*" {
			notes = append(notes, fromtempo.Note{Key: "overrides." + name, Text: "is not a tenant: put limits for all tenants into the limits section of the configuration"})
			continue
		}
		limited := false
		for _, f := range c.fields {
			switch from := c.Settings[f.Key].From; {
			case strings.HasPrefix(f.Key, "limits."):
				limited = true
			case f.Key == "compactor.retention":
				note(from, fmt.Sprintf("belongs in the main configuration, or the default retention applies: compactor: {tenant_retention: {%s: %s}}", name, c.Settings[f.Key].Text))
			default:
				note(from, "is the same for all tenants: "+f.Key)
			}
		}
		if limited {
			fmt.Fprintf(&out, "%s:\n", conf.Literal(reflect.ValueOf(name)))
			c.print(&out, "limits.", "  ")
		}
	}
	return out.Bytes(), notes, nil
}

// readAll reads a file, or the standard input if its name is -.
func readAll(stdin io.Reader, name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(io.LimitReader(stdin, 2<<20))
	}
	return os.ReadFile(name)
}

// converted is the result of converting a Tempo configuration.
type converted struct {
	*fromtempo.Result
	fields []setting.Field // the fields that have Settings, in configuration order
}

// dependentKeys are valid only together with other keys, so check applies them last.
var dependentKeys = []string{"storage.backend", "storage.prefix", "ring.enabled", "target"}

// check removes the settings that Clew would refuse, and adds a note for each.
func (c *converted) check() {
	var keys []string
	valid := config.Default()
	for _, f := range setting.Fields(&valid) {
		if _, ok := c.Settings[f.Key]; ok && !slices.Contains(dependentKeys, f.Key) {
			keys = append(keys, f.Key)
		}
	}
	for _, key := range append(keys, dependentKeys...) {
		s, ok := c.Settings[key]
		if !ok {
			continue
		}
		next := valid
		if err := try(&next, key, s); err != nil {
			c.Notes = append(c.Notes, fromtempo.Note{Key: s.From, Text: "cannot be converted: " + oneLine(err)})
			delete(c.Settings, key)
			continue
		}
		valid = next
	}
	for _, f := range setting.Fields(&valid) {
		if _, ok := c.Settings[f.Key]; ok {
			c.fields = append(c.fields, f)
		}
	}
}

// variable matches ${NAME} and ${NAME:-default}.
var variable = regexp.MustCompile(`\$\{[A-Za-z_][A-Za-z0-9_]*(?::-[^}]*)?\}`)

// placeholder replaces a variable, whose value is unknown until Clew runs. It is valid both as a string and as
// a base64 encryption key.
const placeholder = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

// try sets a key as a configuration file would, and validates the result.
func try(c *config.Config, key string, s fromtempo.Setting) error {
	text := s.Text
	if s.List != nil {
		list, err := yaml.Marshal(s.List)
		if err != nil {
			return err
		}
		text = string(list)
	}
	known := variable.ReplaceAllLiteralString(text, placeholder)
	if strings.Contains(known, "${") || strings.Contains(text, "$${") {
		return fmt.Errorf("%s: variables are ${NAME} or ${NAME:-default}", key)
	}
	if _, err := conf.Set(c, key+"="+known); err != nil {
		if known != text {
			return nil // not a string setting; it can only be checked at startup
		}
		return err
	}
	if problems := c.DoubtsOf(key); len(problems) > 0 {
		return fmt.Errorf("%s: %s", key, problems[0])
	}
	return c.Validate()
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// plainKey quotes and truncates a key from the input, if that is needed to print it on one line.
func plainKey(key string) string {
	if q := strconv.Quote(key); q != `"`+key+`"` || len(key) > 200 {
		return fmt.Sprintf("%.200q", key)
	}
	return key
}

// notesAsComments returns the comment header of the converted file.
func notesAsComments(notes []fromtempo.Note) []byte {
	var out bytes.Buffer
	out.WriteString("# Made by clew config from-tempo.\n")
	if len(notes) > 0 {
		out.WriteString("#\n# Tempo keys that have no exact equivalent:\n")
	}
	for _, n := range notes {
		fmt.Fprintf(&out, "# - %s: %s\n", plainKey(n.Key), n.Text)
	}
	return out.Bytes()
}

// print writes the settings of a section as YAML. section is empty or ends with a dot.
func (c *converted) print(out *bytes.Buffer, section, indent string) {
	var open []string // the sections that are currently open
	for _, f := range c.fields {
		key, ok := strings.CutPrefix(f.Key, section)
		if !ok {
			continue
		}
		sections := strings.Split(key, ".")
		sections = sections[:len(sections)-1]
		same := 0
		for same < min(len(open), len(sections)) && open[same] == sections[same] {
			same++
		}
		for i := same; i < len(sections); i++ {
			fmt.Fprintf(out, "%s%s%s:\n", indent, strings.Repeat("  ", i), sections[i])
		}
		open = sections
		fmt.Fprintf(out, "%s%s%s: %s\n", indent, strings.Repeat("  ", len(sections)), f.Name(), c.value(&f))
	}
}

// value returns a setting as one line of YAML. It preserves variables and does not hide secrets.
func (c *converted) value(f *setting.Field) string {
	s := c.Settings[f.Key]
	switch {
	case s.List != nil:
		return variables(conf.Literal(reflect.ValueOf(s.List)))
	case f.Type() == "secret" || strings.Contains(s.Text, "${"):
		return variables(conf.Literal(reflect.ValueOf(s.Text)))
	case f.MayBeDoubted():
		return f.Text(f.Value)
	}
	return conf.Literal(f.Value)
}

// variables undoes the escaping of ${ that package conf applies to strings.
func variables(yaml string) string { return strings.ReplaceAll(yaml, "$${", "${") }

func yamlToJSON(doc []byte) ([]byte, error) {
	var tree map[string]any
	if err := yaml.Unmarshal(doc, &tree); err != nil {
		return nil, err
	}
	if tree == nil {
		tree = map[string]any{}
	}
	out, err := json.MarshalIndent(tree, "", "  ")
	return append(out, '\n'), err
}
