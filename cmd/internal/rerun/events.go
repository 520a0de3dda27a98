package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// event is one line of go test -json (go doc test2json).
type event struct {
	Action, Package, Test, Output string  // an event without a package is compiler output
	Elapsed                       float64 // seconds, when a test ends
}

// read consumes the events. When a package ends, it prints what go test would print for that package
// and passes the result to done.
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

// suite is the state of one package while its tests run.
type suite struct {
	tests   map[string]*test // by name, without subtests
	order   []*test
	own     []string // output that belongs to no test
	seed    string   // the first seed that a test logged
	race    bool
	cpu     float64  // seconds, if the test binary was measured
	aborted *failure // why the package ended before all its tests had finished
}

type test struct {
	name, outcome, seed string
	seconds             float64
	race                bool
	oracle              bool // it or one of its subtests compares answers with a reference
	onlyTooSlow         bool // it reported that its only failure is a missed deadline
	leftToFull          bool // it has left some work, or all, to that tier
	leftToSoak          bool
	paused              bool // it is waiting in t.Parallel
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
	t.oracle = t.oracle || strings.Contains(e.Test, "Oracle") || strings.HasPrefix(e.Test, "Fuzz")
	switch e.Action {
	case "pause", "cont":
		if e.Test == root {
			t.paused = e.Action == "pause"
		}
	case "output":
		s.classify(t, e.Output)
		t.onlyTooSlow = t.onlyTooSlow || e.Test == root && strings.Contains(e.Output, testseed.TooSlowLine)
		if root == "" {
			s.own = append(s.own, e.Output)
		} else if !strings.HasPrefix(e.Output, "=== ") {
			t.lines = append(t.lines, line{e.Test, e.Output})
		}
	case "pass", "skip":
		t.passed[e.Test] = true
		if e.Test == root {
			t.outcome, t.lines, t.seconds = e.Action, nil, e.Elapsed
		}
	case "fail":
		if e.Test == root {
			t.outcome = e.Action
		}
	}
}

// classify looks in a line of output for a seed, an oracle, a tier, the CPU time, a data race, a crash, a timeout
// or a build failure.
func (s *suite) classify(t *test, text string) {
	if m := seeds.FindStringSubmatch(text); m != nil {
		t.oracle = true
		if t.seed == "" {
			t.seed = m[1]
		}
		if s.seed == "" {
			s.seed = m[1]
		}
	}
	switch {
	case strings.Contains(text, testseed.OracleLine):
		t.oracle = true
	case strings.Contains(text, effort.Full.LeftLine()):
		t.leftToFull = true
	case strings.Contains(text, effort.Soak.LeftLine()):
		t.leftToSoak = true
	case strings.HasPrefix(text, cpuPrefix):
		_, _ = fmt.Sscan(strings.TrimPrefix(text, cpuPrefix), &s.cpu) // without a number, the package is not listed
	case strings.HasPrefix(text, "WARNING: DATA RACE"), strings.HasPrefix(text, "fatal error: concurrent map"):
		t.race, s.race = true, true
	case strings.HasPrefix(text, "panic: test timed out"):
		s.aborted = &failure{Why: "timed out", Final: true}
	case strings.HasSuffix(text, " [build failed]\n"), strings.HasSuffix(text, " [setup failed]\n"):
		s.aborted = &failure{Why: "build failed", Final: true}
	case strings.HasPrefix(text, "panic: "), strings.HasPrefix(text, "fatal error: "):
		if s.aborted == nil {
			s.aborted = &failure{Why: strings.TrimSpace(text)}
		}
	}
}

// summary returns what go test prints without -v: the output of the failed tests, or one line if none failed.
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

// result lists the failures of a package that has ended, and decides which of them are final.
func (s *suite) result(name, outcome string) result {
	r := result{Package: name, CPU: s.cpu}
	final := s.race // whether a retry of the whole package could hide a bug
	for _, t := range s.order {
		if t.leftToFull {
			r.Left = append(r.Left, t.name)
		}
		switch t.outcome {
		case "pass":
			r.Passed++
			if t.seconds >= slowSeconds {
				r.Slow = append(r.Slow, timed{t.name, t.seconds})
			}
			if t.seed != "" {
				r.Seeded = append(r.Seeded, timed{t.name, t.seconds})
			}
		case "skip":
			if !t.leftToFull && !t.leftToSoak {
				r.Skipped++
			}
		case "fail":
			f := failure{Test: t.name, Seed: t.seed}
			switch {
			case t.race:
				f.Why, f.Final = "data race", true
			case t.oracle && !t.onlyTooSlow:
				f.Why, f.Final = "oracle, not retried", true
			}
			final = final || f.Final
			r.Failed = append(r.Failed, f)
		default:
			if s.aborted == nil {
				s.aborted = &failure{Why: "exited during " + t.name}
			}
			// A crash in a goroutine names no test, so any running oracle may have caused it. The oracle
			// may also have found a wrong answer already, which go test reports only when the test ends.
			if t.oracle && !t.paused {
				final = true
				r.Failed = append(r.Failed, failure{Test: t.name, Seed: t.seed, Why: "oracle was interrupted, not retried", Final: true})
			}
		}
	}
	if outcome != "fail" {
		return r
	}
	if s.aborted == nil && len(r.Failed) == 0 {
		s.aborted = &failure{Why: "failed after its tests had finished"}
	}
	if s.aborted != nil {
		s.aborted.Seed, s.aborted.Final = s.seed, s.aborted.Final || final
		r.Failed = append(r.Failed, *s.aborted)
	}
	return r
}
