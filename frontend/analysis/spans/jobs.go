package spans

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// Job is what a span says about the wait of its job. Times are in nanoseconds, and 0 if it says nothing.
type Job struct {
	// Due is the time from which the job could run. Delay is how long after its sending that was.
	Due, Delay uint64
	// MayBeHeld is dialect.Held.
	MayBeHeld bool
	// Produces is set for a sender of another kind than PRODUCER. IsSentByParent is set if such a parent has sent the job of a run.
	Produces, IsSentByParent bool
	Layer
	// ID is the same in all attempts.
	ID string
}

// Layer tells apart a framework and its backend, which both record a job.
type Layer struct{ OfFramework, OfBackend bool }

// The current and the earlier key of a message's ID.
var (
	messageID    = storage.Field{Of: storage.OfSpan, Key: semconv.JobID}
	oldMessageID = storage.Field{Of: storage.OfSpan, Key: semconv.OldJobID}
)

// JobFields returns what a query must select for Span.Job. It includes the kind.
func JobFields() string {
	keys := []string{messageID.Key, oldMessageID.Key}
	traits := []storage.Field{dialect.Due, dialect.Delay, dialect.Held, dialect.Produces, dialect.Beside, dialect.Wraps, dialect.Backend}
	for _, f := range append(traits, messageID) {
		for d, m := range dialect.Current().Giving(f) {
			keys = append(keys, m.Key)
			for _, t := range d.When {
				keys = append(keys, t.Field.Key)
			}
		}
	}
	return strings.Join(append(attributesOf(keys), "kind", "instrumentation:name"), ", ")
}

// MayBeDue returns a condition that holds for all spans with a Job.Due. It asks for all attributes that a dialect needs,
// because the one with the time may be the ID that every broker gives its messages.
func MayBeDue() string {
	var alternatives []string
	for d, m := range dialect.Current().Giving(dialect.Due) {
		keys := []string{m.Key}
		for _, t := range d.When {
			if t.Field.Of == storage.OfSpan && !t.Not {
				keys = append(keys, t.Field.Key)
			}
		}
		alternatives = append(alternatives, "("+strings.Join(attributesOf(keys), " != nil && ")+" != nil)")
	}
	return "(" + strings.Join(alternatives, " || ") + ")"
}

// attributesOf returns the distinct fields for some keys of span attributes.
func attributesOf(keys []string) (fields []string) {
	for _, key := range keys {
		if field := "span." + semconv.Quoted(key); key != "" && !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	return fields
}

// Job needs JobFields.
func (s *Span) Job() Job {
	meant := dialect.Current().Span(s.sent)
	delay, _ := strconv.ParseFloat(meant(dialect.Delay).Text, 64)
	has := func(trait storage.Field) bool { return meant(trait).Type != storage.None }
	return Job{
		Due: timeIn(meant(dialect.Due).Text), Delay: nanos(delay, time.Millisecond),
		MayBeHeld: has(dialect.Held), ID: cmp.Or(meant(messageID).Text, meant(oldMessageID).Text),
		Produces: has(dialect.Produces), IsSentByParent: has(dialect.Beside), Layer: Layer{has(dialect.Wraps), has(dialect.Backend)},
	}
}

// ReadyAfter returns the time from which a job could run, if a span with JobFields has sent it at some time.
func (j Job) ReadyAfter(sent uint64, sender *Span) uint64 {
	return max(sent+j.Delay, j.Due, sender.Job().Due)
}

// sent is a dialect.Getter for JobFields. It has all attributes as texts.
func (s *Span) sent(f storage.Field) storage.Value {
	var text string
	switch f.Of {
	case storage.OfKind:
		return storage.Value{Type: storage.Int, Num: uint64(s.Kind)}
	case storage.OfName:
		text = s.Name
	case storage.OfScopeName:
		text = s.AsText("instrumentation:name")
	case storage.OfSpan:
		text = s.AsText(f.Key)
	}
	if text == "" {
		return storage.Value{}
	}
	return storage.Value{Type: storage.Text, Text: text}
}

// timeIn reads a value of dialect.Due. A time without a zone is in UTC.
func timeIn(text string) uint64 {
	if text == "" {
		return 0
	}
	for _, full := range []string{text, text + "Z"} {
		if t, err := time.Parse(time.RFC3339, full); err == nil {
			return nanos(float64(t.UnixMicro()), time.Microsecond)
		}
	}
	const minSeconds, minMilliseconds = 1e9, 1e12 // both are in 2001
	switch n, _ := strconv.ParseFloat(text[strings.LastIndexByte(text, ':')+1:], 64); {
	case n >= minMilliseconds:
		return nanos(n, time.Millisecond)
	case n >= minSeconds:
		return nanos(n, time.Second)
	}
	return 0
}

// nanos returns 0 for an amount that is negative, no number, or too large to be added to a time.
func nanos(amount float64, unit time.Duration) uint64 {
	if n := amount * float64(unit); n > 0 && n < 1<<63 {
		return uint64(n)
	}
	return 0
}
