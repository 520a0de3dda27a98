package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// pin applies pin operations to the manifests of the given tenants and prints the results. While a pin
// exists, the objects of blocks that leave the manifest are not deleted.
func pin(ctx context.Context, w io.Writer, manifests *manifest.Manifests, ids []tenant.ID, ops ...manifest.Op) error {
	for _, id := range ids {
		s, err := manifests.Commit(ctx, id, ops...)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s: version %d, %s, %s\n", id, s.Version, plural(len(s.Blocks), "block"), plural(len(s.Pins), "pin"))
	}
	return nil
}

// pins returns a handler that adds or drops the pin named in the request path.
func (o *ops) pins(change func(name string) manifest.Op) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var out bytes.Buffer
		ids, err := o.manifests.Tenants(r.Context())
		if err == nil {
			err = pin(r.Context(), &out, o.manifests, ids, change(r.PathValue("name")))
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Write(out.Bytes())
	})
}

func addPin(name string) manifest.Op  { return manifest.AddPin{Name: name} }
func dropPin(name string) manifest.Op { return manifest.DropPin{Name: name} }
