package scale

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/integration/bench/harness"
)

// visit is one row of a table: a page of the web app, or a single query. A visit whose name begins with …
// follows the previous one on the same server.
type visit struct {
	what string
	// stages are sent one after the other, and the requests of a stage at the same time.
	stages [][]Question
	// aim is the time that each column should take, if there is an aim.
	aim []time.Duration
	// times is how often the visit is repeated for one cell, if more than once.
	times int
}

func visitOf(what string, requests ...Question) visit {
	return visit{what: what, stages: [][]Question{requests}}
}

func (v *visit) continues() bool { return strings.HasPrefix(v.what, "…") }

// outcome is the result of a visit over one time range.
type outcome struct {
	took, cpu time.Duration
	peak      int64
	checked   bool     // an answer was compared with the generator's totals
	advice    []string // what refusals and partial answers say to narrow
	refused   bool
	partial   bool // an answer is refused or incomplete
	fault     error
	answers   []answer // in the order of the requests
}

// repeated returns the visit of a single query, which is asked as often as the query says.
func repeated(q Question) visit {
	v := visitOf(q.What, q)
	v.times = q.times
	return v
}

// startAfresh restarts the server, unless it is to be kept.
func (d *Day) startAfresh(settings []string) error {
	if d.keepsServer && d.server != nil {
		return nil
	}
	return d.restart(settings...)
}

// visit sends the requests of a visit, and then checks the answers, so that checking does not count as time.
func (d *Day) visit(v *visit, in Interval) (o outcome) {
	type sent struct {
		Question
		reply *harness.Reply
		err   error
	}
	var all []*sent
	var memory usage
	began := time.Now()
	cpu, err := harness.CPUOf(d.server, func() error {
		for _, stage := range v.stages {
			var running sync.WaitGroup
			for _, q := range stage {
				s := &sent{Question: q}
				all = append(all, s)
				running.Go(func() { s.reply, s.err = d.server.AskWith(d.l.Ctx, q.Port, q.Path(in), q.post) })
			}
			running.Wait()
		}
		o.took = time.Since(began)
		return memory.add(d.server)
	})
	o.cpu, o.fault = cpu, err
	if err == nil {
		o.peak, d.peak = memory.peak[0], max(d.peak, memory.peak[0])
	}
	for _, s := range all {
		route, _, _ := strings.Cut(s.Path(in), "?")
		if s.reply != nil {
			o.answers = append(o.answers, answer{route, s.reply.Body})
			d.l.Progress("%s, %s: %s: %s, %d bytes", v.what, shortTime(in.Length), route, harness.Seconds(s.reply.Took), len(s.reply.Body))
		}
		if err := o.judge(&s.Question, s.reply, s.err, in, d.Truth); err != nil {
			o.fault = cmp.Or(o.fault, fmt.Errorf("%s over %s: %w", route, shortTime(in.Length), err))
		}
	}
	return o
}

// saysWhatToNarrow matches the advice in a refusal or a partial answer.
var saysWhatToNarrow = regexp.MustCompile(`(?i)shorter|narrow|fewer|ask for|choose|name a trace`)

// judge records one answer. It returns an error if the answer is wrong, or if it is refused or partial
// without saying what to narrow.
func (o *outcome) judge(q *Question, r *harness.Reply, failed error, in Interval, truth *dayTruth) error {
	if failed != nil && !errors.As(failed, new(*harness.StatusError)) {
		return failed
	}
	if lacks := whatLacks(r, failed != nil); lacks != "" {
		if !saysWhatToNarrow.MatchString(lacks) {
			return fmt.Errorf("does not say what to narrow: %s", lacks)
		}
		o.advice, o.refused, o.partial = append(o.advice, adviceIn(lacks)), o.refused || failed != nil, true
		// What a truncated answer lists must be right, but not if sources are missing.
		if q.checkListed == nil || failed != nil || r.Header.Get(frontend.CompletenessHeader) != "" {
			return nil
		}
		return o.note(q.checkListed(r.Body, in))
	}
	if q.Check == nil {
		return nil
	}
	err := q.Check(r.Body, in, truth)
	if truth == nil { // the answer only had to decode
		return err
	}
	return o.note(err)
}

// errNotChecked is what a check returns if the right answer is not known.
var errNotChecked = errors.New("not checked")

// note records the result of a check, and returns it if it is a fault.
func (o *outcome) note(err error) error {
	if errors.Is(err, errNotChecked) {
		return nil
	}
	o.checked = true
	return err
}

var namedSources = regexp.MustCompile(`(sources could not be read): .*(; use a shorter)`)

// adviceIn removes the names of blocks from a message.
func adviceIn(message string) string { return namedSources.ReplaceAllString(message, "$1$2") }

// whatLacks returns what an answer says that it lacks, or "" if it is complete.
func whatLacks(r *harness.Reply, refused bool) string {
	var said struct {
		Error, Incomplete, Status, Message string
		Cut, Warnings                      []string
	}
	_ = json.Unmarshal(r.Body, &said) // Tempo's errors are plain text
	if refused {
		return cmp.Or(said.Error, strings.TrimSpace(string(r.Body)), "refused")
	}
	if said.Status != "PARTIAL" {
		said.Message = ""
	}
	said.Warnings = slices.DeleteFunc(said.Warnings, func(w string) bool { return !strings.HasPrefix(w, "the preview ") })
	lacks := cmp.Or(said.Incomplete, said.Message, strings.Join(append(said.Cut, said.Warnings...), " "), r.Header.Get("Clew-Truncated"))
	if lacks == "" && !r.Whole {
		return cmp.Or(r.Header.Get("Clew-Completeness"), r.Header.Get("Clew-Coverage"))
	}
	return lacks
}
