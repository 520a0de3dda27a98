// Package gcs stores objects in a bucket of Google Cloud Storage. It is a bucket.Driver on Google's client
// for the JSON API, which has far fewer dependencies than cloud.google.com/go/storage.
// storage/backend/stores opens it. The tag of an object is its generation.
package gcs

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/googleapis/gax-go/v2"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/option"
	"google.golang.org/api/storage/v1"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

type driver struct {
	cfg     Config
	service *storage.Service
}

// Open returns a store in the configured bucket. If prefix is not empty, all keys start with it and a slash.
// Open sends no request: use Probe to test the bucket. reg may be nil.
func Open(cfg Config, prefix string, reg prometheus.Registerer) (*bucket.Store, error) {
	if bad := cfg.Check(); len(bad) > 0 {
		return nil, bad[0]
	}
	client, err := bucket.NewClient(cfg.Client, bucket.KindOf, reg)
	if err != nil {
		return nil, err
	}
	transport := client.Observe(client.Transport, bucket.Protocol{Operation: operation, Inspect: inspect})
	if !cfg.Anonymous {
		// A request waits before it takes its token, which could expire meanwhile.
		transport = bucket.Holding{Next: newAuthorizer(transport, cfg.CredentialsFile, client.RoleTransport(), cfg.Client.ResponseTimeout)}
	}
	service, err := storage.NewService(context.Background(), option.WithHTTPClient(&http.Client{Transport: transport}), option.WithEndpoint(cfg.Location()+apiPath+"/"))
	if err != nil {
		return nil, err
	}
	service.UserAgent = "clew"
	return bucket.NewStore(&driver{cfg, service}, client, bucket.Keys{Store: "storage.gcs", Client: "storage.gcs.client"}, prefix)
}

func (d *driver) String() string {
	return fmt.Sprintf("bucket %s at %s", d.cfg.Bucket, d.cfg.Location())
}

func (d *driver) Get(ctx context.Context, name string, off, length int64, known backend.Tag) (bucket.Content, error) {
	call := d.service.Objects.Get(d.cfg.Bucket, name).Context(ctx)
	if generation, err := strconv.ParseInt(string(known), 10, 64); err == nil {
		call.IfGenerationNotMatch(generation)
	}
	if length > 0 {
		call.Header().Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+length-1))
	}
	res, err := call.Download() //nolint:bodyclose // the caller closes it
	if err != nil {
		return bucket.Content{}, classified(err, true)
	}
	return bucket.Content{Body: res.Body, Size: res.ContentLength, Tag: backend.Tag(res.Header.Get("X-Goog-Generation"))}, nil
}

const objectFields = "name,size,timeCreated"

// objectOf takes the creation time of the generation. The time of the last update also moves when a lifecycle
// rule changes the storage class.
func objectOf(o *storage.Object) (backend.Object, error) {
	created, err := time.Parse(time.RFC3339, o.TimeCreated)
	if err != nil {
		return backend.Object{}, bucket.WithKind(fmt.Errorf("the object has no creation time: %w", err), kindForeign)
	}
	return backend.Object{Key: o.Name, Size: int64(o.Size), Modified: created}, nil
}

func (d *driver) Stat(ctx context.Context, name string) (backend.Object, error) {
	o, err := d.service.Objects.Get(d.cfg.Bucket, name).Fields(objectFields).Context(ctx).Do()
	if err != nil {
		return backend.Object{}, classified(err, true)
	}
	return objectOf(o)
}

var contentType = googleapi.ContentType("application/octet-stream")

func (d *driver) insert(ctx context.Context, o *storage.Object) *storage.ObjectsInsertCall {
	call := d.service.Objects.Insert(d.cfg.Bucket, o).Name(o.Name).Fields("generation").Context(ctx)
	if d.cfg.KMSKeyName != "" {
		call.KmsKeyName(d.cfg.KMSKeyName)
	}
	return call
}

// writeMarker is the metadata key of bucket.Conditional.Mark.
const writeMarker = "clew-upload"

