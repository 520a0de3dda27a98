package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend"
)

// visit is one row of a table: a page of the web app, or a single query. A visit whose name begins with …
// follows the previous one on the same server.
type visit struct {
	what string
	// stages are sent one after the other, and the requests of a stage at the same time.
	stages [][]question
	// aim is the time that each column should take, if there is an aim.
	aim []time.Duration
}

func visitOf(what string, requests ...question) visit {
	return visit{what: what, stages: [][]question{requests}}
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
}

// narrowed is the range that a visit is repeated with if a longer one is not answered completely. It is the default of
// querier.max_metrics_range.
const narrowed = 24 * time.Hour

// table prints a row for each visit, as soon as it is known.
func (b *billion) table(out io.Writer, title string, visits []visit) error {
	fmt.Fprintf(out, "\n| %s | last hour | 14 days | 24 hours, if 14 days are too much | answers |\n|---|---|---|---|---|\n", title)
	for len(visits) > 0 {
		n := 1
		for n < len(visits) && visits[n].continues() {
			n++
		}
		if only := b.l.rows; only != nil && !only.MatchString(visits[0].what) {
			visits = visits[n:]
			continue
		}
		rows := make([][]outcome, n)
		measure := func(in interval, wanted func(row int) bool) error {
			if err := b.startAfresh(); err != nil {
				return err
			}
			for i := range rows {
				if wanted(i) {
					rows[i] = append(rows[i], b.visit(&visits[i], in))
				}
			}
			return b.l.ctx.Err()
		}
		for _, in := range b.ranges {
			if err := measure(in, func(int) bool { return true }); err != nil {
				return err
			}
		}
		tooMuch := func(row []outcome) bool { return row[len(b.ranges)-1].partial }
		if slices.ContainsFunc(rows, tooMuch) {
			if err := measure(b.newest(narrowed), func(i int) bool { return tooMuch(rows[i]) }); err != nil {
				return err
			}
		}
		for i, row := range rows {
			printVisit(out, &visits[i], row)
		}
		visits = visits[n:]
	}
	return nil
}

func (b *billion) startAfresh() error {
	if b.keepsServer && b.server != nil {
		return nil
	}
	return b.restart("frontend.query_timeout=" + frontend.DefaultConfig().QueryTimeout.String()) // what users get
}

func printVisit(out io.Writer, v *visit, row []outcome) {
	cells, verdict, notes := []string{v.what, "", "", "", ""}, "not checked", []string(nil)
	for i, o := range row {
		cells[1+i] = fmt.Sprintf("%s (%s, %.1f GiB)", seconds(o.took), seconds(o.cpu), float64(o.peak)/(1<<30))
		if o.refused {
			cells[1+i] += ", refused"
		} else if o.partial {
			cells[1+i] += ", partial"
		}
		if i < len(v.aim) {
			cells[1+i] += "; aim " + seconds(v.aim[i])
		}
		if o.checked {
			verdict = "right"
		}
		for _, text := range o.advice {
			if text = "“" + text + "”"; !slices.Contains(notes, text) {
				notes = append(notes, text)
			}
		}
	}
	if i := slices.IndexFunc(row, func(o outcome) bool { return o.fault != nil }); i >= 0 {
		verdict = "FAULT: " + firstLine(row[i].fault.Error())
	}
	cells[4] = strings.Join(append([]string{verdict}, notes...), "; ")
	for i, c := range cells {
		cells[i] = strings.ReplaceAll(c, "|", "\\|")
	}
	fmt.Fprintf(out, "| %s |\n", strings.Join(cells, " | "))
}

// visit sends the requests of a visit, and then checks the answers, so that checking does not count as time.
func (b *billion) visit(v *visit, in interval) (o outcome) {
	type sent struct {
		question
		reply *reply
		err   error
	}
	var all []*sent
	var memory usage
	began := time.Now()
	cpu, err := cpuOf(b.server, func() error {
		for _, stage := range v.stages {
			var running sync.WaitGroup
			for _, q := range stage {
				s := &sent{question: q}
				all = append(all, s)
				running.Go(func() { s.reply, s.err = b.server.askWith(b.l.ctx, q.port, q.path(in), q.post) })
			}
			running.Wait()
		}
		o.took = time.Since(began)
		return memory.add(b.server)
	})
	if o.cpu, o.fault = cpu, err; err == nil {
		o.peak, b.peak = memory.peak[0], max(b.peak, memory.peak[0])
	}
	for _, s := range all {
		route, _, _ := strings.Cut(s.path(in), "?")
		if s.reply != nil {
			b.l.progress("%s, %s: %s: %s, %d bytes", v.what, shortTime(in.length), route, seconds(s.reply.took), len(s.reply.body))
		}
		if err := o.judge(&s.question, s.reply, s.err, in, b.truth); err != nil {
			o.fault = cmp.Or(o.fault, fmt.Errorf("%s over %s: %w", route, shortTime(in.length), err))
		}
	}
	if o.fault != nil {
		b.faults = append(b.faults, fmt.Errorf("%s: %w", v.what, o.fault))
	}
	return o
}

// saysWhatToNarrow matches the advice in a refusal or a partial answer.
var saysWhatToNarrow = regexp.MustCompile(`(?i)shorter|narrow|fewer|ask for|choose|name a trace`)

// judge records one answer. It returns an error if the answer is wrong, or if it is refused or partial
// without saying what to narrow.
func (o *outcome) judge(q *question, r *reply, failed error, in interval, truth *dayTruth) error {
	if failed != nil && !errors.As(failed, new(*statusError)) {
		return failed
	}
	if lacks := whatLacks(r, failed != nil); lacks != "" {
		if !saysWhatToNarrow.MatchString(lacks) {
			return fmt.Errorf("does not say what to narrow: %s", lacks)
		}
		o.advice, o.refused, o.partial = append(o.advice, adviceIn(lacks)), o.refused || failed != nil, true
		// What a truncated answer lists must be right, but not if sources are missing.
		if q.checkListed == nil || failed != nil || r.header.Get(frontend.CompletenessHeader) != "" {
			return nil
		}
		return o.note(q.checkListed(r.body, in))
	}
	if q.check == nil {
		return nil
	}
	return o.note(q.check(r.body, in, truth))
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
func whatLacks(r *reply, refused bool) string {
	var said struct {
		Error, Incomplete, Status, Message string
		Cut, Warnings                      []string
	}
	_ = json.Unmarshal(r.body, &said) // Tempo's errors are plain text
	if refused {
		return cmp.Or(said.Error, strings.TrimSpace(string(r.body)), "refused")
	}
	if said.Status != "PARTIAL" {
		said.Message = ""
	}
	said.Warnings = slices.DeleteFunc(said.Warnings, func(w string) bool { return !strings.HasPrefix(w, "the preview ") })
	lacks := cmp.Or(said.Incomplete, said.Message, strings.Join(append(said.Cut, said.Warnings...), " "), r.header.Get("Clew-Truncated"))
	if lacks == "" && !r.whole {
		return cmp.Or(r.header.Get("Clew-Completeness"), r.header.Get("Clew-Coverage"))
	}
	return lacks
}
