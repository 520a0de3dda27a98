// Package azure stores objects as block blobs in a container of Azure Blob Storage. It is a bucket.Driver on
// Microsoft's SDK, and storage/backend/stores opens it.
package azure

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// apiVersion is the version of the REST API that Clew asks for. The SDK's default is its newest, which reaches
// regions and clouds only over months. Clew needs nothing that was added after 2021.
const apiVersion = "2023-11-03"

// PinVersion is a policy that makes a client of the SDK ask for that version. The SDK's option APIVersion does
// not work for Blob Storage.
var PinVersion policy.Policy = policyFunc(func(r *policy.Request) (*http.Response, error) {
	r.Raw().Header["x-ms-version"] = []string{apiVersion} // as the SDK spells it
	return r.Next()
})

type policyFunc func(*policy.Request) (*http.Response, error)

func (f policyFunc) Do(r *policy.Request) (*http.Response, error) { return f(r) }

type driver struct {
	cfg       Config
	endpoint  string
	service   *service.Client
	container *container.Client
}

// Open returns a store in the configured container. If prefix is not empty, all keys start with it and a
// slash. Open sends no request: use Probe to test the container. reg may be nil.
func Open(cfg Config, prefix string, reg prometheus.Registerer) (*bucket.Store, error) {
	if bad := cfg.Check(); len(bad) > 0 {
		return nil, bad[0]
	}
	a, err := cfg.account()
	if err != nil {
		return nil, err
	}
	client, err := bucket.NewClient(cfg.Client, bucket.KindOf, reg)
	if err != nil {
		return nil, err
	}
	opts := &service.ClientOptions{
		Transport: &http.Client{Transport: client.Observe(client.Transport, bucket.Protocol{Operation: operation, Inspect: inspect})},
		Retry:     policy.RetryOptions{MaxRetries: -1}, // a conditional write must not be repeated blindly
		Telemetry: policy.TelemetryOptions{ApplicationID: "clew"},

		PerCallPolicies: []policy.Policy{PinVersion}}
	d := &driver{cfg: cfg, endpoint: a.endpoint}
	switch {
	case a.signature != "":
		d.service, err = service.NewClientWithNoCredential(a.endpoint+"/?"+a.signature, opts)
	case a.key != "":
		var key *service.SharedKeyCredential
		if key, err = service.NewSharedKeyCredential(a.name, a.key); err == nil {
			d.service, err = service.NewClientWithSharedKeyCredential(a.endpoint, key, opts)
		}
	default:
		d.service, err = service.NewClient(a.endpoint, newIdentity(cfg.ClientID, client.RoleTransport()), opts)
	}
	if err != nil {
		return nil, err
	}
	d.container = d.service.NewContainerClient(cfg.Container)
	return bucket.NewStore(d, client, bucket.Keys{Store: "storage.azure", Client: "storage.azure.client"}, prefix)
}

func (d *driver) String() string {
	return fmt.Sprintf("container %s at %s", d.cfg.Container, d.endpoint)
}

// Azure documents that no path segment may end with a dot, and tenants may. Such a segment gets a tilde, which
// no tenant has, so that the tenants "a." and "a" stay apart.
func escaped(name string) string   { return strings.ReplaceAll(name, "./", ".~/") }
func unescaped(name string) string { return strings.ReplaceAll(name, ".~/", "./") }

func (d *driver) blob(name string) *blockblob.Client {
	return d.container.NewBlockBlobClient(escaped(name))
}

func valueOf[T any](p *T) (v T) {
	if p != nil {
		return *p
	}
	return v
}

func tagOf(etag *azcore.ETag) backend.Tag {
	return backend.Tag(strings.Trim(string(valueOf(etag)), `"`))
}

func etagOf(tag backend.Tag) *azcore.ETag { return new(azcore.ETag(`"` + tag + `"`)) }

func (d *driver) Get(ctx context.Context, name string, off, length int64, known backend.Tag) (bucket.Content, error) {
	opts := &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: off, Count: length}}
	if known != "" {
		opts.AccessConditions = &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfNoneMatch: etagOf(known)}}
	}
	var raw *http.Response
	res, err := d.blob(name).DownloadStream(policy.WithCaptureResponse(ctx, &raw), opts)
	if err != nil {
		return bucket.Content{}, classified(err)
	}
	if raw.StatusCode == http.StatusNotModified { // a success for the SDK
		raw.Body.Close()
		return bucket.Content{}, bucket.WithKind(backend.ErrNotModified, bucket.Condition)
	}
	return bucket.Content{Body: res.Body, Size: raw.ContentLength, Tag: tagOf(res.ETag)}, nil
}

