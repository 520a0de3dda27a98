package block_test

import "github.com/clewtrace/clew/storage/block"

// These exported names are a stable interface. Removing one breaks the compilation of this file.
var (
	_ = []any{ // constants and errors
		block.Boolean, block.ByteArray, block.DataObject, block.DefaultCacheBytes, block.Double, block.ExactDistinct,
		block.Fixed16, block.Fixed8, block.IndexHeaderMax, block.IndexObject, block.Int32, block.Int64, block.MetaObject,
		block.NoRow, block.ScopeEvent, block.ScopeInstrumentation, block.ScopeLink, block.ScopeResource,
		block.ScopeSpan, block.SectionCuts, block.SectionEdges, block.SectionHalfEdges, block.SectionLinked,
		block.SectionNames, block.SectionOperations, block.SectionPages, block.SectionRowGroups, block.SectionShapes,
		block.SectionTables, block.SectionTraceIDs, block.SectionTraces, block.ErrCorrupt, block.ErrEmpty, block.ErrNewer,
	}
	_ = []any{ // functions
		block.AppendRestValue, block.BloomObject, block.Check, block.CompareStreams, block.Count, block.DecodeIndex,
		block.DefaultPromotion, block.FormatVersion, block.Inspect, block.Merge, block.MergeCoverage, block.NewCache,
		block.NextRestValue, block.Open, block.ParseBloomHeader, block.ParseIndexHeader, block.ParseMeta, block.RebuildIndex,
		block.Sections, block.WithRowGroups, block.WithUsage, block.Write,
	}
	_ = []any{ // types
		(*block.AttrName)(nil), (*block.AttrScope)(nil), (*block.AttributeReport)(nil), (*block.Block)(nil),
		(*block.BloomHeader)(nil), (*block.BloomMeta)(nil), (*block.BloomReport)(nil), (*block.Bucket)(nil),
		(*block.Cache)(nil), (*block.CachePartStats)(nil), (*block.CacheStats)(nil), (*block.Chunk)(nil), (*block.Column)(nil),
		(*block.ColumnReport)(nil), (*block.Coverage)(nil), (*block.Edge)(nil), (*block.HalfEdge)(nil),
		(*block.Histogram)(nil), (*block.IDRange)(nil), (*block.Index)(nil), (*block.IndexHeader)(nil), (*block.Interval)(nil),
		(*block.Intervals)(nil), (*block.Linked)(nil), (*block.LocalObjects)(nil), (*block.MergeOptions)(nil),
		(*block.Merged)(nil), (*block.Meta)(nil), (*block.MinuteStats)(nil), (*block.ObjectMeta)(nil), (*block.Objects)(nil),
		(*block.OperationStats)(nil), (*block.Output)(nil), (*block.OutputObject)(nil), (*block.Page)(nil),
		(*block.PageZone)(nil), (*block.Part)(nil), (*block.PartMeta)(nil), (*block.Physical)(nil), (*block.Promotion)(nil),
		(*block.Report)(nil), (*block.Resource)(nil), (*block.RowGroup)(nil), (*block.RowGroupReport)(nil),
		(*block.Section)(nil), (*block.SectionPlace)(nil), (*block.SectionReport)(nil), (*block.SectionSet)(nil),
		(*block.ServiceReport)(nil), (*block.Shape)(nil), (*block.ShapeAttr)(nil), (*block.TableReport)(nil),
		(*block.Tables)(nil), (*block.TraceService)(nil), (*block.TraceTable)(nil), (*block.Usage)(nil), (*block.Vector)(nil),
		(*block.Verified)(nil), (*block.WriteOptions)(nil),
	}
	_ = []any{ // methods
		(*block.AttrScope).String, (*block.Block).Fragment, (*block.Block).Meta, (*block.Block).Part, (*block.Block).Parts,
		(*block.Block).Verify, (*block.BloomHeader).Check, (*block.BloomHeader).MayHold, (*block.BloomHeader).Probe,
		(*block.Cache).Close, (*block.Cache).Stats, (*block.Cache).Wait, (*block.IDRange).MarshalJSON,
		(*block.IDRange).UnmarshalJSON, (*block.IndexHeader).DecodeIndex, (*block.IndexHeader).Extent,
		(*block.Interval).MarshalJSON, (*block.Interval).UnmarshalJSON, (*block.Intervals).Add, (*block.Intervals).Contains,
		(*block.Intervals).ContainsAll, (*block.Intervals).Count, (*block.Intervals).Intersect, (*block.Intervals).Union,
		(*block.Intervals).Validate, (*block.Intervals).Without, (*block.Merged).Verify, (*block.Meta).Encode,
		(*block.Meta).Object, (*block.Part).Batches, (*block.Part).Block, (*block.Part).Bounds, (*block.Part).Fragment,
		(*block.Part).FragmentBytes, (*block.Part).Locate, (*block.Part).Name, (*block.Part).Names, (*block.Part).Operations,
		(*block.Part).OutlineBytes, (*block.Part).Outlines, (*block.Part).Release, (*block.Part).Search,
		(*block.Part).Summaries, (*block.Part).TableBytes, (*block.Part).TraceIDs, (*block.Physical).String,
		(*block.Promotion).String, (*block.Section).String,
	}
)

