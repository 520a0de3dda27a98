// Package archived connects the archive (storage/archive) to the query APIs. It merges archived copies into
// lookups by ID, and archives, lists and releases traces for users.
//
// Searches and metrics never read the archive, so an archived trace counts once, and only for as long as
// retention keeps it.
package archived

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// Maximum lengths of a note, in characters.
const (
	MaxReason = 500
	maxBy     = 100
)

// Options are the dependencies of a Service.
type Options struct {
	// Store is nil if the process has no store.
	Store *archive.Store
	// Ready explains to users why the store cannot be used, or not yet. It returns nil otherwise.
	Ready func() error
	// Limits has the rules by which Match reads spans. Nil means that no tenant has settings.
	Limits     *limits.Source
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Service is a querier whose lookups by ID include the archive. It is safe for concurrent use.
type Service struct {
	call.Methods
	blocks     call.Methods // without the archive
	o          Options
	operations *prometheus.CounterVec
}

// New returns a Service over q, which reads blocks and live spans.
func New(q frontend.FullQuerier, o Options) *Service {
	s := &Service{blocks: call.Methods{Runner: call.To(q)}, o: o}
	s.Runner = s
	s.operations = promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{Name: "clew_frontend_archive_operations_total",
		Help: "Operations on the archive, by kind (add, release, read) and outcome (ok, refused, error)."}, []string{"operation", "outcome"})
	for _, operation := range []string{"add", "release", "read"} {
		s.operations.WithLabelValues(operation, "error")
	}
	return s
}

// Check explains why the caller cannot list or change the archive. It returns nil if the caller can.
func (s *Service) Check(ctx context.Context, t tenant.ID) error {
	switch {
	case t.Many():
		return &frontend.Error{Code: http.StatusBadRequest, Msg: "the archive belongs to one tenant: open only that tenant to see or change it"}
	case frontend.Restricted(ctx):
		return &frontend.Error{Code: http.StatusForbidden, Msg: "namespace-restricted users cannot list or change the archive, whose notes may mention data that is hidden from them"}
	}
	if err := s.o.Ready(); err != nil {
		return &frontend.Error{Code: http.StatusServiceUnavailable, Msg: err.Error()}
	}
	return nil
}

// Limits returns the limits of each tenant's archive. Call it only after Check has passed.
func (s *Service) Limits() archive.Config { return s.o.Store.Config() }

// List returns the archived traces, the most recently archived first. Here as in Entry and Add, their sizes include
// their log records.
func (s *Service) List(ctx context.Context, t tenant.ID) ([]archive.Entry, error) {
	if err := s.Check(ctx, t); err != nil {
		return nil, err
	}
	entries, err := s.o.Store.List(ctx, t)
	if err != nil || len(entries) == 0 {
		return nil, err
	}
	records := s.archivedRecords(ctx, t)
	for i := range entries {
		addSize(&entries[i], records)
	}
	return entries, nil
}

// archivedRecords returns the entries of a tenant's log records by trace ID. They only add to sizes, so a failure
// must not hide the traces.
func (s *Service) archivedRecords(ctx context.Context, t tenant.ID) map[string]*archive.Entry {
	entries, err := s.o.Store.List(ctx, t.Logs())
	if err != nil {
		s.o.Logger.Warn("the sizes of archived traces lack their log records", "tenant", t, "err", err)
	}
	byID := make(map[string]*archive.Entry, len(entries))
	for i := range entries {
		byID[entries[i].TraceID] = &entries[i]
	}
	return byID
}

func addSize(e *archive.Entry, records map[string]*archive.Entry) {
	if own := records[e.TraceID]; own != nil {
		e.Bytes += own.Bytes
		e.RawBytes += own.RawBytes
	}
}

// Entry returns the entry of a trace, or nil if it is not archived.
func (s *Service) Entry(ctx context.Context, t tenant.ID, id trace.ID) (*archive.Entry, error) {
	if err := s.Check(ctx, t); err != nil {
		return nil, err
	}
	e, err := s.o.Store.Entry(ctx, t, id)
	if e != nil {
		addSize(e, s.archivedRecords(ctx, t))
	}
	return e, err
}

