package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/distributor/forward"
	files "github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/storagetest/release"
	"github.com/clewtrace/clew/storage/versions"
)

// stableFile lists what the previous release gave its users: on each line a name, a tab, and its definition.
const stableFile = "testdata/" + release.Commit + ".txt"

// TestStable checks the names that docs/compatibility.md promises: everything that the previous release had still
// exists with the same definition, unless intendedBreaks lists it. There may be more. TestRecordedAnswers checks the answers.
func TestStable(t *testing.T) {
	now := whatIsThere(t)
	if release.Recording() {
		var out strings.Builder
		for _, thing := range slices.Sorted(maps.Keys(now)) {
			fmt.Fprintf(&out, "%s\t%s\n", thing, now[thing])
		}
		f, err := os.OpenFile(stableFile, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) // of a release: never again
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteString(out.String()); err != nil {
			t.Fatal(err)
		}
	}
	checkStable(t, now)
}

func checkStable(t *testing.T, now map[string]string) {
	t.Helper()
	list, err := os.ReadFile(stableFile)
	if err != nil {
		t.Fatal(err)
	}
	c := config.Default()
	seen := map[string]int{}
	unused := maps.Clone(intendedBreaks)
	for line := range strings.Lines(string(list)) {
		thing, was, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		kind, _, _ := strings.Cut(thing, " ")
		seen[kind]++
		is, there := now[thing]
		problem := ""
		switch {
		case !there:
			problem = "is gone"
		case kind == "key":
			problem = keyChange(&c, strings.TrimPrefix(thing, "key "), was, is)
		case kind == "flag" && strings.HasSuffix(was, " ") && was == is[:len(is)-1]: // it has gained a short form
		case kind == "metric":
			problem = metricChange(was, is)
		case kind == "format":
			if a, b := number(t, was), number(t, is); b < a {
				problem = fmt.Sprintf("was %d, and is %d", a, b)
			}
		case was != is:
			problem = fmt.Sprintf("was %q, and is %q", was, is)
		}
		if problem != "" && intendedBreaks[thing] == "" {
			t.Errorf("%q %s. Programs rely on it: keep it, or say in intendedBreaks what users gain", thing, problem)
		} else if problem != "" {
			delete(unused, thing)
		}
	}
	for thing := range unused {
		t.Errorf("%q is no break: remove it from intendedBreaks", thing)
	}
	for _, kind := range []string{"command", "flag", "key", "file", "env", "route", "grpc", "parameter", "answer", "metric", "chart", "message", "format"} {
		if seen[kind] == 0 {
			t.Errorf("%s has no %s", stableFile, kind)
		}
	}
}

