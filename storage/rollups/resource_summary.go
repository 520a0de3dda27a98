package rollups

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
)

// summarizedFields say which release of a service runs, and where. Unlike a pod, they have few values in one block.
var summarizedFields = []storage.Field{
	{Of: storage.OfResource, Key: semconv.ServiceVersion},
	{Of: storage.OfResource, Key: semconv.ImageTag},
	{Of: storage.OfResource, Key: semconv.ImageTags},
	{Of: storage.OfResource, Key: semconv.ImageName},
	{Of: storage.OfResource, Key: semconv.K8sReplicaSet},
	{Of: storage.OfResource, Key: semconv.K8sNamespace},
	{Of: storage.OfResource, Key: semconv.ServiceNamespace},
}

// summarizedView lacks span names and peers, of which there may be as many as spans.
var summarizedView = View{
	By:   ByService | ByNamespace | ByOperation | ByKind | ByStatus | ByEnvironment | ByNoParent | ByFacts,
	Step: 1, Durations: true, Percentiles: true, HTTPErrors: true, Weighted: true,
}

// ResourceSummaryRules identifies what a ResourceSummary depends on, besides the spans and the tenant's rules.
var ResourceSummaryRules = func() string {
	text := fmt.Sprintf("%d/%d", OutcomeFacts, summarizedView.By)
	for _, f := range summarizedFields {
		text += "/" + f.Key
	}
	return text
}()

// ResourceSummary has the UsualAttributes of a block for versions, images and namespaces, and the counts of the spans
// with other values. With it, the block's rollups can be grouped by these attributes without reading spans. It is
// immutable.
type ResourceSummary struct {
	usual  map[string]string // by service, encoded like Key.Attributes
	others Packed
}

// ResourceSummaryServes reports whether a ResourceSummary can group operations in a view by some attributes.
func ResourceSummaryServes(v View, attributes []storage.Field) bool {
	isMissing := func(f storage.Field) bool { return !slices.Contains(summarizedFields, f) }
	return v.Needs()&^summarizedView.By == 0 && !slices.ContainsFunc(attributes, isMissing)
}

// Group returns a block's stored operations in a view, grouped by attributes for which ResourceSummaryServes. ok is
// false if the summary does not agree with them, because the view has folded or hidden spans.
func (s *ResourceSummary) Group(stored *Stored, v View, attributes []storage.Field) (sum Packed, ok bool) {
	byService := v
	byService.By |= ByService
	if stored.Folded || len(Reduce(byService, stored.Hidden)) > 0 {
		return nil, false
	}
	usual := &UsualAttributes{of: map[string]*usualValues{}}
	for service, joined := range s.usual {
		usual.of[service] = &usualValues{joined: onlyAttributes(joined, attributes)}
	}
	others := Reduce(byService, s.others)
	own := others.rekeyed(func(k *Key) { k.Attributes = onlyAttributes(k.Attributes, attributes) })
	return Reduce(v.Unfiltered(), usual.Apply(stored.In(byService)), own, usual.Apply(others).Negated(byService.Unfiltered())), true
}

// onlyAttributes turns a Key.Attributes of summarizedFields into one of some of them.
func onlyAttributes(joined string, attributes []storage.Field) string {
	all := (&Key{Attributes: joined}).AttributeValues()
	values := make([]string, len(attributes))
	for i, f := range attributes {
		if at := slices.Index(summarizedFields, f); at < len(all) {
			values[i] = all[at]
		}
	}
	return JoinAttributes(values...)
}

// DecodeResourceSummary decodes the result of ResourceSummarizer.Summary, and retains it. It returns nil if that is
// empty or corrupt.
func DecodeResourceSummary(b []byte) *ResourceSummary {
	u, s := unpacker{left: b}, &ResourceSummary{usual: map[string]string{}}
	for n := u.number(); n > 0 && !u.bad; n-- {
		service := string(u.text())
		s.usual[service] = string(u.text())
	}
	if s.others = u.text(); u.bad || len(u.left) > 0 || !s.others.Valid() {
		return nil
	}
	return s
}

// ResourceSummarizer makes the ResourceSummary of a block from its batches.
type ResourceSummarizer struct {
	block  Block
	rules  *derived.Rules
	usual  *UsualAttributes // nil before the first batch
	others *Table
}

// NewResourceSummarizer returns a summarizer that has no spans yet.
func NewResourceSummarizer(rules *derived.Rules, of Block) *ResourceSummarizer {
	return &ResourceSummarizer{block: of, rules: rules, others: NewCounter(summarizedView)}
}

// Fields returns the fields that Add is likely to read.
func (s *ResourceSummarizer) Fields() []storage.Field {
	return OperationFields(s.rules, summarizedView, summarizedFields)
}

// Add adds all rows of a batch.
func (s *ResourceSummarizer) Add(ctx context.Context, b storage.Batch) (err error) {
	if s.usual == nil {
		if s.usual, err = ReadUsualAttributes(ctx, s.block, summarizedFields, nil); err != nil {
			return err
		}
	}
	if !s.usual.Others {
		return nil
	}
	rows, err := s.usual.OtherRows(ctx, b)
	if err != nil || !rows.Any() {
		return err
	}
	return CountOperations(ctx, b, rows, summarizedFields, s.others)
}

// Bytes returns the memory that it needs so far.
func (s *ResourceSummarizer) Bytes() int64 { return s.others.Bytes() }

// Summary returns the encoded summary, or nil if there was no batch. The summarizer must not be used again.
func (s *ResourceSummarizer) Summary() []byte {
	if s.usual == nil {
		return nil
	}
	b := binary.AppendUvarint(nil, uint64(len(s.usual.of)))
	for _, service := range slices.Sorted(maps.Keys(s.usual.of)) {
		b = appendText(appendText(b, service), s.usual.forService(service))
	}
	return appendText(b, s.others.Pack())
}