func (d *driver) Stat(ctx context.Context, name string) (backend.Object, error) {
	res, err := d.blob(name).GetProperties(ctx, nil)
	return backend.Object{Size: valueOf(res.ContentLength), Modified: valueOf(res.LastModified)}, classified(err)
}

// writeMarker is the metadata key of bucket.Conditional.Mark, spelled as the SDK returns it.
const writeMarker = "Clewupload"

func (d *driver) Put(ctx context.Context, name string, data []byte, c *bucket.Conditional) (backend.Tag, error) {
	sum := md5.Sum(data)
	opts := &blockblob.UploadOptions{TransactionalValidation: blob.TransferValidationTypeMD5(sum[:])}
	if c != nil {
		condition := &blob.ModifiedAccessConditions{IfNoneMatch: new(azcore.ETagAny)}
		if c.Old != "" {
			condition = &blob.ModifiedAccessConditions{IfMatch: etagOf(c.Old)}
		}
		opts.AccessConditions = &blob.AccessConditions{ModifiedAccessConditions: condition}
		opts.Metadata = map[string]*string{writeMarker: &c.Mark}
	}
	res, err := d.blob(name).Upload(ctx, streaming.NopCloser(bytes.NewReader(data)), opts)
	return tagOf(res.ETag), classified(err)
}

func (d *driver) Version(ctx context.Context, name string) (bucket.Version, error) {
	res, err := d.blob(name).GetProperties(ctx, nil)
	return bucket.Version{Tag: tagOf(res.ETag), Mark: valueOf(res.Metadata[writeMarker])}, classified(err)
}

// Upload lets the SDK retry, because staging a block and committing the list of blocks are both idempotent.
func (d *driver) Upload(ctx context.Context, name string, from io.Reader) error {
	retries := int32(d.cfg.Client.MaxAttempts - 1)
	if retries == 0 {
		retries = -1 // 0 is the SDK's default
	}
	ctx = policy.WithRetryOptions(ctx, policy.RetryOptions{MaxRetries: retries, RetryDelay: 100 * time.Millisecond, MaxRetryDelay: 5 * time.Second})
	_, err := d.blob(name).UploadStream(ctx, from, &blockblob.UploadStreamOptions{BlockSize: int64(d.cfg.Client.PartBytes), Concurrency: 2,
		TransactionalValidation: blob.TransferValidationTypeComputeCRC64()})
	return classified(err)
}

func (d *driver) Delete(ctx context.Context, name string) error {
	_, err := d.blob(name).Delete(ctx, &blob.DeleteOptions{DeleteSnapshots: new(blob.DeleteSnapshotsOptionTypeInclude)})
	return classified(err)
}

var errNoListing = bucket.WithKind(errors.New("the response is not a listing"), kindForeign)

func (d *driver) List(ctx context.Context, prefix string, byFolder bool, page string) (p bucket.Page, err error) {
	var marker *string
	if page != "" {
		marker = &page
	}
	if byFolder {
		res, err := d.container.NewListBlobsHierarchyPager("/", &container.ListBlobsHierarchyOptions{Prefix: new(escaped(prefix)), Marker: marker}).NextPage(ctx)
		if err != nil || res.Segment == nil {
			return p, failedListing(err)
		}
		for _, f := range res.Segment.BlobPrefixes {
			p.Folders = append(p.Folders, unescaped(valueOf(f.Name)))
		}
		p.Next = valueOf(res.NextMarker)
		return p, nil
	}
	res, err := d.container.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: new(escaped(prefix)), Marker: marker}).NextPage(ctx)
	if err != nil || res.Segment == nil {
		return p, failedListing(err)
	}
	for _, b := range res.Segment.BlobItems {
		// An account with a hierarchical namespace lists its folders as blobs.
		if of := valueOf(b.Properties); valueOf(of.ResourceType) != "directory" {
			p.Objects = append(p.Objects, backend.Object{Key: unescaped(valueOf(b.Name)), Size: valueOf(of.ContentLength), Modified: valueOf(of.LastModified)})
		}
	}
	p.Next = valueOf(res.NextMarker)
	return p, nil
}

func failedListing(err error) error {
	if err == nil {
		return errNoListing
	}
	return classified(err)
}

// KeepsDeleted cannot see versioning, which only Azure's management API shows.
func (d *driver) KeepsDeleted(ctx context.Context) (string, error) {
	res, err := d.service.GetProperties(ctx, nil)
	if p := valueOf(res.DeleteRetentionPolicy); err == nil && valueOf(p.Enabled) {
		return fmt.Sprintf("soft delete for %d days", valueOf(p.Days)), nil
	}
	return "", classified(err)
}
