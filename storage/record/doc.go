// Package record defines how a log record is stored: as a span without duration in its tenant's companion
// (tenant.ID.Logs). storage/FORMAT.md has the fields.
//
//	Converter.Convert   OTLP logs ─► the spans that are stored
//	List                those spans ─► records
//	Attach              records ─► events of the spans of their trace
//	Detach              those spans ─► the spans as they were sent
//
// Clew keeps the log records that have a trace ID, and shows them with their trace. Clew offers no search of their
// text, and TraceQL's event. does not see them.
//
// The companion is a hidden tenant named TENANT~logs. The WAL, replication, blocks and compaction serve the companion
// like any tenant.
//
//	/v1/logs ─► distributor: select, convert ─► push to TENANT~logs ─► ingesters ─► blocks
//	lookup ─► frontend ─┬► TENANT       spans   ─┬► spans with records as events
//	                    └► TENANT~logs  records ─┘
//
// Records are not attached to their spans on arrival. A record usually comes before its span.
//
// # Invariants
//
//   - Records change no count of the tenant's spans, and records alone make no trace.
//   - Neither a client nor a setting can name a companion, because tenant.Parse refuses ~. Companions get no incident
//     detection, rules or remote write.
//   - A retried record counts once. A record has no ID, so Clew identifies it by its content and the request that
//     brought it (copies.go). Only List knows that, so a query of the companion must not count records.
//   - A template is filled, and a line's message is found, when it is read, so its text never has a value that was
//     dropped or redacted.
//   - A line's exception is a copy, because queries select exception.*. It is not made from a dropped or hashed
//     attribute, and is redacted with its source.
//   - A tenant that hides attributes keeps its records without their texts, unless it has asked for them (hidden.go).
//   - Records have budgets of their own, in addition to the budgets of spans. storage/tenant/limits/logs.go derives the
//     companion's limits from the tenant's.
//   - Records follow their traces through deletion, retention and the archive.
//   - A namespace-restricted user sees only the records whose resource is in one of the user's namespaces.
//
// A querier reads one tenant at a time, so the frontend joins logged exceptions with their spans
// (frontend/analysis/errorgroups/logged.go). It caches the result for each trace, without its texts, in up to 96 MiB. A refresh
// mostly reads only the traces that have changed. After a deletion or a change of the tenant's rules, it reads all of
// them again.
//
// # When something fails
//
// A trace shows at most 10,000 records. If records are left out or cannot be read, the spans are still returned, and
// the answer says that it is incomplete. A record whose span is missing is shown on the earliest root, with the
// attribute clew.log.span_id.
package record
