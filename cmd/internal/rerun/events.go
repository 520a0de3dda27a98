package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// event is one line of go test -json (go doc test2json).
type event struct {
	Action, Package, Test, Output string // without a package it is what the compiler says
}

// read follows the events until they end. It prints of each package what go test would
// print, and then gives what came of it to done.
func read(events io.Reader, out io.Writer, done func(result)) error {
	suites := map[string]*suite{}
	lines := bufio.NewReader(events)
	for {
		b, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) && len(b) == 0 {
			return nil
		} else if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("reading the events of go test: %w", err)
		}
		var e event
		if json.Unmarshal(b, &e) != nil {
			_, _ = out.Write(b)
			continue
		}
		if e.Package == "" {
			_, _ = io.WriteString(out, e.Output)
			continue
		}
		s := suites[e.Package]
		if s == nil {
			s = &suite{tests: map[string]*test{}}
			suites[e.Package] = s
		}
		s.take(e)
		if e.Test == "" && (e.Action == "pass" || e.Action == "skip" || e.Action == "fail") {
			delete(suites, e.Package)
			_, _ = io.WriteString(out, s.summary(e.Action))
			done(s.result(e.Package, e.Action))
		}
	}
}

// suite is what is known of the tests of a package while they run.
type suite struct {
	tests map[string]*test // by name, without subtests
	order []*test
	own   []string // lines that no test said
	seed  string   // the first that was printed
	race  bool
	torn  *failure // why the tests did not come to their end
}

type test struct {
	name, outcome, seed string
	race                bool
	lines               []line
	passed              map[string]bool // subtests
}

type line struct{ test, text string }

var seeds = regexp.MustCompile(`\bCLEW_SEED=(\d+)`)

func (s *suite) take(e event) {
	root, _, _ := strings.Cut(e.Test, "/")
	t := s.tests[root]
	if t == nil {
		t = &test{name: root, passed: map[string]bool{}}
		if root != "" {
			s.tests[root], s.order = t, append(s.order, t)
		}
	}
	switch e.Action {
	case "output":
		s.classify(t, e.Output)
		if root == "" {
			s.own = append(s.own, e.Output)
		} else if !strings.HasPrefix(e.Output, "=== ") {
			t.lines = append(t.lines, line{e.Test, e.Output})
		}
	case "pass", "skip":
		t.passed[e.Test] = true
		if e.Test == root {
			t.outcome, t.lines = e.Action, nil
		}
	case "fail":
		if e.Test == root {
			t.outcome = e.Action
		}
	}
}

// classify looks for what a line says of seeds, and of tests that did not end by themselves.
func (s *suite) classify(t *test, text string) {
	if m := seeds.FindStringSubmatch(text); m != nil {
		if t.seed == "" {
			t.seed = m[1]
		}
		if s.seed == "" {
			s.seed = m[1]
		}
	}
	switch {
	case strings.HasPrefix(text, "WARNING: DATA RACE"), strings.HasPrefix(text, "fatal error: concurrent map"):
		t.race, s.race = true, true
	case strings.HasPrefix(text, "panic: test timed out"):
		s.torn = &failure{Why: "its time was up", Fault: true}
	case strings.HasSuffix(text, " [build failed]\n"), strings.HasSuffix(text, " [setup failed]\n"):
		s.torn = &failure{Why: "it does not build", Fault: true}
	case strings.HasPrefix(text, "panic: "), strings.HasPrefix(text, "fatal error: "):
		if s.torn == nil {
			s.torn = &failure{Why: strings.TrimSpace(text)}
		}
	}
}

// summary returns what go test prints without -v: all of what failed, else one line.
func (s *suite) summary(outcome string) string {
	if outcome != "fail" {
		return strings.Join(s.own[max(0, len(s.own)-1):], "")
	}
	var b strings.Builder
	for _, t := range s.order {
		for _, l := range t.lines {
			if !t.passed[l.test] {
				b.WriteString(l.text)
			}
		}
	}
	return b.String() + strings.Join(s.own, "")
}

func (s *suite) result(name, outcome string) result {
	r := result{Package: name}
	for _, t := range s.order {
		switch t.outcome {
		case "pass":
			r.Passed++
		case "skip":
			r.Skipped++
		case "fail":
			f := failure{Test: t.name, Seed: t.seed, Fault: t.race}
			if t.race {
				f.Why = "a data race"
			}
			r.Failed = append(r.Failed, f)
		default:
			if s.torn == nil {
				s.torn = &failure{Why: "it ended in " + t.name}
			}
		}
	}
	if outcome != "fail" {
		return r
	}
	if s.torn == nil && len(r.Failed) == 0 {
		s.torn = &failure{Why: "it failed after its tests"}
	}
	if s.torn != nil {
		s.torn.Seed, s.torn.Fault = s.seed, s.torn.Fault || s.race
		r.Failed = append(r.Failed, *s.torn)
	}
	return r
}
