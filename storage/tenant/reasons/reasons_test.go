package reasons

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/sourcetest"
)

// TestTable checks that each reason can be told from the others of its kind, and says something.
func TestTable(t *testing.T) {
	for _, g := range Groups() {
		seen := map[string]bool{}
		for _, r := range g.Reasons {
			if seen[r.Name] || !regexp.MustCompile(`^[a-z_]+$`).MatchString(r.Name) || r.Means == "" || r.Do == "" {
				t.Errorf("%s: %+v", g.What, r)
			}
			seen[r.Name] = true
		}
		if len(seen) == 0 || len(g.Metrics) == 0 {
			t.Errorf("%s: %d reasons, counted by %v", g.What, len(seen), g.Metrics)
		}
	}
}

// TestDeclared finds reasons that are texts where they are used, and so may be in no table.
func TestDeclared(t *testing.T) {
	packages := map[string][]source{}
	sourcetest.Each(t, nil, func(name string, set *token.FileSet, file *ast.File) {
		dir := path.Dir(name)
		packages[dir] = append(packages[dir], source{set, file})
	})
	for dir, files := range packages {
		service, _, _ := strings.Cut(dir, "/")
		p := newScan(service, files)
		for _, f := range files {
			for _, at := range p.texts(f.file) {
				t.Errorf("%s: this reason is a text: declare it in storage/tenant/reasons, and use its name", f.set.Position(at))
			}
		}
	}
}

type source struct {
	set  *token.FileSet
	file *ast.File
}

// scan is what must be known of a package to see where reasons are given.
type scan struct {
	functions map[string]int  // that have a parameter called reason and count it, and its place
	counters  map[string]bool // fields with one of Group.Metrics
}

func newScan(service string, files []source) *scan {
	s := &scan{map[string]int{}, map[string]bool{}}
	for _, f := range files {
		ast.Inspect(f.file, func(n ast.Node) bool {
			if kv, ok := n.(*ast.KeyValueExpr); ok && namesMetric(service, kv.Value) {
				if field, ok := kv.Key.(*ast.Ident); ok {
					s.counters[field.Name] = true
				}
			}
			if set, ok := n.(*ast.AssignStmt); ok && namesMetric(service, set.Rhs[0]) {
				if field, ok := set.Lhs[0].(*ast.SelectorExpr); ok {
					s.counters[field.Sel.Name] = true
				}
			}
			return true
		})
	}
	for _, f := range files {
		for _, d := range f.file.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil && s.counts(fn.Body) {
				if at := parameter(fn.Type, "reason"); at >= 0 {
					s.functions[fn.Name.Name] = at
				}
			}
		}
	}
	return s
}

// namesMetric reports whether e is a call that makes one of Group.Metrics, all of whose names
// begin with that of their service.
func namesMetric(service string, e ast.Expr) (found bool) {
	if _, ok := e.(*ast.CallExpr); !ok {
		return false
	}
	ast.Inspect(e, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			name, _ := strconv.Unquote(lit.Value)
			found = found || strings.HasSuffix(name, "_total") && slices.ContainsFunc(Groups(), func(g *Group) bool {
				return slices.ContainsFunc(g.Metrics, func(m string) bool {
					return strings.HasPrefix(m, "clew_"+service+"_") && strings.HasSuffix("_"+m, "_"+name)
				})
			})
		}
		return true
	})
	return found
}

// counts reports whether a function adds to one of the counters.
func (s *scan) counts(body ast.Node) (found bool) {
	ast.Inspect(body, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		found = found || ok && s.isCounter(call)
		return true
	})
	return found
}

func (s *scan) isCounter(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || method.Sel.Name != "WithLabelValues" {
		return false
	}
	field, ok := method.X.(*ast.SelectorExpr)
	return ok && s.counters[field.Sel.Name]
}

// parameter is the place of a parameter, or -1.
func parameter(f *ast.FuncType, name string) int {
	at := 0
	for _, field := range f.Params.List {
		for _, n := range field.Names {
			if n.Name == name {
				return at
			}
			at++
		}
	}
	return -1
}

// texts are the places where a file gives a reason as a text.
func (s *scan) texts(file *ast.File) (at []token.Pos) {
	look := func(e ast.Expr) {
		if lit, ok := e.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			at = append(at, lit.Pos())
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CompositeLit:
			if isRefusal(n.Type) {
				for i, e := range n.Elts {
					kv, named := e.(*ast.KeyValueExpr)
					if !named && i == 0 {
						look(e)
					} else if named && strings.EqualFold(kv.Key.(*ast.Ident).Name, "reason") {
						look(kv.Value)
					}
				}
			}
		case *ast.CallExpr:
			if s.isCounter(n) {
				look(n.Args[len(n.Args)-1]) // the label reason is the last
			}
			if i, ok := s.functions[called(n)]; ok && i < len(n.Args) {
				look(n.Args[i])
			}
		}
		return true
	})
	return at
}

// isRefusal reports whether t is portion.Refusal, wal.Full or the gateway's refusal.
func isRefusal(t ast.Expr) bool {
	if sel, ok := t.(*ast.SelectorExpr); ok {
		t = sel.Sel
	}
	name, ok := t.(*ast.Ident)
	return ok && (strings.EqualFold(name.Name, "refusal") || name.Name == "Full")
}

// called is the name of the function or method that is called.
func called(call *ast.CallExpr) string {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		return f.Sel.Name
	}
	return ""
}

// TestTexts checks that TestDeclared finds what it is for.
func TestTexts(t *testing.T) {
	for code, want := range map[string]int{
		`_ = &portion.Refusal{Reason: "odd"}`:         1,
		`_ = &portion.Refusal{Reason: reasons.Odd}`:   0,
		`_ = &Full{"odd", ""}`:                        1,
		`_ = refusal{code: 4, reason: "odd"}`:         1,
		`m.dropped.WithLabelValues("t", "odd").Inc()`: 1,
		`m.cuts.WithLabelValues("size").Inc()`:        0,
		`drop("t", "odd")`:                            1,
		`drop("t", reasons.Odd)`:                      0,
		`cut("size")`:                                 0,
	} {
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, "", `package p
func newMetrics() { m.dropped = counter("spans_rejected_total"); m.cuts = counter("cuts_total") }
func drop(tenant, reason string) { m.dropped.WithLabelValues(tenant, reason).Inc() }
func cut(reason string) { m.cuts.WithLabelValues(reason).Inc() }
func f() { `+code+` }`, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(newScan("distributor", []source{{set, file}}).texts(file)); got != want {
			t.Errorf("%s: %d texts, want %d", code, got, want)
		}
	}
}
