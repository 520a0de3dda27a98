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

// Releases up to 0.4.0 have added the names below.
var (
	_ = []any{ // constants, variables and functions
		block.Ahead, block.AncestorsOf, block.AppendJSONValue, block.AppendValidText, block.CountCached,
		block.ErrOldFormat, block.ErrRemovedLost, block.FingerprintOf, block.IsQuery, block.MinReaderOf,
		block.SectionCallers, block.SectionPeers, block.SectionStates, block.SectionValues, block.WholeShare,
		block.WithReadahead, block.WithoutValueFilters,
	}
	_ = []any{ // types
		(*block.Ancestors)(nil), (*block.CachedObjects)(nil), (*block.CallerStats)(nil), (*block.Fingerprint)(nil),
		(*block.Kept)(nil), (*block.Origin)(nil), (*block.Parser)(nil), (*block.PeerStats)(nil), (*block.Range)(nil),
		(*block.RangeReader)(nil), (*block.SpanState)(nil), (*block.StartMinutes)(nil), (*block.StateStats)(nil),
		(*block.Thinning)(nil),
	}
	_ = []any{ // methods
		(*block.Ancestors).All, (*block.AttributeReport).TotalBytes, (*block.Block).AlwaysRemote, (*block.Block).Bloom,
		(*block.Block).BloomError, (*block.Block).Cached, (*block.Block).DecodeSections, (*block.Block).Fragments,
		(*block.Block).Group, (*block.Block).GroupsWith, (*block.Block).HasEmptyColumns, (*block.Block).Header,
		(*block.Block).IDs, (*block.Block).Index, (*block.Block).IndexError, (*block.Block).Key,
		(*block.Block).LacksHeader, (*block.Block).ListedOperations, (*block.Block).Local, (*block.Block).LocateByTimes,
		(*block.Block).MissingFilterBytes, (*block.Block).NotPrefetched, (*block.Block).OperationStats,
		(*block.Block).PooledGroup, (*block.Block).Prefetch, (*block.Block).PrefetchIndex, (*block.Block).Read,
		(*block.Block).ReleaseParts, (*block.Block).Removed, (*block.Block).RollupInfo, (*block.Block).RootReader,
		(*block.Block).SamplePages, (*block.Block).Sections, (*block.Block).StartMinutes,
		(*block.Block).SummariesAndRoots, (*block.Block).Tail, (*block.Block).TimesAlone, (*block.Block).TraceEnds,
		(*block.Block).TraceList, (*block.Block).TraceTable, (*block.Block).TraceTimes, (*block.Block).UsePrefetched,
		(*block.Block).UsesValueFilter, (*block.Block).ValueFilterBytes, (*block.Block).VerifyObject,
		(*block.BloomHeader).DecodeTail, (*block.BloomMeta).Covers, (*block.BloomMeta).Kinds, (*block.Cache).Has,
		(*block.Cache).Hold, (*block.Cache).IndexBytes, (*block.Cache).IsTransient, (*block.Cache).KeepNoColumns,
		(*block.Cache).RequestedRecently, (*block.Cache).Retain, (*block.Chunk).Each, (*block.Chunk).Empty,
		(*block.Chunk).Extent, (*block.Chunk).MayHold, (*block.Column).IsText, (*block.Index).CheckRollups,
		(*block.Index).Cost, (*block.Index).Fixed, (*block.Index).GroupOf, (*block.Index).HasService,
		(*block.Index).Join, (*block.Index).Named, (*block.Index).WholeTraces, (*block.Meta).BloomVersion,
		(*block.Meta).MayHold, (*block.Parser).Bool, (*block.Parser).Count, (*block.Parser).End, (*block.Parser).Fail,
		(*block.Parser).Raw, (*block.Parser).Uint32v, (*block.Parser).Uvarint, (*block.Part).Calls,
		(*block.Part).EachResource, (*block.Part).Forget, (*block.Part).ForgetTraces, (*block.Part).Minutes,
		(*block.Part).OperationsSince, (*block.Part).OutOfWindow, (*block.Part).RemovedRollup, (*block.Part).Rollup,
		(*block.Part).Roots, (*block.PartMeta).Bounds, (*block.Promotion).Pick, (*block.RowGroup).Inverted,
		(*block.Section).Known, (*block.SectionPlace).Unpack, (*block.SectionPlace).UnpackRows,
		(*block.SectionPlace).UnpackTimes, (*block.SectionSet).Has, (*block.StartMinutes).Median,
		(*block.StartMinutes).Within, (*block.TraceTable).Details, (*block.TraceTable).Summary,
		(*block.TraceTable).Whole, (*block.Usage).Requests, (*block.Vector).AppendNulls, (*block.Vector).AppendNumbers,
		(*block.Vector).AppendPage, (*block.Vector).AppendRows, (*block.Vector).Bytes, (*block.Vector).BytesOf,
		(*block.Vector).CopyPresence, (*block.Vector).Cost, (*block.Vector).Count, (*block.Vector).DecodeWindow,
		(*block.Vector).Each, (*block.Vector).Index, (*block.Vector).Int32s, (*block.Vector).Number,
		(*block.Vector).NumberOf, (*block.Vector).NumberOrCode, (*block.Vector).Numbers, (*block.Vector).Put,
		(*block.Vector).Reserve, (*block.Vector).Reset, (*block.Vector).Row, (*block.Vector).ScanCodes,
		(*block.Vector).ScanRange, (*block.Vector).ScanValues, (*block.Vector).Seal, (*block.Vector).SelectValues,
		(*block.Vector).Shrink, (*block.Vector).TranslateCodes, (*block.Vector).Value, (*block.Vector).Values,
		(*block.Vector).Zeros, (*block.WriteOptions).WithDefaults, block.CachedObjects.Cached,
		block.CachedObjects.ReadRanges, block.LocalObjects.Local, block.LocalObjects.ReadRange, block.Objects.ReadRange,
		block.Output.Create, block.OutputObject.Close, block.OutputObject.Sync, block.OutputObject.Write,
		block.RangeReader.ReadRanges,
	}
)

