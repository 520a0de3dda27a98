package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3test"
)

func TestTenantsAreNotHiddenByAMissingKey(t *testing.T) {
	for name, flush := range map[string]bool{"in a block": true, "in the WAL": false} {
		t.Run(name, func(t *testing.T) {
			c := testConfig(t)
			c.Multitenancy = true
			runFor(t, c, func(addr map[string]string) {
				pushSpans(t, addr["ports.otlp_http"], "acme", 3)
				if flush {
					send(t, http.MethodPost, "http://"+addr["ports.tempo"]+"/flush", "")
				}
			})

			c.Multitenancy = false
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err := run(ctx, c, io.Discard, nil)
			if err == nil || !strings.Contains(err.Error(), "tenant acme") || !strings.Contains(err.Error(), "multitenancy=true") {
				t.Fatalf("start without the key: %v, want a refusal with the tenant and the remedy", err)
			}

			c.SetOrigin("multitenancy", "--set")
			runFor(t, c, func(map[string]string) {})

			c.Multitenancy = true
			runFor(t, c, func(addr map[string]string) {
				code, body := send(t, http.MethodGet, "http://"+addr["ports.jaeger"]+"/api/services", "", "X-Scope-OrgID", "acme")
				if code != http.StatusOK || !strings.Contains(body, `"total":1`) {
					t.Errorf("services of acme afterwards: %d %s", code, body)
				}
			})
		})
	}
}

func TestDistributorOfAClusterDoesNotMixTenants(t *testing.T) {
	server := s3test.Start(t)
	distributor := ringConfig(t, server, "d", "a")
	distributor.Target = "distributor"
	c := bucketConfig(t, server)
	c.Multitenancy = true
	c.Storage.ClusterID = distributor.Storage.ClusterID
	runFor(t, c, func(addr map[string]string) {
		pushSpans(t, addr["ports.otlp_http"], "acme", 3)
		send(t, http.MethodPost, "http://"+addr["ports.tempo"]+"/flush", "")
	})

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := run(ctx, distributor, io.Discard, nil)
	if err == nil || !strings.Contains(err.Error(), "tenant acme") {
		t.Fatalf("start without the key: %v, want a refusal with the tenant", err)
	}
}

func TestOwnTracesNeedNoMultitenancy(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy = true
	runFor(t, c, func(addr map[string]string) {
		pushSpans(t, addr["ports.otlp_http"], c.SelfTracing.Tenant, 3)
		send(t, http.MethodPost, "http://"+addr["ports.tempo"]+"/flush", "")
	})
	c.Multitenancy = false
	runFor(t, c, func(addr map[string]string) { awaitReady(t, "http://"+addr["ports.tempo"]) })
}
