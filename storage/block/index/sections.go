package index

import (
	"fmt"

	"github.com/clewtrace/clew/storage/rollups"
)

// Section identifies a section of the index. The numbers are part of the format.
type Section uint16

// The sections of version 1.
const (
	SectionTables     Section = 1 // Tables.Resources, Tables.Scopes
	SectionShapes     Section = 2 // Columns, Tables.Shapes, Rows
	SectionRowGroups  Section = 3 // RowGroups, except for page locations
	SectionPages      Section = 4 // page locations
	SectionTraceIDs   Section = 5 // Traces.IDs
	SectionTraces     Section = 6 // the other fields of Traces
	SectionOperations Section = 7
	SectionEdges      Section = 8
	SectionHalfEdges  Section = 9
	SectionLinked     Section = 10
	SectionNames      Section = 11
	SectionCuts       Section = 12 // Cuts; early blocks lack it
	// 13 to 17 occur in blocks of format 3, and are skipped. Their numbers must not be used again.
	SectionRemovedInfo Section = 18 // only in blocks with rollups of removed rows
	SectionRollupInfo  Section = 19 // from format 4 on, like the following sections
	SectionRollups     Section = 20 // the first of six; see RollupSection

	SectionValues  Section = 26 // the value filter, which queries read in ranges
	SectionRemoved Section = 27 // the first of six; see RemovedSection

	SectionMapValues Section = 33 // like SectionValues, for the values inside maps; releases up to 0.6.0 do not write it

	LastSection = SectionMapValues
)

// sectionInfo holds the name and the decoder of a section.
type sectionInfo struct {
	name string
	// needs lists the sections that must be decoded first.
	needs    []Section
	decode   func(p *Parser, x *Index)
	optional bool // some blocks lack it
	required bool // releases that do not know it must refuse the blocks that have it; see flagRequired
}

// sections has one entry per section. To add a section:
//
//   - Add a number above, an entry here and a field to Index.
//   - Encode it in Builder.Sections in indexer, which serves the writer, merges and rebuilds.
//   - Collect its data in the collector in indexer/stats.go.
//   - If searches need it, add it to SearchSections in load/index.go.
//   - If skipping it would change answers, or it cannot be computed from the rows, mark it as required.
//   - Document it in storage/FORMAT.md.
//
// TestEverySection in storage/block fails while something is missing.
var sections = [LastSection + 1]sectionInfo{
	SectionTables:      {name: "tables", decode: func(p *Parser, x *Index) { x.Tables.Resources, x.Tables.Scopes = ParseTables(p) }},
	SectionShapes:      {name: "shapes", decode: parseShapes},
	SectionRowGroups:   {name: "row_groups", needs: []Section{SectionShapes}, decode: ParseRowGroups},
	SectionPages:       {name: "pages", needs: []Section{SectionShapes, SectionRowGroups}, decode: func(p *Parser, x *Index) { ParsePages(p, x.RowGroups) }},
	SectionTraceIDs:    {name: "trace_ids", decode: func(p *Parser, x *Index) { parseTraceIDs(p, &x.Traces) }},
	SectionTraces:      {name: "traces", needs: []Section{SectionTraceIDs}, decode: func(p *Parser, x *Index) { parseTraces(p, &x.Traces) }},
	SectionOperations:  {name: "operations", decode: func(p *Parser, x *Index) { x.Operations = parseOperations(p) }},
	SectionEdges:       {name: "edges", decode: func(p *Parser, x *Index) { x.Edges = parseEdges(p) }},
	SectionHalfEdges:   {name: "half_edges", needs: []Section{SectionTraceIDs}, decode: func(p *Parser, x *Index) { x.HalfEdges = ParseHalfEdges(p, x.Traces.IDs) }},
	SectionLinked:      {name: "links", needs: []Section{SectionTraceIDs}, decode: func(p *Parser, x *Index) { x.Linked = parseLinked(p, x.Traces.IDs) }},
	SectionNames:       {name: "names", decode: func(p *Parser, x *Index) { x.Names = parseNames(p) }},
	SectionCuts:        {name: "cuts", needs: []Section{SectionShapes, SectionRowGroups}, optional: true, decode: func(p *Parser, x *Index) { x.Cuts = parseCuts(p, len(x.RowGroups)) }},
	SectionRemovedInfo: {name: "removed_info", optional: true, required: true, decode: parseRemovedInfo},
	SectionRollupInfo:  {name: "rollup_info", optional: true, decode: func(p *Parser, x *Index) { x.RollupInfo = parseRollupInfo(p) }},
	SectionRollups:     rollupSection("operations_coarse", rollups.Operations, rollups.CoarseMinutes),
	SectionRollups + 1: rollupSection("operations_fine", rollups.Operations, rollups.FineMinutes),
	SectionRollups + 2: rollupSection("operations_hourly", rollups.Operations, rollups.FineHours),
	SectionRollups + 3: rollupSection("edges_coarse", rollups.Edges, rollups.CoarseMinutes),
	SectionRollups + 4: rollupSection("edges_fine", rollups.Edges, rollups.FineMinutes),
	SectionRollups + 5: rollupSection("edges_hourly", rollups.Edges, rollups.FineHours),
	SectionValues:      {name: "values", optional: true, decode: checkValues},
	SectionRemoved:     removedSection("removed_operations_coarse", rollups.Operations, rollups.CoarseMinutes),
	SectionRemoved + 1: removedSection("removed_operations_fine", rollups.Operations, rollups.FineMinutes),
	SectionRemoved + 2: removedSection("removed_operations_hourly", rollups.Operations, rollups.FineHours),
	SectionRemoved + 3: removedSection("removed_edges_coarse", rollups.Edges, rollups.CoarseMinutes),
	SectionRemoved + 4: removedSection("removed_edges_fine", rollups.Edges, rollups.FineMinutes),
	SectionRemoved + 5: removedSection("removed_edges_hourly", rollups.Edges, rollups.FineHours),
	SectionMapValues:   {name: "map_values", optional: true, decode: checkMapValues},
}

// SectionSet is a set of sections; the zero value means all of them.
type SectionSet uint64

// Sections returns the set of the given sections and of the sections that they depend on.
func Sections(list ...Section) SectionSet {
	var s SectionSet
	for _, id := range list {
		s |= 1 << id
		for _, need := range sections[id].needs {
			s |= 1 << need
		}
	}
	return s
}

// Has reports whether a section is in the set.
func (s SectionSet) Has(id Section) bool { return s == 0 || id < 64 && s&(1<<id) != 0 }

// String names a section of the index.
func (s Section) String() string {
	if s.Known() {
		return sections[s].name
	}
	return fmt.Sprintf("section %d", uint16(s))
}
