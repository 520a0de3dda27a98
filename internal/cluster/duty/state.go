package duty

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// Folder is the folder of a tenant that holds the state objects, each named after its duty.
const Folder = "state"

const (
	// MaxBytes bounds the data of a state. MaxStoredBytes bounds its compressed size, and is the limit of a
	// conditional write.
	MaxBytes, MaxStoredBytes = 64 << 20, 5 << 20

	storeTimeout = 30 * time.Second

	// An object consists of: magic, format (1 byte), writer ID (8), the writer's save count (8), data version
	// (4), the data as an s2 block, and a CRC-32C of everything before (4).
	magic      = "CLEWDUTY"
	format     = 1
	writerAt   = len(magic) + 1
	versionAt  = writerAt + 16
	headerSize = versionAt + 4
)

var (
	// ErrTakenOver reports that the object was replaced or deleted since this State loaded or saved it.
	ErrTakenOver = errors.New("another process has saved the state")
	// ErrDamaged reports a corrupt state. Save replaces it.
	ErrDamaged = errors.New("it is damaged")
	// ErrLaterVersion reports data whose version this release does not know.
	ErrLaterVersion = errors.New("a later release wrote it")
	// ErrTooLarge reports data that is too large to save. The stored state is unchanged.
	ErrTooLarge = errors.New("it is too large")

	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// State is the object in which a duty keeps its progress for one tenant. It is not safe for concurrent use.
//
// On a store without conditional writes it is written unconditionally. No cluster runs on such a store, so
// there is no other writer.
type State struct {
	store  backend.Store
	key    string
	tag    backend.Tag
	writer [8]byte // identifies this State's own write after a lost response
	saves  uint64

	// For Quiet and IdleUntil.
	tenant    tenant.ID
	activity  *activity // nil outside a Runner
	idleUntil time.Time
}

// NewState returns the state of a duty. Work gets one from Runner.Run.
func NewState(store backend.Store, id tenant.ID, duty string) *State {
	s := &State{store: store, tenant: id, key: string(id) + "/" + Folder + "/" + duty}
	_, _ = rand.Read(s.writer[:]) // never fails
	return s
}

// Load returns the last saved data and its version, which is 0 if there is no object. A version above newest
// is an error: a later release wrote it, and it must not be overwritten.
func (s *State) Load(ctx context.Context, newest uint32) (data []byte, version uint32, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	raw, tag, err := s.store.Read(ctx, s.key, "")
	if errors.Is(err, backend.ErrNotFound) {
		s.tag = ""
		return nil, 0, nil
	}
	if err == nil {
		data, version, err = decode(raw, newest)
	}
	if err == nil || errors.Is(err, ErrDamaged) {
		s.tag = tag
	}
	if err != nil {
		return nil, 0, fmt.Errorf("load %s: %w", s.key, err)
	}
	return data, version, nil
}

func decode(raw []byte, newest uint32) ([]byte, uint32, error) {
	end := len(raw) - 4
	if end < headerSize || !bytes.HasPrefix(raw, []byte(magic)) || crc32.Checksum(raw[:end], castagnoli) != binary.LittleEndian.Uint32(raw[end:]) {
		return nil, 0, fmt.Errorf("%w: its checksum does not match", ErrDamaged)
	}
	version := binary.LittleEndian.Uint32(raw[versionAt:])
	const remedy = "upgrade this process, or delete the object to reset it"
	if raw[len(magic)] > format {
		return nil, 0, fmt.Errorf("a later release wrote it (format %d, version %d): %s", raw[len(magic)], version, remedy)
	}
	if version > newest {
		return nil, 0, fmt.Errorf("%w (format %d, version %d): %s", ErrLaterVersion, format, version, remedy)
	}
	if n, err := s2.DecodedLen(raw[headerSize:end]); err != nil || n > MaxBytes {
		return nil, 0, fmt.Errorf("%w: its length is invalid or above %d bytes", ErrDamaged, MaxBytes)
	}
	data, err := s2.Decode(nil, raw[headerSize:end])
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return data, version, nil
}

// Save replaces the object that this State last loaded or saved. version is the format version of data, from
// 1. After ErrTakenOver the work must return. After any other error the store has either the old or the new
// data, and Save may be retried.
func (s *State) Save(ctx context.Context, version uint32, data []byte) error {
	if err := s.save(ctx, version, data); err != nil {
		return fmt.Errorf("save %s: %w", s.key, err)
	}
	return nil
}

// encode returns the next object that this State writes.
func (s *State) encode(version uint32, data []byte) ([]byte, error) {
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, len(data), MaxBytes)
	}
	s.saves++
	raw := append(append([]byte(magic), format), s.writer[:]...)
	raw = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(raw, s.saves), version)
	raw = append(raw, s2.EncodeBetter(nil, data)...)
	raw = binary.LittleEndian.AppendUint32(raw, crc32.Checksum(raw, castagnoli))
	if len(raw) > MaxStoredBytes {
		return nil, fmt.Errorf("%w: %d bytes when compressed, at most %d", ErrTooLarge, len(raw), MaxStoredBytes)
	}
	return raw, nil
}

func (s *State) save(ctx context.Context, version uint32, data []byte) error {
	raw, err := s.encode(version, data)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for {
		tag, err := s.store.Swap(ctx, s.key, raw, s.tag)
		switch {
		case err == nil:
			s.tag = tag
			return nil
		case errors.Is(err, backend.ErrNoConditions):
			return s.store.Put(ctx, s.key, raw)
		case !errors.Is(err, backend.ErrConflict):
			return err
		}
		// The conflict may be with our own earlier write, whose response was lost.
		there, tag, err := s.store.Read(ctx, s.key, "")
		switch {
		case errors.Is(err, backend.ErrNotFound):
			return ErrTakenOver // it was deleted
		case err != nil:
			return err
		case tag == s.tag:
			return backend.ErrConflict // with a write that failed too
		case len(there) < headerSize || [8]byte(there[writerAt:]) != s.writer:
			return ErrTakenOver
		}
		s.tag = tag
	}
}