func number(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(s)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// whatIsThere lists what the program gives its users, from its code and from the references
// that other tests hold to the code.
func whatIsThere(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	commands(out, newRootCommand())
	c := config.Default()
	fields := setting.Fields(&c)
	for _, f := range fields {
		if !f.Section {
			out["key "+f.Key] = strings.Join([]string{f.Type(), conf.Text(f.Value), setting.Limits(&f, fields)}, "; ")
		}
	}
	yamlKeys(out, "file tenants.yaml ", reflect.TypeFor[files.File]())
	yamlKeys(out, "file rbac.yaml ", reflect.TypeFor[files.RBAC]())
	yamlKeys(out, "file of distributor.forward_file .targets", reflect.TypeFor[[]forward.Target]())
	environment(t, out)
	for route := range servedRoutes(t) {
		out["route "+route] = ""
	}
	for line := range strings.Lines(read(t, "docs/http-api.md")) {
		if strings.HasPrefix(line, "Over gRPC") {
			for _, m := range regexp.MustCompile("`([a-z]+(?:\\.[a-z0-9_]+)*\\.[A-Z]\\w+)`").FindAllStringSubmatch(line, -1) {
				out["grpc "+m[1]] = ""
			}
		}
	}
	for _, m := range regexp.MustCompile("(?m)^\\| `(clew_\\w+)` \\| (\\w+) \\| ([^|]*) \\|").FindAllStringSubmatch(read(t, "docs/metrics.md"), -1) {
		out["metric "+m[1]] = m[2] + "; " + m[3]
	}
	for api, dirs := range map[string][]string{"jaeger": {"frontend/jaegerapi"}, "prometheus": {"frontend/promapi"}, "tempo": {"frontend/tempoapi"}, "zipkin": {"frontend/zipkinapi"}, "sampling": {"distributor/sampling"}, "operate": {"cmd/clew", "cmd/internal/pages"}} {
		for _, dir := range dirs {
			parameters(t, out, "parameter "+api+" ", dir)
		}
	}
	answers(t, out)
	var values any
	if err := yaml.Unmarshal([]byte(read(t, "deploy/helm/clew/values.yaml")), &values); err != nil {
		t.Fatal(err)
	}
	chartValues(out, "chart value ", values)
	var schema map[string]any
	if err := json.Unmarshal([]byte(read(t, "deploy/helm/clew/values.schema.json")), &schema); err != nil {
		t.Fatal(err)
	}
	chartKeys(out, "chart key ", schema, schema, 0)
	for _, f := range []protoreflect.FileDescriptor{peerpb.File_internal_cluster_peergrpc_peerpb_peer_proto, remotepb.File_internal_cluster_remote_remotepb_remote_proto} {
		messages(out, f)
	}
	v := versions.Newest()
	out["format messages"], out["format log"], out["format block"] = strconv.Itoa(v.RPC), strconv.Itoa(v.Log), strconv.Itoa(v.Block)
	return out
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func commands(out map[string]string, c *cobra.Command) {
	out["command "+c.CommandPath()] = ""
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "help" {
			out["flag "+c.CommandPath()+" --"+f.Name] = f.Value.Type() + " " + f.DefValue + " " + f.Shorthand
		}
	})
	for _, sub := range c.Commands() {
		commands(out, sub)
	}
}

// yamlKeys lists the keys of a file by the tags of a struct.
func yamlKeys(out map[string]string, path string, t reflect.Type) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		if t.Kind() == reflect.Slice {
			path += "[]"
		}
		t = t.Elem()
	}
	if t == reflect.TypeFor[yaml.Node]() { // a section whose keys depend on another key
		t = reflect.TypeFor[map[string]any]()
	}
	if t.Kind() != reflect.Struct {
		out[path] = t.Kind().String()
		return
	}
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		switch {
		case name == "-" || !f.IsExported():
		case name == "":
			yamlKeys(out, path, f.Type) // inline
		default:
			yamlKeys(out, path+"."+name, f.Type)
		}
	}
}