func (d *driver) Put(ctx context.Context, name string, data []byte, c *bucket.Conditional) (backend.Tag, error) {
	sum := binary.BigEndian.AppendUint32(nil, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
	object := &storage.Object{Name: name, Crc32c: base64.StdEncoding.EncodeToString(sum)}
	// Without chunks, the library sends one request and does not retry it.
	call := d.insert(ctx, object).Media(bytes.NewReader(data), contentType, googleapi.ChunkSize(0))
	if c != nil {
		object.Metadata = map[string]string{writeMarker: c.Mark}
		generation, err := strconv.ParseInt(string(c.Old), 10, 64)
		if c.Old != "" && err != nil {
			return "", backend.ErrConflict // no object has such a tag
		}
		call.IfGenerationMatch(generation) // 0 creates
	}
	o, err := call.Do()
	if err != nil || o.Generation == 0 {
		return "", classified(err, false)
	}
	return backend.Tag(strconv.FormatInt(o.Generation, 10)), nil
}

func (d *driver) Version(ctx context.Context, name string) (bucket.Version, error) {
	o, err := d.service.Objects.Get(d.cfg.Bucket, name).Fields("generation,metadata").Context(ctx).Do()
	if err != nil {
		return bucket.Version{}, classified(err, true)
	}
	return bucket.Version{Tag: backend.Tag(strconv.FormatInt(o.Generation, 10)), Mark: o.Metadata[writeMarker]}, nil
}

// Upload is a resumable upload. The library retries each part, because the server ignores bytes that it has.
func (d *driver) Upload(ctx context.Context, name string, from io.Reader) error {
	var failures atomic.Int64
	retry := func(err error) bool {
		return err != nil && failures.Add(1) < int64(d.cfg.Client.MaxAttempts) && bucket.KindOf(classified(err, false)).Temporary
	}
	// The library's deadline for the retries of a part includes the time of the first attempt.
	deadline := time.Duration(d.cfg.Client.MaxAttempts) * (d.cfg.Client.ResponseTimeout + d.cfg.Client.StallTimeout)
	_, err := d.insert(ctx, &storage.Object{Name: name}).
		Media(&progress{from, &failures}, contentType, googleapi.ChunkSize(int(d.cfg.Client.PartBytes)), googleapi.ChunkRetryDeadline(deadline), googleapi.EnableAutoChecksum()).
		WithRetry(&gax.Backoff{Initial: 100 * time.Millisecond, Max: 5 * time.Second, Multiplier: 2}, retry).Do()
	return classified(err, false)
}

// progress resets the count of failures when the library reads the next part.
type progress struct {
	io.Reader
	failures *atomic.Int64
}

func (p *progress) Read(b []byte) (int, error) {
	p.failures.Store(0)
	return p.Reader.Read(b)
}

func (d *driver) Delete(ctx context.Context, name string) error {
	return classified(d.service.Objects.Delete(d.cfg.Bucket, name).Context(ctx).Do(), true)
}

func (d *driver) List(ctx context.Context, prefix string, byFolder bool, page string) (p bucket.Page, err error) {
	call := d.service.Objects.List(d.cfg.Bucket).Prefix(prefix).Fields("kind,nextPageToken,prefixes,items(" + objectFields + ")").Context(ctx)
	if byFolder {
		call.Delimiter("/")
	}
	if page != "" {
		call.PageToken(page)
	}
	res, err := call.Do()
	if err != nil {
		return p, classified(err, false)
	}
	if res.Kind != "storage#objects" {
		return p, bucket.WithKind(errors.New("the response is not a listing"), kindForeign)
	}
	p = bucket.Page{Folders: res.Prefixes, Next: res.NextPageToken}
	for _, item := range res.Items {
		o, err := objectOf(item)
		if err != nil {
			return p, err
		}
		p.Objects = append(p.Objects, o)
	}
	return p, nil
}

func (d *driver) KeepsDeleted(ctx context.Context) (string, error) {
	b, err := d.service.Buckets.Get(d.cfg.Bucket).Fields("softDeletePolicy,versioning").Context(ctx).Do()
	if err != nil {
		return "", classified(err, false)
	}
	var how []string
	if p := b.SoftDeletePolicy; p != nil && p.RetentionDurationSeconds > 0 {
		how = append(how, fmt.Sprintf("soft delete for %d days", p.RetentionDurationSeconds/(24*60*60)))
	}
	if b.Versioning != nil && b.Versioning.Enabled {
		how = append(how, "versioning")
	}
	return strings.Join(how, " and "), nil
}