func use(...any) {}

// Fields.
func _(x *block.AttrName) { use(&x.Count, &x.Key, &x.Scope, &x.Type) }
func _(x *block.AttributeReport) {
	use(x.Bytes, x.Column, x.Distinct, x.Key, x.Own, x.Scope, x.Type, x.Values)
}
func _(x *block.BloomHeader) {
	use(x.Bits, x.Hashes, x.TailCRC, x.TailCodec, x.TailLength, x.TailRaw, x.Traces, x.Version)
}
func _(x *block.BloomMeta)      { use(&x.IDs, &x.Probe, &x.Size, &x.Traces, &x.Wild) }
func _(x *block.BloomReport)    { use(&x.Bytes, &x.FalsePositives, &x.Fill, &x.Traces) }
func _(x *block.Bucket)         { use(&x.Count, &x.Exp) }
func _(x *block.CachePartStats) { use(&x.Bytes, &x.Hits, &x.Misses, &x.Part) }
func _(x *block.CacheStats)     { use(&x.Bytes, &x.MaxBytes, &x.Parts) }
func _(x *block.Chunk) {
	use(&x.Dict, &x.DictValues, &x.Ints, &x.Max, &x.Min, &x.Nulls, &x.Pages, &x.Small)
}
func _(x *block.Column) { use(&x.Attr, &x.Key, &x.Name, &x.Optional, &x.Physical, &x.Type) }
func _(x *block.ColumnReport) {
	use(x.Bytes, x.DictionaryBytes, x.DictionaryValues, x.Distinct, x.Encodings, x.Name, x.Nulls, x.RawBytes, x.Type, x.Values)
}
func _(x *block.Coverage) { use(&x.Boot, &x.Builder, &x.Incarnation, &x.Intervals) }
func _(x *block.Edge)     { use(&x.Client, &x.Kind, &x.Minutes, &x.Server) }
func _(x *block.HalfEdge) {
	use(x.EndTime, x.Error, x.Kind, x.Parent, x.Server, x.Span, x.Start, x.Trace)
}
func _(x *block.IDRange) { use(&x.Max, &x.Min) }
func _(x *block.Index) {
	use(x.Columns, x.Cuts, x.Edges, x.HalfEdges, x.Linked, x.Names, x.Operations, x.RowGroups, x.Rows, x.Tables, x.Traces)
}
func _(x *block.IndexHeader) { use(&x.Sections) }
func _(x *block.Interval)    { use(&x.From, &x.To) }
func _(x *block.Linked)      { use(&x.Target, &x.Trace) }
func _(x *block.MergeOptions) {
	use(x.ClusterID, x.Created, x.Format, x.Hidden, x.Level, x.Lineage, x.MaxRows, x.Promotion, x.Scratch, x.Tenant)
}
func _(x *block.Merged) {
	use(x.Blocks, x.Equal, x.Hidden, x.HiddenTraces, x.InputSpans, x.Spans, x.Traces)
}
func _(x *block.Meta) {
	use(x.Block, x.Blooms, x.Cluster, x.Codec, x.Coverage, x.Created, x.Duplicates, x.Format, x.IDs, x.Level, x.Lineage, x.MinReader, x.Normal, x.Objects, x.Promotion, x.Quarantined, x.Rows, x.Tenant, x.Traces, x.Wild)
}
func _(x *block.MinuteStats)    { use(&x.DurationSum, &x.Durations, &x.Errors, &x.Minute, &x.Spans) }
func _(x *block.ObjectMeta)     { use(&x.CRC, &x.Name, &x.Size) }
func _(x *block.OperationStats) { use(&x.Kind, &x.Minutes, &x.Name, &x.Service) }
func _(x *block.Page)           { use(&x.Offset, &x.Size) }
func _(x *block.PageZone)       { use(&x.FirstRow, &x.MaxDur, &x.MaxStart, &x.MinDur, &x.MinStart, &x.Rows) }
func _(x *block.PartMeta) {
	use(x.IDs, x.MaxEnd, x.MaxStart, x.MaxTraceStart, x.MinStart, x.Rows, x.Traces)
}
func _(x *block.Promotion) {
	use(x.ConventionShare, x.MaxColumns, x.MinShare, x.OperationKeyShare, x.OperationShare)
}
func _(x *block.Report) {
	use(x.AnnexBytes, x.Attributes, x.Blooms, x.Columns, x.FooterBytes, x.Meta, x.RowGroups, x.Sections, x.Services, x.Tables)
}
func _(x *block.Resource) { use(&x.Raw, &x.Service) }
func _(x *block.RowGroup) {
	use(x.Bytes, x.Chunks, x.Errors, x.FirstRow, x.MaxDuration, x.MaxEnd, x.MaxStart, x.MinDuration, x.MinStart, x.Offset, x.Pages, x.Rows, x.Shapes, x.Wild)
}
func _(x *block.RowGroupReport) { use(&x.Bytes, &x.Errors, &x.Pages, &x.Rows, &x.Wild) }
func _(x *block.SectionPlace)   { use(&x.CRC, &x.Codec, &x.ID, &x.Length, &x.Offset, &x.RawLength) }
func _(x *block.SectionReport)  { use(&x.Bytes, &x.Name, &x.RawBytes) }
func _(x *block.ServiceReport)  { use(&x.Errors, &x.Operations, &x.Service, &x.Spans) }
func _(x *block.Shape)          { use(&x.Attrs, &x.Rows) }
func _(x *block.ShapeAttr)      { use(&x.Column, &x.Key, &x.Type) }
func _(x *block.TableReport)    { use(&x.Bytes, &x.Entries, &x.Name) }
func _(x *block.Tables)         { use(&x.Resources, &x.Scopes, &x.Shapes) }
func _(x *block.TraceService)   { use(&x.Errors, &x.Service, &x.Spans) }
func _(x *block.TraceTable) {
	use(x.End, x.FirstRow, x.IDs, x.Normal, x.Orphans, x.Root, x.RootName, x.RootService, x.Services, x.Start, x.Strings, x.SvcFirst)
}
func _(x *block.Usage)    { use(&x.Bytes, &x.Gets, &x.RowGroups) }
func _(x *block.Verified) { use(&x.Digest, &x.Spans, &x.Traces) }
func _(x *block.WriteOptions) {
	use(x.ClusterID, x.Coverage, x.Created, x.Format, x.ID, x.Level, x.Lineage, x.PageBytes, x.PageRows, x.Promotion, x.Quarantined, x.RowGroupBytes, x.RowGroupRows, x.Tenant)
}
