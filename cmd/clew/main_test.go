package main

import (
	"os"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/nometadata"
)

func TestMain(m *testing.M) {
	nometadata.Install()
	os.Exit(m.Run())
}
