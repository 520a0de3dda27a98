// Package portionlog stores portions in an ingester's WAL, and tracks how many bytes each tenant has
// there. There are two kinds of record:
//
//	KindPortion   header | payload (s2)   a portion that this ingester owns
//	KindRole      position u64            this ingester builds the portion at that position,
//	                                      although it is not the designated builder
//
// A role is dropped together with its portion. This package sits between package wal, which stores bytes,
// and the packages live, standby and ingester, which decide what to do with a portion.
package portionlog

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Kinds of WAL records.
const (
	// KindPortion is a portion that this ingester owns.
	KindPortion wal.Kind = 1
	// KindRole has the position of a portion that this ingester builds although it is
	// not the designated builder (R5, R10).
	KindRole wal.Kind = 2
)

// Log is safe for concurrent use.
type Log struct {
	// WAL holds the records. Use the methods of Log to append, read and drop them.
	WAL *wal.Log
	// MaxTenantBytes limits the total size of one tenant's records. 0 means no limit.
	MaxTenantBytes int64
	// MaxCompanionBytes limits the total size of the records of all companions, which do not count toward the
	// WAL's own budget. 0 means no limit.
	MaxCompanionBytes int64
	// MaxPortionBytes limits the decompressed size of a portion that is pushed.
	MaxPortionBytes int64

	roles          roles
	companionBytes atomic.Int64 // the sum of bytes over all companions

	mu    sync.Mutex
	bytes map[tenant.ID]int64 // total size of each tenant's durable portion records
}

// Append queues a portion for writing. Once the record is durable, the caller must pass the returned size
// to AddBytes.
func (l *Log) Append(p *portion.Portion) (pos wal.Position, size int64, c *wal.Commit, err error) {
	header := p.AppendHeader(nil)
	size = wal.RecordSize(len(header) + len(p.Payload))
	id := p.Stream.Tenant
	if have := l.tenantBytes(id); l.MaxTenantBytes > 0 && have+size > l.MaxTenantBytes {
		return 0, 0, nil, &wal.Full{Reason: reasons.TenantLogBytes,
			Detail: fmt.Sprintf("the WAL has %d bytes of tenant %s that are in no block yet, of at most %d; it shrinks as blocks are stored, or raise ingester.log.max_tenant_bytes", have, id, l.MaxTenantBytes)}
	}
	if have := l.companionBytes.Load(); id.IsLogs() && l.MaxCompanionBytes > 0 && have > 0 && have+size > l.MaxCompanionBytes {
		return 0, 0, nil, &wal.Full{Reason: reasons.TenantLogBytes,
			Detail: fmt.Sprintf("the WAL has %d bytes of log records that are in no block yet, of at most %d, their share of ingester.log.max_bytes", have, l.MaxCompanionBytes)}
	}
	pos, c, err = l.WAL.Append(KindPortion, header, p.Payload)
	return pos, size, c, err
}

func (l *Log) tenantBytes(id tenant.ID) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes[id]
}

// HasHad reports whether the WAL has had a durable portion of a tenant since it was opened.
func (l *Log) HasHad(id tenant.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, had := l.bytes[id]
	return had
}

// AddBytes adds the size of durable records to a tenant's total.
func (l *Log) AddBytes(id tenant.ID, size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes == nil {
		l.bytes = map[tenant.ID]int64{}
	}
	l.bytes[id] += size
	if id.IsLogs() {
		l.companionBytes.Add(size)
		l.WAL.Exempt(size)
	}
}

// Drop drops portion records of a tenant, together with their role records.
func (l *Log) Drop(id tenant.ID, records ...wal.Position) {
	for _, pos := range records {
		l.AddBytes(id, -l.WAL.Drop(pos))
		for _, role := range l.roles.take(pos) {
			l.WAL.Drop(role)
		}
	}
}

// ReadRecord returns the raw WAL record of a portion.
func (l *Log) ReadRecord(pos wal.Position) ([]byte, error) {
	kind, data, err := l.WAL.Read(pos)
	if err != nil {
		return nil, err
	}
	if kind != KindPortion {
		return nil, fmt.Errorf("WAL entry at %d has kind %d, and should be a portion", pos, kind)
	}
	return data, nil
}

// Read reads a portion from the WAL.
func (l *Log) Read(pos wal.Position) (*portion.Portion, error) {
	data, err := l.ReadRecord(pos)
	if err != nil {
		return nil, err
	}
	p, err := portion.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("WAL entry at %d: %w", pos, err)
	}
	return p, nil
}

// maxLoggedBytes is the highest value that MaxPortionBytes can be given.
const maxLoggedBytes = 1 << 30

// Decompress returns the decompressed payload of a portion from the WAL. That was acknowledged, so it is read even if
// MaxPortionBytes has been lowered since.
func (l *Log) Decompress(p *portion.Portion) ([]byte, error) { return decompress(p, maxLoggedBytes) }

// DecompressPushed is Decompress for a portion that may still be refused.
func (l *Log) DecompressPushed(p *portion.Portion) ([]byte, error) {
	return decompress(p, l.MaxPortionBytes)
}

func decompress(p *portion.Portion, limit int64) ([]byte, error) {
	if p.Raw != nil {
		return p.Raw, nil
	}
	if n, err := s2.DecodedLen(p.Payload); err != nil || n != p.RawSize || int64(n) > limit {
		return nil, fmt.Errorf("portion %d of tenant %s: payload says %d bytes, header %d, at most %d allowed: %w", p.Seq, p.Stream.Tenant, n, p.RawSize, limit, errors.Join(portion.ErrRecord, err))
	}
	raw, err := s2.Decode(nil, p.Payload)
	if err != nil {
		return nil, fmt.Errorf("portion %d of tenant %s: %w", p.Seq, p.Stream.Tenant, err)
	}
	return raw, nil
}
