package main

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/klauspost/compress/gzip"
)

// Media types and the label prefix of the OCI image format: https://github.com/opencontainers/image-spec.
const (
	indexType    = "application/vnd.oci.image.index.v1+json"
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar+gzip"
	label        = "org.opencontainers.image."
)

type (
	descriptor struct {
		MediaType   string            `json:"mediaType"`
		Digest      string            `json:"digest"`
		Size        int               `json:"size"`
		Platform    *imagePlatform    `json:"platform,omitempty"`
		Annotations map[string]string `json:"annotations,omitempty"`
	}
	imagePlatform struct {
		Architecture string `json:"architecture"`
		OS           string `json:"os"`
	}
	manifest struct {
		SchemaVersion int               `json:"schemaVersion"`
		MediaType     string            `json:"mediaType"`
		Config        *descriptor       `json:"config,omitempty"`
		Layers        []descriptor      `json:"layers,omitempty"`
		Manifests     []descriptor      `json:"manifests,omitempty"` // of an index
		Annotations   map[string]string `json:"annotations,omitempty"`
	}
	imageConfig struct {
		Created time.Time `json:"created"`
		imagePlatform
		Config struct {
			User         string              `json:"User"`
			ExposedPorts map[string]struct{} `json:"ExposedPorts"`
			Env          []string            `json:"Env"`
			Entrypoint   []string            `json:"Entrypoint"`
			Volumes      map[string]struct{} `json:"Volumes"`
			WorkingDir   string              `json:"WorkingDir"`
			Labels       map[string]string   `json:"Labels"`
		} `json:"config"`
		RootFS struct {
			Type    string   `json:"type"`
			DiffIDs []string `json:"diff_ids"`
		} `json:"rootfs"`
		History []history `json:"history"`
	}
	history struct {
		Created   time.Time `json:"created"`
		CreatedBy string    `json:"created_by"`
	}
	// dockerImage is an entry of manifest.json, which older Docker engines read.
	dockerImage struct {
		Config   string
		RepoTags []string
		Layers   []string
	}
)

// configOf returns the runtime configuration of the image. It matches the Dockerfile.
func configOf(p platform, version, revision string, at time.Time) imageConfig {
	c := imageConfig{Created: at, OS: p.OS, Architecture: p.Arch}
	c.Config.User = fmt.Sprintf("%d:%d", userID, userID)
	c.Config.Env = []string{"PATH=/" + binDir, "CLEW_DATA_DIR=/" + dataDir, "CLEW_LISTEN_HOST=0.0.0.0"}
	c.Config.Entrypoint = []string{"/" + binDir + "/clew"}
	c.Config.Volumes = map[string]struct{}{"/" + dataDir: {}}
	c.Config.WorkingDir = "/"
	c.Config.ExposedPorts = map[string]struct{}{}
	for _, port := range []string{"3200", "4317", "4318", "16686"} {
		c.Config.ExposedPorts[port+"/tcp"] = struct{}{}
	}
	c.Config.Labels = map[string]string{
		label + "title":       "Clew",
		label + "description": "Distributed tracing backend",
		label + "licenses":    "Apache-2.0",
		label + "source":      "https://github.com/clewtrace/clew",
		label + "version":     version,
		label + "created":     at.Format(time.RFC3339),
	}
	if revision != "" {
		c.Config.Labels[label+"revision"] = revision
	}
	c.RootFS.Type = "layers"
	return c
}

// writeImage writes clew.tar, an OCI layout with an image for each platform, and an SBOM for each image
// next to it.
func writeImage(ctx context.Context, s *source, platforms []platform, dir string) error {
	notices, err := s.notices(ctx, platforms)
	if err != nil {
		return err
	}
	a := &archive{blobs: map[string][]byte{}}
	index := manifest{SchemaVersion: 2, MediaType: indexType}
	var docker []dockerImage
	for _, p := range platforms {
		c, err := s.contents(ctx, p, notices)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, p.file("clew", sbomSuffix)), c.sbom, 0o644); err != nil {
			return err
		}
		d, image, err := a.addImage(c)
		if err != nil {
			return err
		}
		image.RepoTags = []string{"clew:" + s.version + "-" + p.Arch}
		index.Manifests, docker = append(index.Manifests, d), append(docker, image)
		index.Annotations = c.config.Config.Labels
	}
	all, err := a.addJSON(indexType, index)
	if err != nil {
		return err
	}
	// The second name is the one that containerd and Docker look for.
	all.Annotations = map[string]string{label + "ref.name": s.version, "io.containerd.image.name": "docker.io/library/clew:" + s.version}
	return a.write(filepath.Join(dir, "clew.tar"), manifest{SchemaVersion: 2, MediaType: indexType, Manifests: []descriptor{all}}, docker)
}

