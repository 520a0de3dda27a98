package redaction

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Package record copies the exception in a logger's line into attributes of its own. Those go with any attribute that
// copiedFromKey names. The span of a record has only one event.

// copiedFromKey is semconv.LogCopiedFrom. That package imports derived, whose tests import this one.
const copiedFromKey = "clew.log.copied_from"

var copiedKeys = []string{"exception.type", "exception.message", "exception.stacktrace", copiedFromKey}

// isSourceIn reports whether removing the attribute removes the copies of an event with some copiedFromKey.
// Without that attribute itself, no later redaction could find them.
func (a Attribute) isSourceIn(from string) bool {
	return from != "" && (a.Key == copiedFromKey || slices.Contains(strings.Fields(from), a.Key))
}

// copiedFrom returns the copiedFromKey of an event.
func copiedFrom(event []byte, m *message) (from string) {
	trace.EachOccurrence(event, m.attributes, func(kv []byte) {
		if string(lastBytes(kv, 1)) == copiedFromKey {
			from = string(lastBytes(lastBytes(kv, 2), 1))
		}
	})
	return from
}

// MayBeCopiedTo reports whether some rows may lose a field, because it was copied out of the attribute.
func (a Attribute) MayBeCopiedTo(f storage.Field) bool {
	return f.Of == storage.OfEvent && a.In(storage.OfEvent) && slices.Contains(copiedKeys, f.Key)
}

// Changes is like Covers, but includes the fields that may be copies.
func (l List) Changes(f storage.Field) bool {
	return slices.ContainsFunc(l, func(r Rule) bool { return r.Is(f) || r.MayBeCopiedTo(f) })
}

// WithCopies returns those of some rows that have copies out of the attribute.
func (a Attribute) WithCopies(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Bitmap, error) {
	f := storage.Field{Of: storage.OfEvent, Key: copiedFromKey}
	c, err := b.Column(storage.WithFields(ctx, append(slices.Clip(storage.FieldsOf(ctx)), f)), f)
	if err != nil {
		return nil, err
	}
	with := storage.NewBitmap(b.Rows())
	for row := range rows.Each {
		if slices.ContainsFunc(storage.ValueAt(c, row).List, func(v storage.Value) bool { return a.isSourceIn(v.Text) }) {
			with.Set(row)
		}
	}
	return with, nil
}
