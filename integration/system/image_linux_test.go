package system

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// imageOf is an image as a container engine reads it from an archive.
type imageOf struct {
	files  map[string][]byte // of the archive
	used   map[string]bool
	Config struct {
		User, WorkingDir string
		Env, Entrypoint  []string
		Volumes          map[string]struct{}
		Labels           map[string]string
	}
	RootFS struct {
		DiffIDs []string `json:"diff_ids"`
	}
	OS, Architecture string
	layers           [][]byte // not compressed any more
}

type blobRef struct {
	MediaType, Digest string
	Size              int
}

func (im *imageOf) blob(t *testing.T, d blobRef) []byte {
	t.Helper()
	name := "blobs/sha256/" + strings.TrimPrefix(d.Digest, "sha256:")
	b, ok := im.files[name]
	if !ok || len(b) != d.Size || d.Digest != fmt.Sprintf("sha256:%x", sha256.Sum256(b)) {
		t.Fatalf("%+v: there (%v), %d bytes, sha256:%x", d, ok, len(b), sha256.Sum256(b))
	}
	im.used[name] = true
	return b
}

func parse(t *testing.T, b []byte, v any) {
	t.Helper()
	if err := json.Unmarshal(b, v); err != nil {
		t.Fatalf("%v in %.200s", err, b)
	}
}

// openImage reads the image of this machine's architecture, and checks every digest.
func openImage(t *testing.T, archive []byte) *imageOf {
	t.Helper()
	im := &imageOf{files: map[string][]byte{}, used: map[string]bool{"oci-layout": true, "index.json": true, "manifest.json": true}}
	eachFile(t, archive, func(h *tar.Header, content []byte) { im.files[h.Name] = content })
	var index, images struct{ Manifests []blobRef }
	parse(t, im.files["index.json"], &index)
	parse(t, im.blob(t, index.Manifests[0]), &images)
	if len(index.Manifests) != 1 || len(images.Manifests) != 1 {
		t.Fatalf("want one index of one image: %+v, %+v", index, images)
	}
	var manifest struct {
		Config blobRef
		Layers []blobRef
	}
	parse(t, im.blob(t, images.Manifests[0]), &manifest)
	parse(t, im.blob(t, manifest.Config), im)
	for i, l := range manifest.Layers {
		z, err := gzip.NewReader(bytes.NewReader(im.blob(t, l)))
		if err != nil {
			t.Fatal(err)
		}
		layer, err := io.ReadAll(z)
		if sum := fmt.Sprintf("sha256:%x", sha256.Sum256(layer)); err != nil || sum != im.RootFS.DiffIDs[i] {
			t.Fatalf("layer %d is %s, not %s: %v", i, sum, im.RootFS.DiffIDs[i], err)
		}
		im.layers = append(im.layers, layer)
	}
	for name := range im.files {
		if !im.used[name] && !strings.HasSuffix(name, "/") {
			t.Errorf("nothing refers to %s", name)
		}
	}
	// Older Docker engines read this file, and must find the same image.
	var docker []struct {
		Config           string
		Layers, RepoTags []string
	}
	parse(t, im.files["manifest.json"], &docker)
	if d := docker[0]; len(docker) != 1 || !strings.HasSuffix(manifest.Config.Digest, filepath.Base(d.Config)) || len(d.Layers) != len(im.layers) || im.files[d.Layers[0]] == nil || len(d.RepoTags) != 1 {
		t.Errorf("manifest.json: %+v", docker)
	}
	return im
}

func eachFile(t *testing.T, archive []byte, fn func(*tar.Header, []byte)) {
	t.Helper()
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		var content []byte
		if err == nil {
			content, err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatal(err)
		}
		fn(h, content)
	}
}

