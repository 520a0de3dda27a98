package sqlviews

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"strings"

	"github.com/clewtrace/clew/storage/backend/stores"
)

// Location is where DuckDB finds a store. It has no credentials.
type Location struct {
	root  string // a folder or a URL
	setup string // statements or comments that precede the views
}

// At returns the location of a store at a folder or a URL, for which the user configures DuckDB.
func At(root string) Location { return Location{root: strings.TrimRight(root, "/")} }

// Of returns the location of a configured store.
func Of(c *stores.Config, dataDir string) (Location, error) {
	switch c.Backend {
	case "s3":
		return ofS3(c)
	case "gcs":
		return Location{"gs://" + path.Join(c.GCS.Bucket, c.Prefix), "-- DuckDB needs the extension httpfs, and a secret of type gcs with an HMAC key."}, nil
	case "azure":
		return Location{"az://" + path.Join(c.Azure.Container, c.Prefix), "-- DuckDB needs the extension azure, and a secret of type azure."}, nil
	}
	root, err := filepath.Abs(filepath.Join(dataDir, "store"))
	return At(filepath.ToSlash(root)), err
}

func ofS3(c *stores.Config) (Location, error) {
	if c.S3.Encryption == "customer" {
		return Location{}, errors.New("DuckDB cannot read a bucket with storage.s3.encryption=customer: use clew export")
	}
	l := Location{"s3://" + path.Join(c.S3.Bucket, c.Prefix), "-- DuckDB needs the extension httpfs, and a secret of type s3 or the AWS_ environment variables."}
	if c.S3.Endpoint == "" {
		return l, nil
	}
	u, err := url.Parse(c.S3.Endpoint)
	if err != nil {
		return l, fmt.Errorf("storage.s3.endpoint: %w", err)
	}
	style := "path"
	if c.S3.Addressing == "virtual" {
		style = "vhost"
	}
	// Settings apply where a secret says nothing, so they do not hide the user's own secret.
	l.setup += fmt.Sprintf("\nSET s3_endpoint = %s;\nSET s3_use_ssl = %t;\nSET s3_url_style = %s;", literal(u.Host), u.Scheme == "https", literal(style))
	if c.S3.Region != "" {
		l.setup += "\nSET s3_region = " + literal(c.S3.Region) + ";"
	}
	return l, nil
}

// DuckDB reads every file name as a pattern.
var wildcards = strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]")

// file returns a literal for the object with a key.
func (l Location) file(key string) string { return literal(wildcards.Replace(l.root + "/" + key)) }
