package sharedflags

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/internal/bom"
)

// maxFile limits the files of queries, tokens and trace IDs.
const maxFile = 8 << 20

// Query is a query, or the file that has it. Text has its default when the flags are registered.
type Query struct{ Text, File string }

// Register adds the flags. help says what the command does with the query.
func (q *Query) Register(f *pflag.FlagSet, help string) {
	f.StringVar(&q.Text, "query", q.Text, help)
	f.StringVar(&q.File, "query-file", "", "file with the query; - is standard input")
}

// Read returns the query, from the file if there is one.
func (q *Query) Read(stdin io.Reader) (string, error) {
	if q.File == "" {
		return q.Text, nil
	}
	text, err := ReadFile(q.File, stdin)
	if err != nil {
		return "", fmt.Errorf("--query-file: %w", err)
	}
	return text, nil
}

// ReadFile returns the text of a file, which must not be blank. The name - means stdin, unless that is nil. It decodes
// UTF-16, which Windows tools write.
func ReadFile(name string, stdin io.Reader) (string, error) {
	in := stdin
	if name != "-" || stdin == nil {
		f, err := os.Open(name)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, maxFile+1))
	if err != nil {
		return "", err
	}
	if len(b) > maxFile {
		return "", fmt.Errorf("%s is larger than 8 MiB", name)
	}
	text := string(bom.Decode(b))
	if strings.TrimSpace(text) == "" {
		return "", fmt.Errorf("%s is empty", name)
	}
	return text, nil
}
