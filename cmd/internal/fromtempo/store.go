package fromtempo

import (
	"cmp"
	"path"
	"regexp"
	"strings"
)

// amazon matches the AWS endpoints that name a region.
var amazon = regexp.MustCompile(`^s3[.-]([a-z]+(?:-[a-z]+)+-[0-9]+)\.amazonaws\.com$`)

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
		c.bucket(backend, "bucket", "bucket")
		c.s3()
	case "gcs":
		c.bucket(backend, "bucket_name", "bucket")
		c.gcs()
	case "azure":
		c.bucket(backend, "container_name", "container")
		c.azure()
	default:
		c.note(trace+"backend", "Clew supports the backends local, s3, azure and gcs")
	}
}

// bucket sets the bucket and a separate prefix for Clew. from and to are the keys of its name.
func (c *converter) bucket(backend, from, to string) {
	name, prefix := "storage.trace."+backend+"."+from, "storage.trace."+backend+".prefix"
	c.set("storage.backend", "storage.trace.backend", backend)
	c.set("storage."+backend+"."+to, name, c.tempo[name])
	folder := "clew"
	if p := strings.Trim(c.tempo[prefix], "/"); p != "" {
		folder = p + "-clew"
	} else {
		c.note(name, "Tempo treats every folder in its bucket as a tenant: give Clew another bucket if Tempo keeps using this one")
	}
	c.set("storage.prefix", cmp.Or(prefix, name), folder)
}

// copyKeys copies the settings of a backend that keep their values, and converts hedge_requests_at to the
// key hedge.
func (c *converter) copyKeys(backend, hedge string, keys map[string]string) {
	theirs, ours := "storage.trace."+backend+".", "storage."+backend+"."
	for from, to := range keys {
		if v := c.tempo[theirs+from]; v != "" {
			c.set(ours+to, theirs+from, v)
		}
	}
	if d, ok := parseDuration(c.tempo[theirs+"hedge_requests_at"]); ok && d > 0 {
		c.set(ours+hedge, theirs+"hedge_requests_at", short(d))
	}
}

func (c *converter) azure() {
	const azure = "storage.trace.azure."
	keys := map[string]string{"storage_account_name": "account_name", "storage_account_key": "account_key"}
	if isTrue(c.tempo[azure+"use_managed_identity"]) || isTrue(c.tempo[azure+"use_federated_token"]) { // Tempo then ignores the key
		keys = map[string]string{"storage_account_name": "account_name", "user_assigned_id": "client_id"}
	}
	c.copyKeys("azure", "client.hedge_after", keys)
	switch account, suffix := c.tempo[azure+"storage_account_name"], c.tempo[azure+"endpoint_suffix"]; {
	case suffix == "" || suffix == "blob.core.windows.net":
	case account == "":
		c.note(azure+"endpoint_suffix", "set storage.azure.endpoint to the URL of the account")
	case strings.HasPrefix(suffix, "blob."):
		c.set("storage.azure.endpoint", azure+"endpoint_suffix", "https://"+account+"."+suffix)
	default: // an emulator
		c.set("storage.azure.endpoint", azure+"endpoint_suffix", "http://"+suffix+"/"+account)
	}
}

func (c *converter) gcs() {
	const gcs = "storage.trace.gcs."
	c.copyKeys("gcs", "client.hedge_after", map[string]string{"endpoint": "endpoint"})
	if isTrue(c.tempo[gcs+"insecure"]) {
		c.set("storage.gcs.anonymous", gcs+"insecure", "true")
		c.note(gcs+"insecure", "Clew always verifies the server's certificate: set storage.gcs.client.ca_file to its CA")
	}
}

func (c *converter) s3() {
	const s3 = "storage.trace.s3."
	c.copyKeys("s3", "hedge_after", map[string]string{
		"region": "region", "access_key": "access_key_id", "secret_key": "secret_access_key", "session_token": "session_token",
		"tls_ca_path": "ca_file", "sse.kms_key_id": "kms_key_id", "sse.encryption_key": "encryption_key",
	})
	endpoint := c.tempo[s3+"endpoint"]
	if amazon.MatchString(endpoint) && strings.Contains(c.tempo[s3+"bucket"], ".") {
		endpoint = strings.Replace(endpoint, "s3-", "s3.", 1) // Clew refuses the older spelling for such a bucket
	}
	if endpoint != "" {
		scheme := "https://"
		if isTrue(c.tempo[s3+"insecure"]) {
			scheme = "http://"
		}
		c.set("storage.s3.endpoint", s3+"endpoint", scheme+endpoint)
	}
	if m := amazon.FindStringSubmatch(endpoint); m != nil && c.tempo[s3+"region"] == "" {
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
		if to == "kms" && c.tempo[s3+"sse.kms_key_id"] == "" {
			c.note(s3+"sse.type", "names no key, so the bucket's default encryption applies: for another key, set storage.s3.encryption=kms and storage.s3.kms_key_id")
			return
		}
		c.set("storage.s3.encryption", s3+"sse.type", to)
	}
}
