package ring

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Token returns the position of a trace on the ring. If members disagree on it, the spans of a trace go to
// several builders, which slows queries but is otherwise harmless.
func Token(of tenant.ID, id trace.ID) uint32 {
	var b [8 + len(id)]byte
	binary.LittleEndian.PutUint64(b[:], xxhash.Sum64String(string(of)))
	copy(b[8:], id[:])
	return uint32(xxhash.Sum64(b[:]))
}

// tokensEach is how many tokens an ingester has on the ring.
const tokensEach = 128

// newTokens returns n distinct, ascending tokens. It picks one at random in each of n equal parts of the
// ring.
func newTokens(rng *rand.Rand, n int) []uint32 {
	out := make([]uint32, n)
	for i := range out {
		from, to := uint64(i)<<32/uint64(n), uint64(i+1)<<32/uint64(n)
		out[i] = uint32(from + rng.Uint64N(to-from))
	}
	return out
}

// ownTokens is stored on an ingester's disk, so that it keeps its tokens across restarts. Losing the file
// moves traces to other ingesters, but loses no data.
type ownTokens struct {
	Registered time.Time `json:"registered"`
	Tokens     []uint32  `json:"tokens"`
}

const tokensFile, tokensTemp = "ring.json", "ring.tmp"

// loadTokens reads an ingester's tokens from dir, or generates them. It replaces an unreadable file, and
// returns the read error as problem.
func loadTokens(disk vfs.FS, dir string, rng *rand.Rand, now time.Time) (p *ownTokens, problem, err error) {
	p, err = readTokens(disk, path.Join(dir, tokensFile))
	if err == nil {
		return p, nil, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		problem = err
	}
	p = &ownTokens{Registered: now.Truncate(time.Second).UTC(), Tokens: newTokens(rng, tokensEach)}
	if err := p.write(disk, dir); err != nil {
		return nil, problem, fmt.Errorf("keep the tokens of the ring in %s: %w", path.Join(dir, tokensFile), err)
	}
	return p, problem, nil
}

func readTokens(disk vfs.FS, name string) (*ownTokens, error) {
	st, err := disk.Stat(name)
	if err != nil {
		return nil, err
	}
	if st.Size > 1<<20 {
		return nil, fmt.Errorf("%s has %d bytes", name, st.Size)
	}
	f, err := disk.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, st.Size)
	if _, err := f.ReadAt(b, 0); err != nil && len(b) > 0 {
		return nil, err
	}
	p := &ownTokens{}
	if err := json.Unmarshal(b, p); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(p.Tokens) == 0 || !validTokens(p.Tokens) {
		return nil, fmt.Errorf("%s: its tokens are not ascending", name)
	}
	return p, nil
}

// write replaces the token file atomically and durably.
func (p *ownTokens) write(disk vfs.FS, dir string) error {
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := disk.MkdirAll(dir); err != nil {
		return err
	}
	tmp := path.Join(dir, tokensTemp)
	if err := disk.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := disk.Create(tmp)
	if err != nil {
		return err
	}
	_, err = f.Write(append(b, '\n'))
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := disk.Rename(tmp, path.Join(dir, tokensFile)); err != nil {
		return err
	}
	return disk.SyncDir(dir)
}
