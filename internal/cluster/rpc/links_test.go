package rpc_test

import (
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestLinksFollowAPeer(t *testing.T) {
	n := rpc.New(rpc.Options{MaxMessage: 1 << 20})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(n.ServerOptions()...)
	defer s.Stop()
	links := n.Links()
	defer links.Close()
	isBroken := func() bool { return len(links.Broken([]string{l.Addr().String()})) == 1 }

	testwait.Until(t, "a peer that does not answer is broken", isBroken)
	go func() { _ = s.Serve(l) }()
	testwait.Until(t, "it is reached", func() bool { return !isBroken() })
	s.Stop()
	testwait.Until(t, "it is broken again", isBroken)
}
