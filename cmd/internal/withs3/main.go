// Command withs3 runs Clew against a local S3 server, for experiments. The server is the one that the
// tests use. Arguments are passed to clew run. make run S3=1 builds Clew and runs this command.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/storage/backend/s3test"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		if _, ok := errors.AsType[*exec.ExitError](err); !ok { // otherwise clew has already printed the error
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(1)
	}
}

// restart is the delay before the S3 server is restarted after an unexpected exit.
const restart = 10 * time.Second

// program is what make build builds.
const program = "build/clew"

func run(args []string) error {
	data := filepath.Join(dataDir(args), "s3")
	fmt.Fprintln(os.Stderr, "starting an S3 server; the first time it is built, which takes a minute or more")
	s, stop, err := s3test.Supervise(data, "clew", "", restart, func(line string) { fmt.Fprintln(os.Stderr, "s3:", line) })
	if err != nil {
		return err
	}
	defer stop.Close()
	fmt.Fprintf(os.Stderr, "bucket %s at %s, data in %s\n", s.Bucket, s.Endpoint, data)
	clew := exec.Command(program, append([]string{
		"--set", "storage.backend=s3", "--set", "storage.s3.endpoint=" + s.Endpoint, "--set", "storage.s3.bucket=" + s.Bucket, "--set", "storage.s3.region=" + s.Region,
		"--set", "storage.s3.access_key_id=" + s.AccessKey, "--set", "storage.s3.secret_access_key=" + s.SecretKey}, args...)...)
	clew.Stdin, clew.Stdout, clew.Stderr = os.Stdin, os.Stdout, os.Stderr
	// Ignore the terminal's interrupt here. It also reaches clew, which then uploads its data.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM)
	return clew.Run()
}

// dataDir returns the data directory that the arguments of clew run select. The S3 server keeps its
// buckets there too.
func dataDir(args []string) string {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.ParseErrorsAllowlist.UnknownFlags = true
	f.Usage = func() {} // clew prints its own usage
	dir := f.String("data-dir", "clew-data", "")
	_ = f.Parse(args) // clew reports invalid arguments
	return *dir
}
