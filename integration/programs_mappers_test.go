package integration

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
)

// mapperPrograms have the same routes, each with another ORM above its driver.
var mapperPrograms = []string{"gorm-otelsql", "knex-pg", "prisma-pg", "sqlalchemy-psycopg", "typeorm-pg"}

// TestMappersAboveDrivers compares the map, the statements and the loops with what PostgreSQL has logged. TestRealPrograms
// checks the counts of the edges.
func TestMappersAboveDrivers(t *testing.T) {
	t.Parallel()
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true")
	end := time.Now().Truncate(time.Minute)
	for _, program := range mapperPrograms {
		sendRecording(t, filepath.Join(programsFolder, program, "spans.jsonl.xz"), "http://"+p.OTLPHTTP+"/v1/traces", end)
	}
	for _, place := range []string{"live", "blocks"} {
		for _, program := range mapperPrograms {
			t.Run(place+"/"+program, func(t *testing.T) {
				r := programPages{T: t, p: p, program: program, end: end}
				r.checkOneDatabase()
				r.checkLoops()
			})
		}
		p.Flush(t)
	}
}

// statementParts finds the verb of a statement and its table. otelsql has only the names of methods for transactions.
var statementParts = regexp.MustCompile(`(begin|start|commit|rollback|select|insert|update|show)(?:.*?(tenants|users|plans|invoices|addresses|orders|items))?`)

// statementCounts has calls and failures by verb and table, because the log and the spans spell parameters differently.
type statementCounts map[string][2]int

func (c statementCounts) add(text string, calls, failed int) {
	key := text
	if m := statementParts.FindStringSubmatch(strings.ToLower(text)); m != nil {
		key = m[1] + " " + m[2]
	}
	c[key] = [2]int{c[key][0] + calls, c[key][1] + failed}
}

func (r programPages) checkOneDatabase() {
	var truth struct {
		Edges      [1]struct{ To string }
		Statements []struct {
			Text          string
			Calls, Failed int
		}
	}
	text, err := os.ReadFile(filepath.Join(programsFolder, r.program, "truth.json"))
	if err := errors.Join(err, json.Unmarshal(text, &truth)); err != nil {
		r.Fatal(err)
	}
	database := graphNode{Name: truth.Edges[0].To, Kind: "database"}
	for _, n := range askProgram[struct{ Nodes []graphNode }](r, "graph").Nodes {
		if n != database && n.Name != "shop" && n.Name != "user" {
			r.Errorf("the map has %v beside %v", n, database)
		}
	}
	got, want := statementCounts{}, statementCounts{}
	for _, s := range truth.Statements {
		want.add(s.Text, s.Calls, s.Failed)
	}
	for _, s := range askProgram[struct {
		Statements []struct {
			Text string
			Now  callFigures
		}
	}](r, "statements", "name", database.Name).Statements {
		got.add(s.Text, s.Now.Calls, s.Now.Errors)
	}
	if !maps.Equal(got, want) {
		r.Errorf("the statements are\n%v, want\n%v", got, want)
	}
}

func (r programPages) checkLoops() {
	for route, want := range map[string]float64{"/account": 0, "/orders": 6, "/order": 0, "/checkout": 0, "/signup": 0} {
		answer := askProgram[struct {
			Selection struct{ Requests int }
			Patterns  []struct {
				Kind, Text, Statement string
				Selection             struct{ Calls, Share float64 }
			}
		}](r, "breakdown", "service", "shop", "operation", "GET "+route)
		var calls float64
		for _, p := range answer.Patterns {
			if p.Kind != "loop" {
				continue
			}
			calls += p.Selection.Calls
			if !strings.Contains(p.Statement, "items") || p.Selection.Share != 1 {
				r.Errorf("%s has the loop %+v", route, p)
			}
		}
		if calls != want || answer.Selection.Requests == 0 {
			r.Errorf("%d requests of %s have %v calls in loops, want %v", answer.Selection.Requests, route, calls, want)
		}
	}
}