// unpack extracts the image's files into a folder, with their owners.
func (im *imageOf) unpack(t *testing.T, root string) {
	t.Helper()
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, layer := range im.layers {
		eachFile(t, layer, func(h *tar.Header, content []byte) {
			name, err := filepath.Join(root, h.Name), error(nil)
			if h.Typeflag == tar.TypeDir {
				err = os.MkdirAll(name, 0o755)
			} else {
				err = os.WriteFile(name, content, 0o644)
			}
			if err == nil {
				err = os.Chown(name, h.Uid, h.Gid)
			}
			if err == nil {
				err = os.Chmod(name, h.FileInfo().Mode().Perm())
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

// release makes an image or programs for this machine's architecture, and returns the folder.
func release(t *testing.T, what string) string {
	t.Helper()
	dir := t.TempDir()
	if err := releaseTo(dir, what); err != nil {
		t.Fatal(err)
	}
	return dir
}

func releaseTo(dir, what string) error {
	out, err := exec.Command("go", "run", harness.Module+"cmd/internal/release", what, "-o", dir, "-platforms", "linux/"+runtime.GOARCH, "-version", "1.2.3-test").CombinedOutput()
	if err != nil {
		return fmt.Errorf("release %s: %w\n%s", what, err, out)
	}
	return nil
}

// programs returns the folder of programs and packages, which are made once.
func programs(t *testing.T) string {
	t.Helper()
	dir, err := releasedPrograms()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

var releasedPrograms = sync.OnceValues(func() (string, error) {
	dir, err := harness.BinDir()
	if err != nil {
		return "", err
	}
	dir = filepath.Join(dir, "release")
	return dir, releaseTo(dir, "binaries")
})

// checkRelease makes a program, which must be the one in the image, and checks the sums.
func checkRelease(t *testing.T, root string) {
	t.Helper()
	dir := programs(t)
	sums, err := os.ReadFile(filepath.Join(dir, "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for line := range strings.Lines(string(sums)) {
		sum, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		if files[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil || sum != fmt.Sprintf("%x", sha256.Sum256(files[name])) {
			t.Errorf("%s: %v, or another sum", name, err)
		}
	}
	for name, inImage := range map[string]string{"clew-linux-" + runtime.GOARCH: "usr/local/bin/clew", "THIRD_PARTY_NOTICES": "usr/share/doc/clew/THIRD_PARTY_NOTICES"} {
		if b, err := os.ReadFile(filepath.Join(root, inImage)); err != nil || !bytes.Equal(b, files[name]) {
			t.Errorf("%s is not %s of the image: %v", name, inImage, err)
		}
	}
}

// TestImage builds the container image twice and expects identical bytes. It then runs the image as a
// container engine would, with only its files, user, environment and entrypoint.
func TestImage(t *testing.T) {
	effort.RequireSuite(t, effort.Packages)
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Fatal("changes its root and its user: run it as root")
	}
	var archives [2][]byte
	for i := range archives {
		var err error
		if archives[i], err = os.ReadFile(filepath.Join(release(t, "image"), "clew.tar")); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(archives[0], archives[1]) {
		t.Error("the same source gives different images")
	}
	im, root := openImage(t, archives[0]), t.TempDir()
	if im.OS != "linux" || im.Architecture != runtime.GOARCH || im.Config.Labels["org.opencontainers.image.version"] != "1.2.3-test" {
		t.Errorf("image for %s/%s with labels %v", im.OS, im.Architecture, im.Config.Labels)
	}
	im.unpack(t, root)
	im.checkFiles(t, root)
	checkRelease(t, root)

	user, group, _ := strings.Cut(im.Config.User, ":")
	uid, err := strconv.ParseUint(user, 10, 32)
	gid, err2 := strconv.ParseUint(group, 10, 32)
	if err != nil || err2 != nil || uid == 0 || gid == 0 {
		t.Fatalf("user %q", im.Config.User)
	}
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command(im.Config.Entrypoint[0], slices.Concat(im.Config.Entrypoint[1:], args)...)
		cmd.Env, cmd.Dir = im.Config.Env, im.Config.WorkingDir
		cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
		return cmd
	}
	if out, err := command("version").CombinedOutput(); err != nil || !strings.HasPrefix(string(out), "clew 1.2.3-test (") {
		t.Errorf("version: %v %s", err, out)
	}
	p, err := harness.LaunchCommand(t, command(append(harness.FreePorts(), "--set", "ingester.log.min_free_bytes=0")...))
	if err != nil {
		t.Fatal(err)
	}
	if host := p.OTLPGRPC[:strings.LastIndexByte(p.OTLPGRPC, ':')]; host != "0.0.0.0" && host != "[::]" {
		t.Errorf("it listens on %s alone", host)
	}
	tr := harness.NewTraffic()
	if err := p.Send(t.Context(), tr.Request(0)); err != nil {
		t.Fatal(err)
	}
	p.Flush(t)
	if n := len(p.SpansOf(t, tr.ID(0))); n == 0 {
		t.Error("no spans found")
	}
	p.Stop(t, syscall.SIGTERM)
	if blocks, err := filepath.Glob(filepath.Join(root, "data/store/*/blocks/*")); err != nil || len(blocks) == 0 {
		t.Errorf("no blocks in /data: %v", err)
	}
}

// checkFiles checks that the image has the required files, and that its user can write only to /data and /tmp.
func (im *imageOf) checkFiles(t *testing.T, root string) {
	t.Helper()
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		owner := info.Sys().(*syscall.Stat_t)
		if writable := owner.Uid != 0 || owner.Gid != 0 || info.Mode().Perm()&0o002 != 0; writable != (name == filepath.Join(root, "data") || name == filepath.Join(root, "tmp")) {
			t.Errorf("%s: %v, of %d:%d", name, info.Mode(), owner.Uid, owner.Gid)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	read := func(name string) []byte {
		b, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	if pool := x509.NewCertPool(); !pool.AppendCertsFromPEM(read("etc/ssl/certs/ca-certificates.crt")) {
		t.Error("no certificates")
	}
	var bill struct {
		Components []struct{ Name, Version string }
	}
	parse(t, read("usr/share/doc/clew/clew.cdx.json"), &bill)
	notices := string(read("usr/share/doc/clew/THIRD_PARTY_NOTICES"))
	for _, c := range bill.Components {
		if c.Name != "std" && !strings.Contains(notices, "\n"+c.Name+" "+c.Version+"\n") {
			t.Errorf("no licence of %s %s", c.Name, c.Version)
		}
	}
	if len(bill.Components) < 20 {
		t.Errorf("a bill of %d components", len(bill.Components))
	}
}
