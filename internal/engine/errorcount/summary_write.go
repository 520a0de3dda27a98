package errorcount

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/engine/packing"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// The summary of a block has all its errors, already classified. Errors with the same values in all fields that a
// page can filter by share a summaryCell. Each also has its own start, because the steps of a request may begin at any
// time, and its row and a hash of its IDs, because a request may have to leave it out.

// SummaryRules identifies the rules by which summaries are made. The name of a summary also has the ID of the tenant's
// rules, which changes with the meaning of outcomes.
var SummaryRules = fmt.Sprint(errorkind.Grouping, facetFields)

// summaryCell is a cell, with what conditions may test of its spans. Its site is not clipped.
type summaryCell struct {
	cell
	environment string
	facets      string // see facetColumns.of
}

// The memory that a Summarizer is taken to need for an error, and for a cell without its texts.
const summaryErrorBytes, summaryCellBytes = 16, 300

// Summarizer makes the summary of a block. It is not safe for concurrent use.
type Summarizer struct {
	rules    *derived.Rules
	reader   *Reader
	classes  []*errorkind.Class
	kindAt   map[errorkind.Variant]int32
	cells    []summaryCell
	cellAt   map[summaryCell]int
	examples []example // by cell
	bytes    int64

	errors    []byte // encoded
	base      uint64 // for their starts
	count     int
	lastTrace uint32
}

// NewSummarizer returns a Summarizer for a block whose spans start at base or later.
func NewSummarizer(rules *derived.Rules, base uint64) (*Summarizer, error) {
	r, err := NewReader(&Request{Where: errorkind.AnyError()})
	return &Summarizer{rules: rules, reader: r, base: base, kindAt: map[errorkind.Variant]int32{}, cellAt: map[summaryCell]int{}}, err
}

// Fields returns the fields that Add is likely to read.
func (s *Summarizer) Fields() []storage.Field {
	return slices.Concat(s.reader.filter.Columns(), detailFields(s.rules), s.rules.EnvironmentFields(), facetFields[:firstPeerFacet])
}

// Bytes estimates the memory of the Summarizer, which exceeds the size of the summary.
func (s *Summarizer) Bytes() int64 { return s.bytes }

// Add adds all errors of the next batch of the block.
func (s *Summarizer) Add(ctx context.Context, b storage.Batch) error {
	rows, err := s.reader.filter.SelectRows(ctx, b, nil)
	if err != nil || !rows.Any() {
		return err
	}
	ctx = storage.WithFields(ctx, s.Fields())
	b, rows, err = excerptOf(ctx, b, rows, detailFields(s.rules))
	if err != nil {
		return err
	}
	c, err := readColumns(ctx, b, rows)
	if err != nil {
		return err
	}
	facets, err := readFacets(ctx, b, c)
	if err != nil {
		return err
	}
	environments, err := derived.Environments(ctx, b)
	if err != nil {
		return err
	}
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	idsOf, err := readIDs(ctx, b, rows)
	if err != nil {
		return err
	}
	misplaced, err := s.reader.refusals.misplaced(ctx, b, c)
	if err != nil {
		return err
	}
	classifier, at := s.reader.classifier.Worker(), uint32(0)
	for i := range c.rows {
		if misplaced != nil && misplaced[i] {
			continue
		}
		row := int(c.rows[i])
		for traces.First[at+1] <= uint32(row) {
			at++
		}
		span := c.span(i)
		key := summaryCell{environment: textOf(storage.ValueAt(environments, row)), facets: facets.of(row, span.IsCall())}
		key.site, key.extra = site{span.Service, span.Operation, span.Version}, span.Extra
		span.eachError(classifier, func(class *errorkind.Class, first bool, e example) {
			key.kind, key.first = s.number(class), first
			e.trace, e.span = idsOf(row)
			s.add(key, &e, traces.OrdinalOf(at), uint32(row)-traces.First[at])
		})
	}
	return ctx.Err()
}

func (s *Summarizer) number(c *errorkind.Class) int32 {
	n, known := s.kindAt[c.Variant()]
	if !known {
		n = int32(len(s.classes))
		s.kindAt[c.Variant()] = n
		s.classes = append(s.classes, c)
		s.bytes += kindBytes + int64(c.TextBytes())
	}
	return n
}

// add adds an error. ordinal is that of its trace, and index that of its row within the trace.
func (s *Summarizer) add(key summaryCell, e *example, ordinal, index uint32) {
	n, known := s.cellAt[key]
	if !known {
		for _, text := range key.texts() {
			*text = strings.Clone(*text)
			s.bytes += int64(len(*text))
		}
		n = len(s.cells)
		s.cellAt[key], s.cells, s.examples = n, append(s.cells, key), append(s.examples, example{})
		s.bytes += summaryCellBytes
	}
	if !known || e.isNewerThan(&s.examples[n]) {
		kept := e.kept()
		s.bytes += kept.bytes() - s.examples[n].bytes()
		s.examples[n] = *kept
	}
	s.errors = binary.AppendUvarint(s.errors, uint64(ordinal-s.lastTrace))
	s.errors = binary.AppendUvarint(s.errors, uint64(index))
	s.errors = binary.AppendUvarint(s.errors, uint64(n))
	s.errors = binary.AppendUvarint(s.errors, e.start-s.base)
	s.errors = binary.LittleEndian.AppendUint32(s.errors, hashOf(e.trace, e.span))
	s.count, s.lastTrace, s.bytes = s.count+1, ordinal, s.bytes+summaryErrorBytes
}

func (c *summaryCell) texts() [5]*string {
	return [...]*string{&c.service, &c.operation, &c.version, &c.environment, &c.facets}
}

// Summary returns the encoded summary.
func (s *Summarizer) Summary() []byte {
	var w packing.Writer
	w.Uint(uint64(len(s.classes)))
	for _, c := range s.classes {
		c.Pack(&w)
	}
	w.Uint(uint64(len(s.cells)))
	for n := range s.cells {
		c, e := &s.cells[n], &s.examples[n]
		w.Uint(uint64(c.kind))
		for _, text := range c.texts() {
			w.Text(*text)
		}
		w.Bool(c.first)
		w.Float(c.extra)
		w.Uint(e.start)
		w.Fixed(e.trace[:])
		w.Fixed(e.span[:])
		w.Text(e.message, e.stack)
	}
	w.Uint(s.base)
	w.Uint(uint64(s.count))
	w.Fixed(s.errors)
	return w.Bytes()
}

// hashOf hashes the IDs of a span. It distinguishes spans with the same start time.
func hashOf(id trace.ID, span trace.SpanID) uint32 {
	var ids [len(id) + len(span)]byte
	copy(ids[copy(ids[:], id[:]):], span[:])
	return uint32(xxhash.Sum64(ids[:]))
}
