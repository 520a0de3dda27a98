// Package hash is clew hash, which hashes the tokens and passwords of the gateway's clients.
package hash

import (
	"bufio"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/bcrypt"
)

// NewCommand returns clew hash.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "hash", Short: "Hash a token or a password for the gateway's tenants.yaml",
		Long: `Hash a token or a password for the gateway's tenants.yaml, which stores only
hashes.`,
	}
	cmd.AddCommand(
		&cobra.Command{
			Use: "token", Short: "Hash the token on standard input; if that is empty, generate a token and print it too", Args: cobra.NoArgs,
			Example: `  clew hash token < token.txt`,
			RunE: func(cmd *cobra.Command, _ []string) error {
				token, err := firstLine(cmd.InOrStdin())
				if err != nil {
					return err
				}
				if token == "" {
					token = rand.Text()
					fmt.Fprintln(cmd.OutOrStdout(), "token: ", token)
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "sha256: %x\n", sha256.Sum256([]byte(token)))
				return err
			},
		},
		&cobra.Command{
			Use: "password", Short: "Hash the password on standard input", Args: cobra.NoArgs,
			Example: `  clew hash password < password.txt`,
			RunE: func(cmd *cobra.Command, _ []string) error {
				password, err := firstLine(cmd.InOrStdin())
				if err == nil && password == "" {
					err = errors.New("hash password: put the password on standard input")
				}
				if err != nil {
					return err
				}
				hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
				if err != nil {
					return fmt.Errorf("hash password: %w", err)
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "bcrypt: %s\n", hash)
				return err
			},
		},
	)
	return cmd
}

// firstLine reads one line and strips the line ending.
func firstLine(r io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(r, 64<<10)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	return strings.TrimRight(line, "\r\n"), nil
}
