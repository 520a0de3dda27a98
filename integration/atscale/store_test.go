package atscale

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

const (
	// latency is the duration of a request. It takes effect after half of that time.
	latency = 100 * time.Millisecond
	// writeInterval is how long after a write the server refuses other writes to the same key, with status 429.
	writeInterval = time.Second
	pageSize      = 1000
)

// server is an object store with the limits of Google Cloud Storage and Cloudflare R2.
type server struct {
	mu      sync.Mutex
	objects map[string]*object
	tags    uint64
	counts  map[account]*traffic
}

type object struct {
	data     []byte
	tag      backend.Tag
	modified time.Time
}

// account is what requests are counted by. class is the result of classOf.
type account struct{ client, class string }

// traffic counts requests. Lost and throttled writes are not among Writes, but their bytes are in WrittenBytes.
type traffic struct {
	Reads, ReadBytes, Writes, WrittenBytes, Lost, Throttled, Lists, Deletes int64
}

// classOf returns "root" or "chunk" for the objects of a manifest, the folder below the tenant for its other
// objects, and otherwise the key.
func classOf(key string) string {
	switch parts := strings.SplitN(key, "/", 3); {
	case strings.HasSuffix(key, "/manifest/root"):
		return "root"
	case len(parts) > 1 && parts[1] == "manifest":
		return "chunk"
	case len(parts) > 1:
		return parts[1]
	}
	return key
}

// traffic returns the requests of all clients for a class of keys, since the last call of resetTraffic.
func (s *server) traffic(class string) traffic { return s.trafficOf("", class) }

// trafficOf is traffic for the clients whose names have a prefix.
func (s *server) trafficOf(prefix, class string) (sum traffic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for a, t := range s.counts {
		if a.class == class && strings.HasPrefix(a.client, prefix) {
			sum = traffic{sum.Reads + t.Reads, sum.ReadBytes + t.ReadBytes, sum.Writes + t.Writes, sum.WrittenBytes + t.WrittenBytes,
				sum.Lost + t.Lost, sum.Throttled + t.Throttled, sum.Lists + t.Lists, sum.Deletes + t.Deletes}
		}
	}
	return sum
}

func (s *server) resetTraffic() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.counts)
}

// client returns the store of a process: the real bucket client on top of the server.
func (s *server) client(name string) backend.Store { return newStore(&driver{server: s, name: name}) }

// instantClient returns a store without latency and limits, whose requests are not counted.
func (s *server) instantClient() backend.Store { return newStore(&driver{server: s, instant: true}) }

func newStore(d *driver) backend.Store {
	return must(bucket.NewStore(d, must(bucket.NewClient(bucket.DefaultConfig(), bucket.KindOf, nil)), bucket.Keys{}, ""))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// driver implements bucket.Driver.
type driver struct {
	*server
	name    string
	instant bool
}

// request calls do with the server's lock held.
func (d *driver) request(ctx context.Context, key string, do func(*traffic) error) error {
	if d.instant {
		d.mu.Lock()
		defer d.mu.Unlock()
		return do(new(traffic))
	}
	if !sleep(ctx, latency/2) {
		return ctx.Err()
	}
	d.mu.Lock()
	a := account{d.name, classOf(key)}
	if d.counts[a] == nil {
		d.counts[a] = new(traffic)
	}
	err := do(d.counts[a])
	d.mu.Unlock()
	if !sleep(ctx, latency/2) {
		return ctx.Err()
	}
	return err
}

var (
	errCondition = bucket.WithKind(errors.New("status 412"), bucket.Condition)
	errTooSoon   = bucket.WithKind(errors.New("status 429"), bucket.TooSoon)
	errRange     = bucket.WithKind(errors.New("status 416"), bucket.Range)
)

func (d *driver) String() string { return "the simulated bucket" }

func (d *driver) Get(ctx context.Context, name string, off, length int64, known backend.Tag) (c bucket.Content, err error) {
	err = d.request(ctx, name, func(t *traffic) error {
		t.Reads++
		o := d.objects[name]
		switch {
		case o == nil:
			return backend.ErrNotFound
		case o.tag == known:
			return errCondition
		case off+length > int64(len(o.data)):
			return errRange
		}
		data := o.data[off:]
		if length > 0 {
			data = data[:length]
		}
		t.ReadBytes += int64(len(data))
		c = bucket.Content{Body: io.NopCloser(bytes.NewReader(data)), Size: int64(len(data)), Tag: o.tag}
		return nil
	})
	return c, err
}

func (d *driver) Stat(ctx context.Context, name string) (out backend.Object, err error) {
	err = d.request(ctx, name, func(t *traffic) error {
		t.Reads++
		o := d.objects[name]
		if o == nil {
			return backend.ErrNotFound
		}
		out = backend.Object{Key: name, Size: int64(len(o.data)), Modified: o.modified}
		return nil
	})
	return out, err
}

func (d *driver) Put(ctx context.Context, name string, data []byte, c *bucket.Conditional) (tag backend.Tag, err error) {
	err = d.request(ctx, name, func(t *traffic) error {
		t.WrittenBytes += int64(len(data))
		var current backend.Tag
		if o := d.objects[name]; o != nil {
			if !d.instant && time.Since(o.modified) < writeInterval {
				t.Throttled++
				return errTooSoon
			}
			current = o.tag
		}
		if c != nil && c.Old != current {
			t.Lost++
			return errCondition
		}
		t.Writes++
		d.tags++
		tag = backend.Tag(strconv.FormatUint(d.tags, 10))
		d.objects[name] = &object{bytes.Clone(data), tag, time.Now()}
		return nil
	})
	return tag, err
}

// Version returns no mark, because this driver answers every write.
func (d *driver) Version(ctx context.Context, name string) (bucket.Version, error) {
	c, err := d.Get(ctx, name, 0, 0, "")
	return bucket.Version{Tag: c.Tag}, err
}

func (d *driver) Upload(ctx context.Context, name string, from io.Reader) error {
	data, err := io.ReadAll(from)
	if err == nil {
		_, err = d.Put(ctx, name, data, nil)
	}
	return err
}

func (d *driver) Delete(ctx context.Context, name string) error {
	return d.request(ctx, name, func(t *traffic) error {
		t.Deletes++
		delete(d.objects, name)
		return nil
	})
}

func (d *driver) List(ctx context.Context, prefix string, byFolder bool, after string) (p bucket.Page, err error) {
	err = d.request(ctx, prefix, func(t *traffic) error {
		t.Lists++
		var names []string
		for name := range d.objects {
			if rest, ok := strings.CutPrefix(name, prefix); ok {
				if folder, _, nested := strings.Cut(rest, "/"); byFolder && nested {
					name = prefix + folder + "/"
				}
				if name > after {
					names = append(names, name)
				}
			}
		}
		slices.Sort(names)
		if names = slices.Compact(names); len(names) > pageSize {
			names, p.Next = names[:pageSize], names[pageSize-1]
		}
		for _, name := range names {
			if o := d.objects[name]; o != nil {
				p.Objects = append(p.Objects, backend.Object{Key: name, Size: int64(len(o.data)), Modified: o.modified})
			} else {
				p.Folders = append(p.Folders, name)
			}
		}
		return nil
	})
	return p, err
}

func (d *driver) KeepsDeleted(context.Context) (string, error) { return "", nil }

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
