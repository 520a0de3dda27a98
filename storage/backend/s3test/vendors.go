package s3test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// Vendor is a third-party S3 server to test against, in addition to the server that Start runs.
type Vendor struct {
	Name     string
	Allow    backendtest.Allow
	Versions bool // a bucket can keep old versions
	program  string
	// plan returns how to run the server with its data in an empty folder. It may change the credentials
	// in s.
	plan func(s *Server, dir string, ports []string) plan
}

// plan is how a server is run.
type plan struct {
	config       string // contents of the file "config"
	env, command []string
	then         [][]string // setup commands, each retried until it succeeds
	left         string     // shell patterns for the files that it leaves outside its folder
}

// ports is the maximum number of ports that a server needs in addition to its endpoint.
const ports = 7

// Vendors lists the servers that integration/stores.sh installs.
var Vendors = []Vendor{
	{Name: "MinIO", Allow: backendtest.Allow{Revived: true}, Versions: true, program: "minio", plan: minIO},
	{Name: "SeaweedFS", Allow: backendtest.Allow{Remains: true, SlowRaces: true}, Versions: true, program: "weed", plan: seaweedFS},
	{Name: "Garage", Allow: backendtest.Allow{Unconditional: true}, program: "garage", plan: garage},
}

func minIO(s *Server, dir string, _ []string) plan {
	return plan{
		env:     []string{"MINIO_ROOT_USER=" + s.AccessKey, "MINIO_ROOT_PASSWORD=" + s.SecretKey, "MINIO_BROWSER=off", "MINIO_UPDATE=off"},
		command: []string{"minio", "server", "--quiet", "--address", s.address(), dir},
	}
}

func seaweedFS(s *Server, dir string, ports []string) plan {
	_, port, _ := net.SplitHostPort(s.address())
	p := plan{
		env: []string{"AWS_ACCESS_KEY_ID=" + s.AccessKey, "AWS_SECRET_ACCESS_KEY=" + s.SecretKey},
		command: []string{"weed", "-logtostderr", "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-volume.max=0",
			"-s3", "-s3.port=" + port, "-s3.port.grpc=" + ports[0], "-s3.port.iceberg=0"},
		left: "/tmp/seaweedfs-*-" + port + ".sock /tmp/seaweedfs-*-" + ports[0] + ".sock",
	}
	for i, part := range []string{"master", "volume", "filer"} {
		http, grpc := ports[2*i+1], ports[2*i+2]
		p.command = append(p.command, "-"+part+".port="+http, "-"+part+".port.grpc="+grpc)
		p.left += " /tmp/seaweedfs-*-" + http + ".sock /tmp/seaweedfs-*-" + grpc + ".sock"
	}
	return p
}

func garage(s *Server, dir string, ports []string) plan {
	const secret = "c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4c1e4"
	s.AccessKey, s.SecretKey, s.Region = "GK"+secret[:24], secret, "garage"
	do := func(args ...string) []string { return append([]string{"garage"}, args...) }
	return plan{
		config: fmt.Sprintf(`metadata_dir = "%s/meta"
data_dir = "%[1]s/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:%s"
rpc_public_addr = "127.0.0.1:%[2]s"
rpc_secret = "%s"
[s3_api]
s3_region = "%s"
api_bind_addr = "%s"
`, dir, ports[0], secret, s.Region, s.address()),
		env:     []string{"GARAGE_CONFIG_FILE=" + filepath.Join(dir, "config")},
		command: do("server"),
		then: [][]string{
			{"sh", "-c", `garage layout assign -z here -c 1G "$(garage node id -q | cut -d@ -f1)"`},
			do("layout", "apply", "--version", "1"),
			do("key", "import", "--yes", s.AccessKey, s.SecretKey),
			do("key", "allow", "--create-bucket", s.AccessKey),
		},
	}
}

func (s *Server) address() string { return strings.TrimPrefix(s.Endpoint, "http://") }

// Start starts a server with an empty bucket, and stops it when the test ends. It needs the server's
// program, so it leaves the test to the suite stores.
func (m Vendor) Start(t testing.TB) *Server {
	t.Helper()
	effort.RequireSuite(t, effort.Stores)
	folder, err := m.find()
	if err != nil {
		t.Fatalf("%v: integration/stores.sh gets it", err)
	}
	s, stop, err := m.serve(folder, t.TempDir())
	if err != nil {
		t.Fatalf("start %s: %v", m.Name, err)
	}
	t.Cleanup(stop)
	if err := s.makeBucket(); err != nil {
		t.Fatal(err)
	}
	return s
}

// find returns the folder that contains the program.
func (m Vendor) find() (string, error) {
	path, err := exec.LookPath(m.program)
	if err != nil {
		cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
		path, err = exec.LookPath(filepath.Join(cache, "clew-tests/stores", m.program))
	}
	return filepath.Dir(path), err
}

// serve starts a server and waits until it responds. It also returns a function that stops the server.
func (m Vendor) serve(folder, dir string) (*Server, func(), error) {
	free, err := freePorts(1 + ports)
	if err != nil {
		return nil, nil, err
	}
	s := &Server{Endpoint: "http://127.0.0.1:" + free[0], Bucket: "test", AccessKey: "clew", SecretKey: "clew-secret", Region: "us-east-1"}
	p := m.plan(s, dir, free[1:])
	if err := os.WriteFile(filepath.Join(dir, "config"), []byte(p.config), 0o600); err != nil {
		return nil, nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, nil, err
	}
	defer log.Close()
	env := append(append(os.Environ(), p.env...), "PATH="+folder+":"+os.Getenv("PATH"), "LEFT="+p.left)
	// The server stops when its standard input closes, and so at the latest with this process.
	cmd := exec.Command("sh", append([]string{"-c", `"$@" </dev/null & read -r _; kill -9 $!; wait; rm -f $LEFT`, "sh"}, p.command...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // shield it from interrupts: clients may still be writing
	stdin, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, nil, err
	}
	stop := func() {
		stdin.Close()
		_ = cmd.Wait() // it was killed
	}
	if err := s.await(p.then, env); err != nil {
		stop()
		said, _ := os.ReadFile(log.Name())
		return nil, nil, fmt.Errorf("%w\n%s", err, said)
	}
	return s, stop, nil
}

// freePorts returns ports that nobody listens on.
func freePorts(n int) (out []string, err error) {
	for range n {
		l, err := listenSteadily("127.0.0.1")
		if err != nil {
			return nil, err
		}
		defer l.Close() // keep all open until the end, so that the ports differ
		_, port, _ := net.SplitHostPort(l.Addr().String())
		out = append(out, port)
	}
	return out, nil
}

// await retries each command until it succeeds, and then waits until the server can list buckets.
func (s *Server) await(commands [][]string, env []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	until := func(do func() error) error {
		for {
			err := do()
			if err == nil || ctx.Err() != nil {
				return err
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	for _, c := range commands {
		err := until(func() error {
			cmd := exec.CommandContext(ctx, "env", c...) // env resolves the command with the new PATH
			cmd.Env = env
			out, err := cmd.CombinedOutput()
			if err != nil {
				err = fmt.Errorf("%q: %w: %s", c, err, out)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	c, err := minio.New(s.address(), &minio.Options{Creds: credentials.NewStaticV4(s.AccessKey, s.SecretKey, ""), Region: s.Region, MaxRetries: 1})
	if err != nil {
		return err
	}
	return until(func() error { _, err := c.ListBuckets(ctx); return err })
}