// Add archives a trace. If the lookup is incomplete, it archives the spans that it found: the others are
// added like late spans.
func (s *Service) Add(ctx context.Context, t tenant.ID, id trace.ID, by, reason string) (e archive.Entry, c storage.Completeness, err error) {
	defer func() { s.count("add", err) }()
	if err := s.Check(ctx, t); err != nil {
		return e, c, err
	}
	note := archive.Note{By: userName(by), Reason: oneLine(reason), At: time.Now().UnixMilli()}
	if n := utf8.RuneCountInString(note.Reason); n > MaxReason {
		return e, c, frontend.BadParam("reason", "has %d characters, and the maximum is %d", n, MaxReason)
	}
	e, err = s.o.Store.AddLeaving(ctx, t, id, note, s.bytesOfRecords(ctx, t, id), func(ctx context.Context) (whole *trace.Trace, err error) {
		whole, c, err = s.blocks.Trace(ctx, t, id, storage.TimeRange{})
		return whole, err
	})
	if errors.Is(err, archive.ErrNoTrace) {
		return e, c, frontend.NotFoundError(&c)
	} else if err == nil {
		c.AddFailed(s.addRecords(ctx, t, id, note.At))
		addSize(&e, s.archivedRecords(ctx, t))
		s.o.Logger.Info("trace archived", "tenant", t, "trace", e.TraceID, "spans", e.Spans, "by", note.By)
	}
	return e, c, withStatus(err)
}

// bytesOfRecords returns the size that the log records of a trace would have in the archive. Those that it cannot read
// are like late ones, which are kept above the limit.
func (s *Service) bytesOfRecords(ctx context.Context, t tenant.ID, id trace.ID) int64 {
	ctx, done := memory.Step(ctx)
	defer done()
	stored, _, err := s.blocks.Trace(ctx, t.Logs(), id, storage.TimeRange{})
	if err != nil {
		return 0
	}
	return archive.BytesOf(stored)
}

// addRecords archives the log records of an archived trace, and returns what it could not read. Records that it
// misses are added like late spans.
func (s *Service) addRecords(ctx context.Context, t tenant.ID, id trace.ID, at int64) []storage.FailedSource {
	var c storage.Completeness
	_, err := s.o.Store.Add(ctx, t.Logs(), id, archive.Note{At: at}, func(ctx context.Context) (stored *trace.Trace, err error) {
		stored, c, err = s.blocks.Trace(ctx, t.Logs(), id, storage.TimeRange{})
		return stored, err
	})
	if err != nil && !errors.Is(err, archive.ErrNoTrace) {
		return append(c.Failed, storage.Failure("log records", err))
	}
	return c.Failed
}

// Archive is Add as a frontend.ArchiveFunc.
func (s *Service) Archive(ctx context.Context, t tenant.ID, id trace.ID, by, reason string) (storage.Completeness, error) {
	_, c, err := s.Add(ctx, t, id, by, reason)
	return c, err
}

// Release removes a trace from the archive. It fails with status 404 if the trace is not archived.
func (s *Service) Release(ctx context.Context, t tenant.ID, id trace.ID, by string) (err error) {
	defer func() { s.count("release", err) }()
	if err := s.Check(ctx, t); err != nil {
		return err
	}
	found, err := s.o.Store.Release(ctx, t, id)
	if err != nil {
		return withStatus(err)
	} else if !found {
		return &frontend.Error{Code: http.StatusNotFound, Msg: "the trace is not in the archive"}
	}
	s.o.Logger.Info("trace released from the archive", "tenant", t, "trace", id.String(), "by", userName(by))
	return nil
}

func (s *Service) count(operation string, err error) {
	outcome := "ok"
	if status := new(frontend.Error); errors.As(err, &status) && status.Code < http.StatusInternalServerError {
		outcome = "refused"
	} else if err != nil {
		outcome = "error"
	}
	s.operations.WithLabelValues(operation, outcome).Inc()
}

// withStatus gives the archive's errors their HTTP status.
func withStatus(err error) error {
	for cause, code := range map[error]int{archive.ErrFull: http.StatusConflict, archive.ErrTooLarge: http.StatusRequestEntityTooLarge, archive.ErrBusy: http.StatusServiceUnavailable} {
		if errors.Is(err, cause) {
			return &frontend.Error{Code: code, Msg: err.Error()}
		}
	}
	return err
}

// oneLine replaces each run of whitespace and control characters with a space.
func oneLine(s string) string {
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(s, "\uFFFD"), func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }), " ")
}

func userName(by string) string {
	runes := []rune(oneLine(by))
	return string(runes[:min(len(runes), maxBy)])
}