// archive gathers the blobs of images, by name.
type archive struct{ blobs map[string][]byte }

func digest(b []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(b)) }

func blobName(digest string) string { return "blobs/sha256/" + digest[len("sha256:"):] }

func (a *archive) add(mediaType string, b []byte) descriptor {
	d := descriptor{MediaType: mediaType, Digest: digest(b), Size: len(b)}
	a.blobs[blobName(d.Digest)] = b
	return d
}

func (a *archive) addJSON(mediaType string, v any) (descriptor, error) {
	b, err := json.Marshal(v)
	return a.add(mediaType, b), err
}

func (a *archive) addImage(c *contents) (descriptor, dockerImage, error) {
	m := manifest{SchemaVersion: 2, MediaType: manifestType, Annotations: c.config.Config.Labels}
	var image dockerImage
	for _, l := range []struct {
		by    string
		files []file
	}{{"certificates, users, folder of data", c.base}, {"clew", c.clew}} {
		plain, packed, err := layer(l.files)
		if err != nil {
			return descriptor{}, image, err
		}
		d := a.add(layerType, packed)
		m.Layers, image.Layers = append(m.Layers, d), append(image.Layers, blobName(d.Digest))
		c.config.RootFS.DiffIDs = append(c.config.RootFS.DiffIDs, plain)
		c.config.History = append(c.config.History, history{c.config.Created, l.by})
	}
	config, err := a.addJSON(configType, c.config)
	if err != nil {
		return descriptor{}, image, err
	}
	m.Config, image.Config = &config, blobName(config.Digest)
	d, err := a.addJSON(manifestType, m)
	d.Platform = &c.config.imagePlatform
	return d, image, err
}

// layer packs files into a compressed layer, and also returns the digest of the uncompressed layer.
// Timestamps are zero, so the layer changes only if the files do.
func layer(files []file) (plain string, packed []byte, err error) {
	var b bytes.Buffer
	if err := writeTar(&b, files); err != nil {
		return "", nil, err
	}
	return digest(b.Bytes()), compressed(b.Bytes()), nil
}

// compressed returns b compressed with gzip, without a file name or timestamp.
func compressed(b []byte) []byte {
	var z bytes.Buffer
	w := gzip.NewWriter(&z)
	_, _ = w.Write(b) // writes to memory cannot fail
	_ = w.Close()
	return z.Bytes()
}

// writeTar writes files and their parent directories, sorted by name.
func writeTar(to *bytes.Buffer, files []file) error {
	files = slices.Clone(files)
	there := map[string]bool{".": true}
	for _, f := range files {
		there[f.name] = true
	}
	for _, f := range files {
		for dir := path.Dir(f.name); !there[dir]; dir = path.Dir(dir) {
			there[dir] = true
			files = append(files, file{name: dir, mode: fs.ModeDir | 0o755})
		}
	}
	slices.SortFunc(files, func(a, b file) int { return bytes.Compare([]byte(a.name), []byte(b.name)) })
	w := tar.NewWriter(to)
	for _, f := range files {
		h := &tar.Header{Typeflag: tar.TypeReg, Name: f.name, Mode: int64(f.mode.Perm()), Uid: f.uid, Size: int64(len(f.content)), ModTime: time.Unix(0, 0)}
		if f.mode.IsDir() {
			h.Typeflag, h.Name = tar.TypeDir, f.name+"/"
		}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		if _, err := w.Write(f.content); err != nil {
			return err
		}
	}
	return w.Close()
}

func (a *archive) write(name string, index manifest, docker []dockerImage) error {
	files := []file{{name: "oci-layout", mode: 0o644, content: []byte(`{"imageLayoutVersion":"1.0.0"}`)}}
	for blob, content := range a.blobs {
		files = append(files, file{name: blob, mode: 0o644, content: content})
	}
	for name, v := range map[string]any{"index.json": index, "manifest.json": docker} {
		b, err := json.Marshal(v)
		if err != nil {
			return err
		}
		files = append(files, file{name: name, mode: 0o644, content: b})
	}
	var b bytes.Buffer
	if err := writeTar(&b, files); err != nil {
		return err
	}
	return os.WriteFile(name, b.Bytes(), 0o644)
}
