// Command withs3 runs Clew on an S3 server of its own, for trying it out: the one
// that the tests use. Arguments go to clew run. make run S3=1 builds Clew, and calls it.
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
		var exit *exec.ExitError
		if !errors.As(err, &exit) { // else clew has said why
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(1)
	}
}

// restart is when the S3 server is started again if it ends by itself.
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
	// An interrupt of the terminal reaches clew too, which then uploads what it has.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM)
	return clew.Run()
}

// dataDir returns the folder that arguments of clew run name, where the server keeps
// its buckets too.
func dataDir(args []string) string {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.ParseErrorsAllowlist.UnknownFlags = true
	f.Usage = func() {} // clew has its own
	dir := f.String("data-dir", "clew-data", "")
	_ = f.Parse(args) // what is wrong with them clew says
	return *dir
}
