package s3

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/clewtrace/clew/internal/setting"
)

// endpoint returns the URL of the server, without a path.
func (c *Config) endpoint() (*url.URL, error) {
	if c.Endpoint == "" {
		return &url.URL{Scheme: "https", Host: "s3.amazonaws.com"}, nil
	}
	u, err := url.Parse(c.Endpoint)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.User != nil {
		return nil, fmt.Errorf("%q: want https:// or http://, a host, and an optional port", setting.HideURL(c.Endpoint))
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

// region returns the bucket's region. If it is empty, minio-go takes it from the endpoint, or asks the server.
func (c *Config) region() string {
	return cmp.Or(c.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
}

// newClient returns a client that sends its requests to the configured endpoint. Only Amazon's global
// endpoint is replaced, by that of the bucket's region.
func (c *Config) newClient(creds *credentials.Credentials, transport http.RoundTripper) (*minio.Client, error) {
	endpoint, err := c.endpoint()
	if err != nil {
		return nil, err
	}
	// minio-go does not retry, because it would repeat conditional writes blindly.
	opts := &minio.Options{Creds: creds, Secure: endpoint.Scheme == "https", Region: c.region(), Transport: transport, MaxRetries: 1}
	switch c.Addressing {
	case "path":
		opts.BucketLookup = minio.BucketLookupPath
	case "virtual":
		opts.BucketLookup = minio.BucketLookupDNS
	}
	client, err := minio.New(endpoint.Host, opts)
	if err != nil {
		return nil, err
	}
	// minio-go replaces Amazon's hosts by those in its table of regions. Its only way to keep a host is to call
	// it the endpoint for transfer acceleration, which it refuses for a bucket with a dot in its name.
	client.SetS3EnableDualstack(c.Endpoint == "" || strings.Contains(endpoint.Host, ".dualstack."))
	if s3utils.GetRegionFromURL(*endpoint) != "" && !strings.Contains(c.Bucket, ".") {
		client.SetS3TransferAccelerate(endpoint.Host)
	}
	return client, nil
}

// checkHost returns an error if requests for Amazon would go to a wrong host. minio-go sends those for a
// region that it does not know to us-east-1.
func (c *Config) checkHost() error {
	endpoint, err := c.endpoint()
	if err != nil || !s3utils.IsAmazonEndpoint(*endpoint) {
		return err
	}
	named := s3utils.GetRegionFromURL(*endpoint)
	region := cmp.Or(c.region(), named)
	if region == "" || s3utils.CheckValidBucketName(c.Bucket) != nil || s3utils.IsS3ExpressBucket(c.Bucket) {
		return nil
	}
	client, err := c.newClient(credentials.NewStaticV4("key", "secret", ""), nil)
	if err != nil {
		return err
	}
	// With a region and static credentials, presigning sends no request.
	target, err := client.PresignedGetObject(context.Background(), c.Bucket, "key", time.Minute, nil)
	switch {
	case err != nil:
		return err
	case named == "" && !strings.Contains(target.Host, "."+region+"."):
		return fmt.Errorf("must name the S3 endpoint of region %.40q, which Clew does not know", region)
	case named != "" && !strings.HasSuffix(target.Hostname(), endpoint.Hostname()):
		return fmt.Errorf("cannot be used in region %.40q for a bucket with a dot in its name: requests would go to %s", region, target.Host)
	}
	return nil
}
