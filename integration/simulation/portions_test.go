package simulation

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/trace"
)

// span names a span by the numbers of the ledger.
type span struct{ trace, number int }

func (s span) String() string { return fmt.Sprintf("%d:%d", s.trace, s.number) }

// attempt is one request of a client, which gets its spans into portions.
type attempt struct {
	began int64        // in ns of the bubble
	acked atomic.Int64 // when the client had its answer; 0: it has none
}

type attemptKey struct{}

func attemptOf(ctx context.Context) *attempt {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	return a
}

// sent is a portion that a distributor gave to somebody.
type sent struct {
	sum      uint32 // of its record
	received uint64
	spans    []span
	by       *attempt
}

// portions are all that were sent.
type portions struct {
	mu sync.Mutex
	of map[portion.ID]*sent
}

// note records a portion the first time that it is sent, with the time of the distributor's clock.
func (l *portions) note(ctx context.Context, p *portion.Portion, clock time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.of[p.ID()]
	if s == nil {
		raw, err := s2.Decode(nil, p.Payload)
		if err != nil {
			return err
		}
		s = &sent{received: p.ReceivedUnixNano + uint64(clock), by: attemptOf(ctx)}
		if s.spans, err = spansOf(raw); err != nil {
			return err
		}
		if l.of == nil {
			l.of = map[portion.ID]*sent{}
		}
		l.of[p.ID()] = s
	}
	p.ReceivedUnixNano = s.received
	if sum := sumOf(p); s.sum == 0 {
		s.sum = sum
	} else if s.sum != sum {
		return fmt.Errorf("portion %s is sent with other bytes than before", name(p.ID()))
	}
	return nil
}

// all returns what was sent so far.
func (l *portions) all() map[portion.ID]*sent {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make(map[portion.ID]*sent, len(l.of))
	maps.Copy(out, l.of)
	return out
}

func sumOf(p *portion.Portion) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(p.AppendHeader(nil)), crc32.IEEETable, p.Payload)
}

func name(id portion.ID) string {
	return fmt.Sprintf("%d of %s for %s", id.Seq, id.Boot.String()[:8], id.Builder)
}

// spansOf returns the spans of OTLP bytes.
func spansOf(raw []byte) (out []span, err error) {
	traces, err := trace.AssembleAll(raw)
	for _, t := range traces {
		for _, s := range t.Spans {
			out = append(out, span{ordinal(t.ID), number(s.ID)})
		}
	}
	return out, err
}