// eachSource calls fn for the files of the program: not for tests, nor for tools beside it.
func eachSource(t *testing.T, dir string, fn func(*ast.File)) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(root, dir), func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		if d.IsDir() {
			if slices.Contains([]string{"build", "node_modules", "integration", "testdata", "deploy", "docs", ".git", "cmd/internal", "loadgen", "transfer", "internal/failpoint"}, rel) || strings.HasSuffix(rel, "test") || d.Name() == "node_modules" || d.Name() == "testseed" {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err == nil {
			fn(f)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func text(e ast.Node) (string, bool) {
	if l, ok := e.(*ast.BasicLit); ok && l.Kind == token.STRING {
		s, err := strconv.Unquote(l.Value)
		return s, err == nil
	}
	return "", false
}

// environment lists the variables that the program itself reads.
func environment(t *testing.T, out map[string]string) {
	t.Helper()
	own := regexp.MustCompile(`^(CLEW|AWS|KUBERNETES)_[A-Z_]+$|^GOMEMLIMIT$`)
	for _, dir := range []string{".", "cmd/internal/config"} {
		eachSource(t, dir, func(f *ast.File) {
			ast.Inspect(f, func(n ast.Node) bool {
				if s, ok := text(n); ok && own.MatchString(s) {
					out["env "+s] = ""
				}
				return true
			})
		})
	}
}

// parameters lists the names of parameters that an API reads: those that calls on the values
// of a request name.
func parameters(t *testing.T, out map[string]string, prefix, dir string) {
	t.Helper()
	name := regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_.]*$`)
	found := 0
	eachSource(t, dir, func(f *ast.File) {
		ast.Inspect(f, func(n ast.Node) bool {
			var args []ast.Expr
			switch e := n.(type) {
			case *ast.IndexExpr:
				if values(e.X) {
					args = []ast.Expr{e.Index}
				}
			case *ast.CallExpr:
				s, ok := e.Fun.(*ast.SelectorExpr)
				if ok && (s.Sel.Name == "FormValue" || slices.Contains([]string{"Get", "Has"}, s.Sel.Name) && values(s.X)) || len(e.Args) > 1 && values(e.Args[0]) {
					args = e.Args
				}
			}
			for _, a := range args {
				if s, ok := text(a); ok && name.MatchString(s) {
					out[prefix+s] = ""
					found++
				}
			}
			return true
		})
	})
	if found == 0 {
		t.Errorf("%s reads no parameters, or reads them in another way", dir)
	}
}

// values reports whether an expression is the parameters of a request, by its name.
func values(e ast.Expr) bool {
	s := source(e)
	return s == "v" || s == "q" || strings.HasSuffix(s, ".Query()")
}

// source is an expression of names as it is written.
func source(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return source(e.X) + "." + e.Sel.Name
	case *ast.CallExpr:
		return source(e.Fun) + "()"
	}
	return ""
}

// answers lists the names in the answers that tests of the APIs hold to their files.
func answers(t *testing.T, out map[string]string) {
	t.Helper()
	for _, api := range []string{"jaeger", "tempo"} {
		all, err := filepath.Glob(filepath.Join(root, "frontend", api+"api", "testdata", "*.json"))
		if err != nil || len(all) == 0 {
			t.Fatalf("answers of %s: %v, %v", api, all, err)
		}
		for _, file := range all {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			var v any
			if err := json.Unmarshal(b, &v); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			answerNames(out, "answer "+api+" "+strings.TrimSuffix(filepath.Base(file), ".json")+" ", v)
		}
	}
}

func answerNames(out map[string]string, path string, v any) {
	switch v := v.(type) {
	case map[string]any:
		for name, e := range v {
			answerNames(out, path+"."+name, e)
		}
	case []any:
		for _, e := range v {
			answerNames(out, path+"[]", e)
		}
	case nil:
	default:
		out[path] = reflect.TypeOf(v).String()
	}
}

// chartValues lists the defaults of the chart.
func chartValues(out map[string]string, path string, v any) {
	if m, ok := v.(map[string]any); ok && len(m) > 0 {
		for name, e := range m {
			chartValues(out, path+"."+name, e)
		}
		return
	}
	b, _ := json.Marshal(v)
	out[path] = string(b)
}

// chartKeys lists the keys that the chart takes, but for those of Clew's configuration.
func chartKeys(out map[string]string, path string, schema, of map[string]any, depth int) {
	if ref, ok := of["$ref"].(string); ok {
		target := schema
		for name := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
			target = target[name].(map[string]any)
		}
		if !strings.HasPrefix(ref, "#/definitions/config") && depth < 12 {
			chartKeys(out, path, schema, target, depth+1)
		}
	}
	for _, all := range []string{"allOf", "anyOf", "oneOf"} {
		list, _ := of[all].([]any)
		for _, e := range list {
			if e, ok := e.(map[string]any); ok {
				chartKeys(out, path, schema, e, depth+1)
			}
		}
	}
	if items, ok := of["items"].(map[string]any); ok {
		chartKeys(out, path+"[]", schema, items, depth+1)
	}
	properties, _ := of["properties"].(map[string]any)
	for name, e := range properties {
		out[path+"."+name] = ""
		if e, ok := e.(map[string]any); ok {
			chartKeys(out, path+"."+name, schema, e, depth+1)
		}
	}
}

// messages lists methods and fields of a file of messages.
func messages(out map[string]string, file protoreflect.FileDescriptor) {
	services := file.Services()
	for i := range services.Len() {
		methods := services.Get(i).Methods()
		for k := range methods.Len() {
			m := methods.Get(k)
			out["message "+string(m.FullName())] = fmt.Sprintf("%s %t %s %t", m.Input().FullName(), m.IsStreamingClient(), m.Output().FullName(), m.IsStreamingServer())
		}
	}
	var each func(protoreflect.MessageDescriptors)
	each = func(all protoreflect.MessageDescriptors) {
		for i := range all.Len() {
			m := all.Get(i)
			for k := range m.Fields().Len() {
				f := m.Fields().Get(k)
				kind := f.Kind().String()
				if f.Message() != nil {
					kind = string(f.Message().FullName())
				}
				out[fmt.Sprintf("message %s field %d", m.FullName(), f.Number())] = fmt.Sprintf("%s %s", f.Cardinality(), kind)
			}
			each(m.Messages())
		}
	}
	each(file.Messages())
}

// keyChange says what a key no longer does. A limit may widen.
func keyChange(c *config.Config, key, was, is string) string {
	if was == is {
		return ""
	}
	old, now := strings.SplitN(was, "; ", 3), strings.SplitN(is, "; ", 3)
	switch {
	case old[0] != now[0]:
		return fmt.Sprintf("was a %s, and is a %s", old[0], now[0])
	case old[1] != now[1]:
		return fmt.Sprintf("was %s by default, and is %s", old[1], now[1])
	}
	fields := setting.Fields(c)
	i := slices.IndexFunc(fields, func(f setting.Field) bool { return f.Key == key })
	if refused := firstRefused(c, &fields[i], old[2], now[2]); refused != "" {
		return fmt.Sprintf("took %s, and does not any more (%s before, %s now)", refused, old[2], now[2])
	}
	return ""
}

// firstRefused tries the values at the ends of what a key took.
func firstRefused(c *config.Config, f *setting.Field, was, is string) string {
	var ends []string
	for limit := range strings.SplitSeq(strings.ReplaceAll(was, " or ", ", "), ", ") {
		limit = strings.TrimPrefix(strings.TrimPrefix(limit, "at least "), "at most ")
		if limit != "not empty" {
			ends = append(ends, limit)
		}
	}
	for _, open := range []string{"at least ", "at most ", "not empty"} {
		if strings.Contains(is, open) && !strings.Contains(was, open) {
			return "more"
		}
	}
	before := reflect.New(f.Value.Type()).Elem()
	before.Set(f.Value)
	defer f.Value.Set(before)
	for _, end := range ends {
		if setting.SetText(f.Value, end) != nil {
			return "as much as " + end // another key: the words must stay
		}
		for _, v := range setting.CheckAll(c) {
			if v.Key == f.Key {
				return end
			}
		}
	}
	return ""
}

// metricChange says what queries over a metric would miss. It may have more labels.
func metricChange(was, is string) string {
	oldType, oldLabels, _ := strings.Cut(was, "; ")
	newType, newLabels, _ := strings.Cut(is, "; ")
	if oldType != newType {
		return fmt.Sprintf("was a %s, and is a %s", oldType, newType)
	}
	for label := range strings.SplitSeq(oldLabels, ", ") {
		if label != "" && !slices.Contains(strings.Split(newLabels, ", "), label) {
			return "has no label " + label
		}
	}
	return ""
}

// TestChanges checks that breaking changes are told apart from additions.
func TestChanges(t *testing.T) {
	c := config.Default()
	const is = "integer; 3200; at least 0, at most 65535" // ports.tempo
	for was, gone := range map[string]bool{
		is: false, "integer; 3200; at least 5, at most 100": false, // wider
		"integer; 3200; at least -1, at most 65535": true, "integer; 3200; at least 0, at most 70000": true, "integer; 3200; at least 0": true, "integer; 3200; ": true,
		"integer; 3201; at least 0, at most 65535": true, "string; 3200; ": true,
	} {
		if got := keyChange(&c, "ports.tempo", was, is); (got != "") != gone {
			t.Errorf("from %q to %q: %q", was, is, got)
		}
	}
	if c.Ports != config.Default().Ports {
		t.Error("a value that was tried has stayed")
	}
	for was, gone := range map[string]bool{"counter; tenant": false, "counter; ": false, "gauge; tenant": true, "counter; zone": true} {
		if got := metricChange(was, "counter; tenant, reason"); (got != "") != gone {
			t.Errorf("metric from %q: %q", was, got)
		}
	}
}
