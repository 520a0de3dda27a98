// Package grpctenant finds the tenant of a gRPC call in its metadata.
package grpctenant

import "github.com/clewtrace/clew/storage/tenant"

// JaegerKey is the metadata key in which Jaeger sends the tenant to its remote storage.
const JaegerKey = "x-tenant"

// Names returns the tenant names that a call carries. values returns the values of a metadata key.
//
// JaegerKey counts only if tenant.MetadataKey is absent. An authenticating proxy sets tenant.MetadataKey
// and may pass on other metadata unchecked, so a client must not be able to override it.
func Names(values func(key string) []string) []string {
	if names := values(tenant.MetadataKey); len(names) > 0 {
		return names
	}
	return values(JaegerKey)
}