func _(x *block.AttributeReport) { use(&x.OtherBytes) }
func _(x *block.Cache)           { use(&x.Decoders) }
func _(x *block.CallerStats)     { use(&x.Edge, &x.Minutes) }
func _(x *block.Index) {
	use(&x.Callers, &x.LinkEnds, &x.MorePeers, &x.Peers, &x.Removed, &x.RollupInfo, &x.Rollups, &x.States)
}
func _(x *block.Kept) { use(&x.Rule, &x.Spans, &x.Traces) }
func _(x *block.MergeOptions) {
	use(&x.EditRemoved, &x.Origin, &x.Redactions, &x.Removed, &x.Rules, &x.Thinning, &x.WithoutColumns)
}
func _(x *block.Merged)     { use(&x.Removed, &x.UnusedKeys) }
func _(x *block.Meta)       { use(&x.Origin, &x.Removed, &x.Rules, &x.Thinning) }
func _(x *block.Origin)     { use(&x.Ancestors, &x.Job, &x.Stored) }
func _(x *block.Parser)     { use(&x.B) }
func _(x *block.PeerStats)  { use(&x.Kind, &x.Minutes, &x.Names, &x.Service) }
func _(x *block.Range)      { use(&x.Into, &x.Off) }
func _(x *block.Report)     { use(&x.SQLBytes) }
func _(x *block.StateStats) { use(&x.Minutes, &x.Operation, &x.State) }
func _(x *block.Thinning)   { use(&x.At, &x.Kept, &x.Policy, &x.Share, &x.Until, &x.Waiting, &x.Weight) }
func _(x *block.Usage)      { use(&x.Cached, &x.CachedBytes, &x.Pages) }
func _(x *block.Vector)     { use(&x.Dict, &x.N, &x.Plain, &x.Present, &x.Rows, &x.Scratch) }
func _(x *block.Verified)   { use(&x.Removed) }
func _(x *block.WriteOptions) {
	use(&x.BloomBytes, &x.Origin, &x.Removed, &x.Rules, &x.ShardTraces, &x.Thinning)
}

// Release 0.5.0 has added these.
var _ = []any{(*block.Block).ChoosePages, (*block.Usage).Uncached}
