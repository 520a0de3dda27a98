package limits

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const day = 24 * time.Hour

func TestSlipsInReloadedFile(t *testing.T) {
	cfg := DefaultConfig()
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	write := func(text string) {
		if err := os.WriteFile(cfg.File, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]struct {
		problem string
		keeps   time.Duration
	}{
		"a: {findings: {retention: null}}":        {"findings.retention: has no value", 90 * day},
		"a: {findings: {retention: ''}}":          {"findings.retention: want a duration", 90 * day},
		"a: {findings: {retention: 6}}":           {"findings.retention: want a duration", 90 * day},
		"a: {findings: {retention: 6m}}":          {"m means minutes", 183 * day},
		"a: {findings: {retention: 24m}}":         {"m means minutes", 400 * day},
		"a: {ingest: {max_attribute_bytes: 2}}":   {"has no unit", 14 * day},
		"a: {ingest: {drop_attributes: span.a}}":  {"want a list", 90 * day},
		"a: {ingest: {keep_attributes: ['']}}":    {"want span.KEY", 90 * day},
		"a: {ingest: {keep_attributes: [span.]}}": {"want span.KEY", 90 * day},
		"\n": {"is empty", 90 * day},
	} {
		write("a: {findings: {retention: 90d}}")
		s, err := New(cfg, Options{})
		if err != nil {
			t.Fatal(err)
		}
		write(text)
		_, err = s.readFile()
		err = errors.Join(append(s.Doubts(), err)...)
		if l := s.Of("a"); err == nil || !strings.Contains(err.Error(), want.problem) || l.Findings.Retention != want.keeps || l.Rules() != nil {
			t.Errorf("%q: %v, and %+v", text, err, l)
		}
	}
}

func TestSlipsInOverrides(t *testing.T) {
	const months = `{"findings":{"retention":"6m"}}`
	store := newStore(t)
	if err := store.Put(t.Context(), objectKey("earlier"), seal([]byte(months))); err != nil {
		t.Fatal(err)
	}
	s := open(t, DefaultConfig(), store)
	for _, doc := range []string{months, `{"findings":{"retention":6}}`, `{"findings":{"retention":null}}`, `{"findings":{"retention":""}}`, `{"ingest":{"max_attribute_bytes":2}}`} {
		if _, err := s.Replace(t.Context(), "a", []byte(doc), ""); !errors.As(err, new(*InvalidError)) {
			t.Errorf("%s: %v", doc, err)
		}
	}
	if got := s.Of("earlier").Findings.Retention; got != 183*day {
		t.Errorf("an override that an earlier release stored keeps findings for %v", got)
	}
}

func TestPatternWithoutItsGroup(t *testing.T) {
	const slip = `{"metrics":{"operation_patterns":["^job (a) => \\2"]}}`
	store := newStore(t)
	if err := store.Put(t.Context(), objectKey("earlier"), seal([]byte(slip))); err != nil {
		t.Fatal(err)
	}
	s := open(t, DefaultConfig(), store)
	if _, _, err := s.Patch(t.Context(), "a", []byte(slip)); !errors.As(err, new(*InvalidError)) || !strings.Contains(err.Error(), `no group \2`) {
		t.Errorf("a write gives %v", err)
	}
	if _, _, err := s.Patch(t.Context(), "a", []byte(strings.Replace(slip, "2", "1", 1))); err != nil {
		t.Error(err)
	}
	if s.Of("earlier").Derived() == nil {
		t.Error("an override that an earlier release stored does not apply")
	}

	var log strings.Builder
	cfg := DefaultConfig()
	cfg.Metrics.OperationPatterns = []string{`^job (a) => \\3 \g<name>`}
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	if err := os.WriteFile(cfg.File, []byte("a: "+slip), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := New(cfg, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil || strings.Count(log.String(), missingGroup) != 2 || !strings.Contains(log.String(), `no group \\g<name>`) {
		t.Errorf("%v, and the log has %s", err, &log)
	}
}
