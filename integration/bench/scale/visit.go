package scale

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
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
	// isPage requires whole answers. A query may be refused or partial if it says what to narrow.
	isPage bool
	// previewed is set by firstRows.
	previewed *Question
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
		stop := d.startPreviews(v, in)
		for _, stage := range v.stages {
			var running sync.WaitGroup
			for _, q := range d.toSend(stage, in) {
				s := &sent{Question: q}
				all = append(all, s)
				running.Go(func() {
					s.reply, s.err = d.server.AskBy(d.l.Ctx, cmp.Or(q.method, http.MethodGet), q.Port, q.Path(in), q.body)
				})
			}
			running.Wait()
			for _, s := range all {
				d.keepLatest(s.route(in), s.reply)
			}
		}
		o.took = stop().Sub(began)
		return memory.add(d.server)
	})
	o.cpu, o.fault = cpu, err
	if err == nil {
		o.peak, d.peak = memory.peak[0], max(d.peak, memory.peak[0])
	}
	for _, s := range all {
		route := s.route(in)
		if s.reply != nil {
			o.answers = append(o.answers, answer{route, s.reply.Body})
			d.l.Progress("%s, %s: %s: %s, %d bytes", v.what, shortTime(in.Length), route, harness.Seconds(s.reply.Took), len(s.reply.Body))
		}
		err := o.judge(&s.Question, s.reply, s.err, in, d.Truth)
		if err == nil && v.isPage {
			err = requireWhole(&s.Question, s.reply, s.err != nil)
		}
		if err != nil {
			o.fault = cmp.Or(o.fault, fmt.Errorf("%s over %s: %w", route, shortTime(in.Length), err))
		}
	}
	return o
}

func (q *Question) route(in Interval) string {
	route, _, _ := strings.Cut(q.Path(in), "?")
	return route
}

// toSend returns the requests of a stage that can be sent.
func (d *Day) toSend(stage []Question, in Interval) (out []Question) {
	for _, q := range stage {
		ok := true
		if q.follows != nil {
			q, ok = q.follows(d.latest)
		}
		if ok {
			out = append(out, q)
		}
	}
	return out
}

func (d *Day) keepLatest(route string, r *harness.Reply) {
	if d.latest == nil {
		d.latest = map[string][]byte{}
	}
	delete(d.latest, route)
	if r != nil {
		d.latest[route] = r.Body
	}
}

// statesSampleOrLimit matches the sentences with which an answer says that it comes from a sample or from coarse
// steps, or that a list has reached its greatest length. The list of stored incidents names a gap, which the
// page fills with its other request.
var statesSampleOrLimit = regexp.MustCompile(`\bsample\b|estimated from a part|screened in steps|not screened in all of the time|` +
	`one answer (has|tells)|\b(are|is) listed\b|^there are \d+ series|^truncated: |^there are more than these|add examine=true`)

// requireWhole returns an error if the answer to a request of a page is refused, or lacks anything but what a sample or
// the length of a list leaves out.
func requireWhole(q *Question, r *harness.Reply, refused bool) error {
	lacks := whatLacks(r, refused)
	switch {
	case refused && q.refusal != "" && strings.Contains(lacks[0], q.refusal):
		return nil
	case refused:
		return fmt.Errorf("is refused: %s", lacks[0])
	case r.Header.Get(frontend.CompletenessHeader) != "":
		return fmt.Errorf("is incomplete: %s", lacks[0])
	}
	for _, sentence := range lacks {
		if !statesSampleOrLimit.MatchString(sentence) {
			return fmt.Errorf("is partial: %s", sentence)
		}
	}
	return nil
}

// saysWhatToNarrow matches the advice in a refusal or a partial answer.
var saysWhatToNarrow = regexp.MustCompile(`(?i)shorter|narrow|fewer|ask for|choose|name a trace`)

// judge records one answer. It returns an error if the answer is wrong, or if it is refused or partial
// without saying what to narrow.
func (o *outcome) judge(q *Question, r *harness.Reply, failed error, in Interval, truth *dayTruth) error {
	if failed != nil && !errors.As(failed, new(*harness.StatusError)) {
		return failed
	}
	if lacks := strings.Join(whatLacks(r, failed != nil), "; "); lacks != "" {
		if !saysWhatToNarrow.MatchString(lacks) && !statesSampleOrLimit.MatchString(lacks) {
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

// whatLacks returns the sentences in which an answer says what it lacks. A complete answer has none.
func whatLacks(r *harness.Reply, refused bool) []string {
	var said struct {
		Error, Incomplete, Status, Message string
		Cut, Warnings                      []string
		Completeness                       struct{ Truncated string }
	}
	_ = json.Unmarshal(r.Body, &said) // Tempo's errors are plain text
	if refused {
		return []string{cmp.Or(said.Error, strings.TrimSpace(string(r.Body)), "refused")}
	}
	if said.Status != "PARTIAL" {
		said.Message = ""
	}
	said.Warnings = slices.DeleteFunc(said.Warnings, func(w string) bool { return !strings.HasPrefix(w, "the preview ") })
	lacks := slices.Concat([]string{said.Message, said.Completeness.Truncated, r.Header.Get(frontend.TruncatedHeader)}, strings.Split(said.Incomplete, "; "), said.Cut, said.Warnings)
	lacks = slices.DeleteFunc(lacks, func(sentence string) bool { return sentence == "" })
	if len(lacks) == 0 && !r.Whole {
		return []string{cmp.Or(r.Header.Get(frontend.CompletenessHeader), r.Header.Get("Clew-Coverage"))}
	}
	return lacks
}
