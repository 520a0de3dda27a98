package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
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
// and passes its name and its state to done.
func read(events io.Reader, out io.Writer, done func(name string, p *pkg)) error {
	running := map[string]*pkg{}
	lines := bufio.NewReader(events)
	for {
		b, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) && len(b) == 0 {
			break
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
		p := running[e.Package]
		if p == nil {
			p = &pkg{tests: map[string]*test{}, began: map[string]bool{}, left: map[string][]string{}}
			running[e.Package] = p
		}
		p.take(e)
		if e.Test == "" && (e.Action == "pass" || e.Action == "skip" || e.Action == "fail") {
			delete(running, e.Package)
			p.failed = e.Action == "fail"
			p.seconds = e.Elapsed
			_, _ = io.WriteString(out, p.summary())
			done(e.Package, p)
		}
	}
	if len(running) > 0 {
		return fmt.Errorf("the tests were interrupted in %s", strings.Join(slices.Sorted(maps.Keys(running)), ", "))
	}
	return nil
}

// pkg is the state of one package while its tests run.
type pkg struct {
	tests    map[string]*test // by name, without subtests
	order    []*test
	began    map[string]bool     // the tests and subtests that have started
	left     map[string][]string // the skipped tests and subtests, by the tier or suite that runs them
	own      []string            // output that belongs to no test
	seconds  float64
	failed   bool
	aborted  string // why the package ended before all its tests had finished
	panicked bool   // the test binary has panicked, or a program that it started
}

type test struct {
	name, outcome, seed string
	seconds             float64
	race                bool
	onlyTooSlow         bool // it reported that its only failure is a missed deadline
	leftWork            bool
	lines               []line
	passed              map[string]bool // subtests
}

type line struct{ test, text string }

var seeds = regexp.MustCompile(`\bCLEW_SEED=(\d+)`)

// panics matches a panic that ended a program, and one that Clew recovered from and logged. A test logs the
// output of the programs that it started, so a match need not be at the start of a line.
var panics = regexp.MustCompile(`\b(panic|fatal error): | panic=`)

func (p *pkg) take(e event) {
	root, _, _ := strings.Cut(e.Test, "/")
	t := p.tests[root]
	if t == nil {
		t = &test{name: root, passed: map[string]bool{}}
		if root != "" {
			p.tests[root] = t
			p.order = append(p.order, t)
		}
	}
	switch e.Action {
	case "run":
		p.began[e.Test] = true
	case "output":
		p.classify(t, e)
		if root == "" {
			p.own = append(p.own, e.Output)
		} else if !strings.HasPrefix(e.Output, "=== ") {
			t.lines = append(t.lines, line{e.Test, e.Output})
		}
	case "pass", "skip":
		t.passed[e.Test] = true
		t.seconds = max(t.seconds, e.Elapsed) // the time of a test does not include its parallel subtests
		if e.Test == root {
			t.outcome = e.Action
			t.lines = nil
		}
	case "fail":
		if e.Test == root {
			t.outcome = e.Action
		}
	}
}

// classify looks in a line of output for a seed, work that is left, a missed deadline, a data race, a panic,
// a timeout or a build failure.
func (p *pkg) classify(t *test, e event) {
	text := e.Output
	if m := seeds.FindStringSubmatch(text); m != nil && t.seed == "" {
		t.seed = m[1]
	}
	if to, ok := effort.LeftTo(text); ok {
		t.leftWork = true
		if !slices.Contains(p.left[to], e.Test) {
			p.left[to] = append(p.left[to], e.Test)
		}
	}
	if panics.MatchString(text) {
		p.panicked = true
	}
	switch {
	case e.Test == t.name && strings.Contains(text, testseed.TooSlowLine):
		t.onlyTooSlow = true
	case strings.HasPrefix(text, "WARNING: DATA RACE"):
		t.race = true
	case strings.HasPrefix(text, "panic: test timed out"):
		p.aborted = "timed out"
	case strings.HasSuffix(text, " [build failed]\n"), strings.HasSuffix(text, " [setup failed]\n"):
		p.aborted = "build failed"
	case strings.HasPrefix(text, "panic: "), strings.HasPrefix(text, "fatal error: "):
		p.aborted = cmp.Or(p.aborted, strings.TrimSpace(text))
	}
}

// summary returns what go test prints without -v: the output of the failed tests, or one line if none failed.
func (p *pkg) summary() string {
	if !p.failed {
		return strings.Join(p.own[max(0, len(p.own)-1):], "")
	}
	var b strings.Builder
	for _, t := range p.order {
		for _, l := range t.lines {
			if !t.passed[l.test] {
				b.WriteString(l.text)
			}
		}
	}
	return b.String() + strings.Join(p.own, "")
}

// addTo adds the outcome of a package that has ended to r, and decides which failures may be retried.
func (p *pkg) addTo(r *result) {
	r.Seconds = p.seconds
	r.Left = p.left
	whole := p.aborted // why the package as a whole failed
	for _, t := range p.order {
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
			if !t.leftWork {
				r.Skipped++
			}
		case "fail":
			r.Failed = append(r.Failed, p.failureOf(t, r.Browser))
		default:
			whole = cmp.Or(whole, "exited during "+t.name)
		}
	}
	switch {
	case r.Browser && p.panicked: // the tests may have passed all the same
		r.Failed = append(r.Failed, failure{Why: "Clew has panicked"})
	case p.failed && (whole != "" || len(r.Failed) == 0):
		r.Failed = append(r.Failed, failure{Why: cmp.Or(whole, "failed outside its tests"), Retry: r.Browser})
	}
}

func (p *pkg) failureOf(t *test, browser bool) failure {
	f := failure{Test: t.name, Seed: t.seed}
	switch {
	case t.race:
		f.Why = "data race"
	case p.panicked: // the output does not say which test caused it
	case t.onlyTooSlow:
		f.Why = "too slow"
		f.Retry = true
	default:
		f.Retry = browser
	}
	return f
}
