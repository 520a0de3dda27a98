// Command release builds Clew's release artifacts from the current source tree: binaries for several
// platforms, Linux packages and a container image, each with an SBOM and third-party licences. It needs only
// Go, not a container engine, and the same commit gives the same bytes. make release and make image run this
// command.
//
// The image is not built with ko, which puts the binary in /ko-app on top of an existing base image. ko cannot add a
// writable /data, a volume or ports, so that base would still have to be built. Its SBOM is SPDX, and Clew's is CycloneDX.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

const usage = `usage: release binaries|image|tree [flags]

binaries  programs and packages with their checksums, bills of materials and licences
image     an archive of an OCI image
tree      the files of the image for one platform, as a folder
`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", strings.ReplaceAll(err.Error(), "\n", "\nrelease: "))
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("nothing to make\n%s", usage)
	}
	verbs := map[string]struct {
		platforms string
		make      func(context.Context, *source, []platform, string) error
	}{
		"binaries": {"linux/amd64,linux/arm64,darwin/amd64,darwin/arm64", writeBinaries},
		"image":    {"linux/amd64,linux/arm64", writeImage},
		"tree":     {"", writeTree},
	}
	verb, ok := verbs[args[0]]
	if !ok {
		return fmt.Errorf("cannot make %q\n%s", args[0], usage)
	}
	f := flag.NewFlagSet("release "+args[0], flag.ExitOnError)
	out := f.String("o", "", "output directory; existing files with the same names are replaced")
	version := f.String("version", "", "version that clew reports; by default the one in the source")
	list := f.String("platforms", verb.platforms, "comma-separated target platforms, such as linux/amd64")
	_ = f.Parse(args[1:]) // exits on error
	if *out == "" || f.NArg() > 0 {
		return errors.New("want -o FOLDER, and no arguments but flags")
	}
	platforms, err := parsePlatforms(*list)
	if err != nil {
		return err
	}
	src, err := findSource(ctx, *version)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(*out, 0o755); err != nil {
		return err
	}
	return verb.make(ctx, src, platforms, *out)
}
