// Package cloudtest starts emulators of Azure Blob Storage and Google Cloud Storage for tests.
// integration/clouds.sh installs them. Their configurations name the endpoint and the credentials, so no test
// asks a metadata service.
package cloudtest

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/azure"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// Emulator starts a server that stops when the test ends. It needs the server's program, so it leaves the test
// to the full tier.
type Emulator struct {
	Name  string
	Start func(testing.TB) *Server
}

// Emulators lists one emulator for each provider.
var Emulators = []Emulator{{"Azurite", startAzurite}, {"fake-gcs-server", startGCS}}

// Server is a running emulator.
type Server struct {
	// NewBucket creates an empty bucket.
	NewBucket func(t testing.TB, name string) Bucket
}

// Bucket selects a bucket, as a configuration and as the settings of a process.
type Bucket struct {
	Config   stores.Config
	Settings []string // KEY=VALUE
}

// Flags returns the flags of a process that stores its blocks in the bucket.
func (b Bucket) Flags() (flags []string) {
	for _, s := range append([]string{"storage.cluster_id=test"}, b.Settings...) {
		flags = append(flags, "--set", s)
	}
	return flags
}

func startAzurite(t testing.TB) *Server {
	const account = "clewtest"
	key, port := base64.StdEncoding.EncodeToString([]byte("a key that only the tests use")), freePort(t)
	run(t, port, []string{"AZURITE_ACCOUNTS=" + account + ":" + key}, "node_modules/.bin/azurite-blob",
		"--blobHost", "127.0.0.1", "--blobPort", port, "--inMemoryPersistence", "--silent", "--disableTelemetry")
	connection := fmt.Sprintf("DefaultEndpointsProtocol=http;AccountName=%s;AccountKey=%s;BlobEndpoint=http://127.0.0.1:%s/%[1]s;", account, key, port)
	return &Server{func(t testing.TB, name string) Bucket {
		var opts azblob.ClientOptions
		opts.PerCallPolicies = append(opts.PerCallPolicies, azure.PinVersion)
		client, err := azblob.NewClientFromConnectionString(connection, &opts)
		if err == nil {
			_, err = client.CreateContainer(t.Context(), name, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		c := stores.DefaultConfig()
		c.Backend, c.Azure.Container, c.Azure.ConnectionString = "azure", name, setting.Secret(connection)
		return Bucket{c, []string{"storage.backend=azure", "storage.azure.container=" + name, "storage.azure.account_name=" + account,
			"storage.azure.account_key=" + key, "storage.azure.endpoint=" + c.Azure.Location()}}
	}}
}

func startGCS(t testing.TB) *Server {
	port := freePort(t)
	endpoint := "http://127.0.0.1:" + port
	run(t, port, nil, "fake-gcs-server", "-scheme", "http", "-host", "127.0.0.1", "-port", port, "-backend", "memory", "-external-url", endpoint, "-log-level", "error")
	return &Server{func(t testing.TB, name string) Bucket {
		res, err := http.Post(endpoint+"/storage/v1/b?project=test", "application/json", strings.NewReader(fmt.Sprintf(`{"name":%q}`, name)))
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != http.StatusOK {
			t.Fatalf("create the bucket %s: %s", name, res.Status)
		}
		c := stores.DefaultConfig()
		c.Backend, c.GCS.Bucket, c.GCS.Endpoint, c.GCS.Anonymous = "gcs", name, endpoint, true
		return Bucket{c, []string{"storage.backend=gcs", "storage.gcs.bucket=" + name, "storage.gcs.endpoint=" + endpoint, "storage.gcs.anonymous=true"}}
	}}
}

// freePort returns a port below the range from which the system assigns ports to other tests.
func freePort(t testing.TB) string {
	for range 100 {
		port := strconv.Itoa(20_000 + rand.N(12_000))
		if l, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil && l.Close() == nil {
			return port
		}
	}
	t.Fatal("no free port")
	return ""
}

// run starts an installed program, and waits until it listens on a port.
func run(t testing.TB, port string, env []string, program string, args ...string) {
	t.Helper()
	effort.RequireSuite(t, effort.Clouds)
	cache, err := os.UserCacheDir()
	if err == nil {
		program, err = exec.LookPath(filepath.Join(cache, "clew-tests", "clouds", program))
	}
	if err != nil {
		t.Fatalf("%v: integration/clouds.sh installs it", err)
	}
	var output bytes.Buffer
	cmd, ended := exec.Command(program, args...), make(chan struct{})
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = t.TempDir(), append(os.Environ(), env...), &output, &output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = cmd.Wait() // it is killed
		close(ended)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
	})
	testwait.Until(t, program+" listens", func() bool {
		select {
		case <-ended:
			t.Fatalf("%s has ended:\n%s", program, &output)
		default:
		}
		conn, err := net.Dial("tcp", "127.0.0.1:"+port)
		return err == nil && conn.Close() == nil
	})
}
