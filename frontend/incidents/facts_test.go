package incidents

import (
	"cmp"
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// withFacts returns an outage whose facts quote a text. It has stale sentences.
func withFacts(service, quote string) findings.Finding {
	f := findings.Finding{Incident: service, Service: service, Kind: findings.Errors, Severity: findings.Major, Title: "stale", Summary: "Stale.", Calls: 3}
	f.Since = time.Now().Add(-time.Minute).UnixMilli()
	f.Facts = &findings.Facts{
		Title: findings.Clause{{Kind: "runsFail", Values: []string{service}}},
		Cause: []findings.Fact{{Kind: "graphQL", Values: []string{quote}}},
	}
	return f
}

func TestSentencesFollowAnIncidentThatVanishes(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		defer l.start()()
		l.after(10 * time.Minute)
		l.finds(withFacts("pay", "Cart"))
		l.after(time.Minute, "fired pay")
		const ongoing = "pay fails run after run since 00:09 UTC. "
		for _, a := range l.firing {
			if got := a.Annotations["description"]; !strings.HasSuffix(got, "The GraphQL operations that fail include Cart.") {
				t.Errorf("the alert says %q", got)
			}
		}
		// That is all that release 0.5.0 can read.
		if got := l.stored(); !strings.Contains(got, `"title":"pay fails run after run","summary":"`+ongoing) {
			t.Errorf("the store has %s", got)
		}
		l.finds()
		l.after(10*time.Minute, "resolved pay")
		l.after(24 * time.Hour)
		f := l.list(t.Context(), Query{}).Incidents[0].Finding
		if !strings.HasPrefix(f.Summary, "pay failed run after run from 2000-01-01 00:09 to ") || !strings.Contains(f.Details[0], "that failed") {
			t.Errorf("on the next day it says %q", f.Summary)
		}
	})
}

func TestSentencesWithoutKnownFactsStay(t *testing.T) {
	older := withFacts("pay", "")
	older.Facts = nil
	newer := withFacts("pay", "")
	newer.Facts.Cause[0].Kind = "of a later release"
	for _, f := range []findings.Finding{older, newer} {
		f.Harm = &findings.Harm{Lost: 100}
		f.Until = f.Since + 1
		changed := f.After(&f).WithSuffering([]string{"web"}).From(0)
		changed.Describe(time.Now())
		if changed.Title != "stale" || changed.Summary != "Stale." || changed.Details != nil {
			t.Errorf("%q: %q", changed.Title, changed.Summary)
		}
	}
}

func TestFactsAreRemovedWithTheDetails(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		large := withFacts("cart", "")
		large.Facts.Fault = findings.Clause{{Kind: "allSilent", Values: []string{"", strings.Repeat("unsaid", maxIncidentBytes/5)}}}
		l.finds(withFacts("pay", "hunter2"), large)
		stop := l.start()
		l.after(time.Minute, "fired pay", "fired cart")
		stop()
		if got := l.stored(); strings.Contains(got, "unsaid") || !strings.Contains(got, `"values":["hunter2"]`) {
			t.Errorf("the store has %.2000s", got)
		}
		l.finds()
		l.delete(Tombstone{})
		answer, _ := json.Marshal(l.list(t.Context(), Query{}))
		if done, _, err := l.keeper().Purge(t.Context(), acme, &deletion.Record{}); !done || err != nil {
			t.Fatal(done, err)
		}
		if got := string(answer) + l.stored(); strings.Contains(got, "hunter2") {
			t.Errorf("after a deletion: %s", got)
		}
	})
	r := &incident{Finding: new(withFacts("pay", "hunter2")), Namespaces: map[string][]string{"pay": {"front"}, "bank": {"back"}}}
	if !r.restrict(redact.Parse("front")) || strings.Contains(r.listed().Finding.Summary, "hunter2") {
		t.Errorf("a restricted user reads %q", r.Finding.Summary)
	}
}

// addFields adds a line for each struct that a type stores, with the JSON names of its fields.
func addFields(lines map[string]string, of reflect.Type) {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, of.Kind()) {
		of = of.Elem()
	}
	if of.Kind() != reflect.Struct || lines[of.String()] != "" {
		return
	}
	lines[of.String()] = of.String() + ":"
	for _, f := range reflect.VisibleFields(of) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if !f.IsExported() || name == "-" || f.Anonymous {
			continue
		}
		lines[of.String()] += " " + cmp.Or(name, f.Name)
		addFields(lines, f.Type)
	}
}

// A renamed field would silently lose what is stored. Add a new field to the file before it is released.
func TestStoredFieldsKeepTheirNames(t *testing.T) {
	lines := map[string]string{}
	addFields(lines, reflect.TypeFor[state]())
	pinned, err := os.ReadFile("testdata/stored-fields.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(pinned)) {
		of, names, _ := strings.Cut(line, ":")
		for name := range strings.FieldsSeq(names) {
			if !slices.Contains(strings.Fields(lines[of]), name) {
				t.Errorf("%s no longer stores the field %q", of, name)
			}
		}
	}
}
