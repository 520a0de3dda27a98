package fromtempo

import (
	"cmp"
	"path"
	"regexp"
	"strings"
)

// amazon matches the AWS endpoints that Clew derives from the region.
var amazon = regexp.MustCompile(`^s3(?:[.-]([a-z]+(?:-[a-z]+)+-[0-9]+))?\.amazonaws\.com$`)

// storage converts the storage settings. Clew does not read Tempo's blocks, so it gets its own location
// next to them.
func (c *converter) storage() {
	const trace = "storage.trace."
	for _, key := range []string{trace + "wal.path", "live_store.wal.path", trace + "local.path"} {
		if dir := c.tempo[key]; dir != "" {
			c.set("data_dir", key, path.Join(path.Dir(path.Clean(dir)), "clew"))
			break
		}
	}
	switch backend := c.tempo[trace+"backend"]; backend {
	case "", "local":
	case "s3":
		c.bucket(trace+"s3.bucket", trace+"s3.prefix")
		c.s3()
	case "gcs":
		c.bucket(trace+"gcs.bucket_name", trace+"gcs.prefix")
		c.set("storage.s3.endpoint", trace+"backend", "https://storage.googleapis.com")
		c.note(trace+"backend", "Clew uses Google Cloud Storage through its S3 API: make an HMAC key for it, and set storage.s3.access_key_id and storage.s3.secret_access_key")
	case "azure":
		c.note(trace+"backend", reasons["storage.trace.azure"]+", and set storage.backend=s3 and storage.s3; until then blocks are on the local disk")
	default:
		c.note(trace+"backend", "Clew supports the backends local and s3")
	}
}

// bucket sets the bucket and a separate prefix for Clew.
func (c *converter) bucket(name, prefix string) {
	c.set("storage.backend", "storage.trace.backend", "s3")
	c.set("storage.s3.bucket", name, c.tempo[name])
	folder := "clew"
	if p := strings.Trim(c.tempo[prefix], "/"); p != "" {
		folder = p + "-clew"
	} else {
		c.note(name, "Tempo treats every folder in its bucket as a tenant: give Clew another bucket if Tempo keeps using this one")
	}
	c.set("storage.prefix", cmp.Or(prefix, name), folder)
}

func (c *converter) s3() {
	const s3 = "storage.trace.s3."
	for from, to := range map[string]string{
		"region": "region", "access_key": "access_key_id", "secret_key": "secret_access_key", "session_token": "session_token",
		"tls_ca_path": "ca_file", "sse.kms_key_id": "kms_key_id", "sse.encryption_key": "encryption_key",
	} {
		if v := c.tempo[s3+from]; v != "" {
			c.set("storage.s3."+to, s3+from, v)
		}
	}
	if d, ok := parseDuration(c.tempo[s3+"hedge_requests_at"]); ok && d > 0 {
		c.set("storage.s3.hedge_after", s3+"hedge_requests_at", short(d))
	}
	endpoint := c.tempo[s3+"endpoint"]
	switch m := amazon.FindStringSubmatch(endpoint); {
	case endpoint == "":
	case m == nil:
		scheme := "https://"
		if isTrue(c.tempo[s3+"insecure"]) {
			scheme = "http://"
		}
		c.set("storage.s3.endpoint", s3+"endpoint", scheme+endpoint)
	case m[1] != "" && c.tempo[s3+"region"] == "":
		c.set("storage.s3.region", s3+"endpoint", m[1])
	}
	switch lookup := c.tempo[s3+"bucket_lookup_type"]; {
	case isTrue(c.tempo[s3+"forcepathstyle"]):
		c.set("storage.s3.addressing", s3+"forcepathstyle", "path")
	case lookup == "1":
		c.set("storage.s3.addressing", s3+"bucket_lookup_type", "virtual")
	case lookup == "2":
		c.set("storage.s3.addressing", s3+"bucket_lookup_type", "path")
	}
	if kind := c.tempo[s3+"sse.type"]; kind != "" {
		to := map[string]string{"SSE-S3": "s3", "SSE-KMS": "kms", "SSE-C": "customer"}[kind]
		if to == "" {
			c.note(s3+"sse.type", "storage.s3.encryption is none, s3, kms or customer")
			return
		}
		c.set("storage.s3.encryption", s3+"sse.type", to)
	}
}
