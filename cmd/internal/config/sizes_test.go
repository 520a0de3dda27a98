package config

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

// TestSizesFit sets either the request size limit or one of the related limits. The latter was valid when
// the default request limit was smaller.
func TestSizesFit(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		set                      string
		request, flight, portion int64
	}{
		{"log_level=info", 64 * mib, 128 * mib, 64 * mib},
		{"distributor.max_in_flight_bytes=32MiB", 32 * mib, 32 * mib, 64 * mib},
		{"distributor.forward_queue_bytes=16MiB", 16 * mib, 128 * mib, 64 * mib},
		{"ingester.max_portion_bytes=20MiB", 20 * mib, 128 * mib, 20 * mib},
		{"distributor.max_request_bytes=16MiB", 16 * mib, 128 * mib, 64 * mib},
		{"distributor.max_request_bytes=256MiB", 256 * mib, 256 * mib, 256 * mib},
	} {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		o := new(Flags)
		o.Register(f)
		if err := f.Parse([]string{"--set", c.set}); err != nil {
			t.Fatal(err)
		}
		got, err := o.Load(f)
		if err != nil {
			t.Errorf("%s: %v", c.set, err)
			continue
		}
		d := got.Distributor
		if int64(d.MaxRequestBytes) != c.request || int64(d.MaxInFlightBytes) != c.flight || int64(got.Ingester.MaxPortionBytes) != c.portion {
			t.Errorf("%s: a request of %s, %s in flight, portions of %s", c.set, d.MaxRequestBytes, d.MaxInFlightBytes, got.Ingester.MaxPortionBytes)
		}
	}
}

// TestGatewayTakesWhatOthersTake sets either the size limits behind the gateway or the gateway's own
// limit.
func TestGatewayTakesWhatOthersTake(t *testing.T) {
	const mib = 1 << 20
	for set, want := range map[string]int64{
		"log_level=info": 64 * mib, "distributor.max_request_bytes=512MiB": 512 * mib, "frontend.max_upload_bytes=80MiB": 80 * mib,
		"distributor.max_request_bytes=1MiB": 64 * mib, "frontend.max_upload_bytes=2GiB": 1024 * mib, "gateway.max_body_bytes=10MiB": 10 * mib,
	} {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		o := new(Flags)
		o.Register(f)
		if err := f.Parse([]string{"--set", set}); err != nil {
			t.Fatal(err)
		}
		got, err := o.Load(f)
		if err != nil {
			t.Errorf("%s: %v", set, err)
		} else if int64(got.Gateway.MaxBodyBytes) != want {
			t.Errorf("%s: the gateway takes %s, want %d bytes", set, got.Gateway.MaxBodyBytes, want)
		}
	}
}

func TestBlockAgesThatAreSetHold(t *testing.T) {
	for args, want := range map[string]time.Duration{
		"":                                 15 * time.Minute,
		"--set ingester.block.max_age=5m":  0,
		"--set ingester.block.max_idle=1m": 0,
		"--set ingester.block.max_age=1m --set ingester.block.max_small_age=1h": time.Hour,
	} {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		o := new(Flags)
		o.Register(f)
		if err := f.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		got, err := o.Load(f)
		if err != nil {
			t.Errorf("%q: %v", args, err)
		} else if age := got.Ingester.Block.MaxSmallAge; age != want {
			t.Errorf("%q: small blocks wait for %v, want %v", args, age, want)
		}
	}
}
