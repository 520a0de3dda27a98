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

// Folder is that of a tenant in which states are, each by the name of its duty.
const Folder = "state"

const (
	// MaxBytes bounds the data of a state, and MaxStoredBytes what is left of them when they are
	// compressed: that is what a conditional write takes.
	MaxBytes, MaxStoredBytes = 64 << 20, 5 << 20

	storeTimeout = 30 * time.Second

	// An object is: magic, format (1 byte), writer (8), how often that has saved (8), version of the
	// data (4), the data as an s2 block, CRC-32C of all before (4).
	magic      = "CLEWDUTY"
	format     = 1
	writerAt   = len(magic) + 1
	versionAt  = writerAt + 16
	headerSize = versionAt + 4
)

var (
	// ErrTakenOver reports that another process has saved the state since this one loaded it.
	ErrTakenOver = errors.New("another process has saved the state")
	// ErrDamaged reports a state that will never be read. Save replaces it.
	ErrDamaged = errors.New("it is damaged")
	// ErrTooLarge reports data that cannot be saved. The state stays as it was.
	ErrTooLarge = errors.New("it is too large")

	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// State is what a duty keeps of a tenant in the store. Not for concurrent use.
//
// A store that ignores the conditions of writes is written without. No cluster runs on one, so there
// is no other writer.
type State struct {
	store  backend.Store
	key    string
	tag    backend.Tag
	writer [8]byte // tells the writes of this State from others', when an answer was lost
	saves  uint64
}

// NewState returns the state of a duty. Work gets one from Runner.Run.
func NewState(store backend.Store, id tenant.ID, duty string) *State {
	s := &State{store: store, key: string(id) + "/" + Folder + "/" + duty}
	_, _ = rand.Read(s.writer[:]) // never fails
	return s
}

// Load returns what was saved last, with its version; version 0 if nothing was. A version above
// newest is an error: a later release wrote it, and nothing must be saved in its place.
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
		return nil, 0, fmt.Errorf("%w: its checksum does not fit", ErrDamaged)
	}
	version := binary.LittleEndian.Uint32(raw[versionAt:])
	if raw[len(magic)] > format || version > newest {
		return nil, 0, fmt.Errorf("a later release wrote it (format %d, version %d): update this process, or delete the object to begin anew", raw[len(magic)], version)
	}
	if n, err := s2.DecodedLen(raw[headerSize:end]); err != nil || n > MaxBytes {
		return nil, 0, fmt.Errorf("%w: it has no length up to %d bytes", ErrDamaged, MaxBytes)
	}
	data, err := s2.Decode(nil, raw[headerSize:end])
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return data, version, nil
}

// Save replaces what this State has loaded or saved last; version is that of the data's form, from 1.
// After ErrTakenOver the work has to return. After another error the store has the old data or the
// new, and Save may be called again.
func (s *State) Save(ctx context.Context, version uint32, data []byte) error {
	if err := s.save(ctx, version, data); err != nil {
		return fmt.Errorf("save %s: %w", s.key, err)
	}
	return nil
}

func (s *State) save(ctx context.Context, version uint32, data []byte) error {
	if len(data) > MaxBytes {
		return fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, len(data), MaxBytes)
	}
	s.saves++
	raw := append(append([]byte(magic), format), s.writer[:]...)
	raw = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(raw, s.saves), version)
	raw = append(raw, s2.EncodeBetter(nil, data)...)
	raw = binary.LittleEndian.AppendUint32(raw, crc32.Checksum(raw, castagnoli))
	if len(raw) > MaxStoredBytes {
		return fmt.Errorf("%w: %d bytes when compressed, at most %d", ErrTooLarge, len(raw), MaxStoredBytes)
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
		// What is in the way may be a write of our own, whose answer was lost.
		there, tag, err := s.store.Read(ctx, s.key, "")
		switch {
		case errors.Is(err, backend.ErrNotFound):
			return ErrTakenOver // deleted, to begin anew
		case err != nil:
			return err
		case tag == s.tag:
			return backend.ErrConflict // with a write that did not succeed either
		case len(there) < headerSize || [8]byte(there[writerAt:]) != s.writer:
			return ErrTakenOver
		}
		s.tag = tag
	}
}
