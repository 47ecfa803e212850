// A server on port 9000 that counts seconds in a file, and answers each connection with the count.
//
// With -skip-sync it has a planted defect: it renames the new file without a sync, so a power loss can leave a file
// that the next start refuses.
package main

import (
	"flag"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"
)

const (
	path   = "/data/count"
	format = "count %d\n"
)

var (
	check    = flag.Bool("check", false, "ask the running server, as a health check")
	skipSync = flag.Bool("skip-sync", false, "plant the defect")
)

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "fatal:", err)
		os.Exit(1)
	}
}

func load() (count int64) {
	text, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return 0
	}
	must(err)
	if _, err := fmt.Sscanf(string(text), format, &count); err != nil {
		must(fmt.Errorf("%s is damaged: %w", path, err))
	}
	return count
}

func store(count int64) {
	file, err := os.Create(path + ".new")
	must(err)
	_, err = fmt.Fprintf(file, format, count)
	must(err)
	if !*skipSync {
		must(file.Sync())
	}
	must(file.Close())
	must(os.Rename(file.Name(), path))
	folder, err := os.Open("/data")
	must(err)
	must(folder.Sync())
	must(folder.Close())
}

func main() {
	flag.Parse()
	var count int64
	if *check {
		connection, err := net.Dial("tcp", "127.0.0.1:9000")
		must(err)
		_, err = fmt.Fscanf(connection, format, &count)
		must(err)
		return
	}

	count = load()
	listener, err := net.Listen("tcp", ":9000")
	must(err)
	go func() {
		for range time.Tick(time.Second) {
			store(atomic.AddInt64(&count, 1))
		}
	}()
	for {
		connection, err := listener.Accept()
		must(err)
		fmt.Fprintf(connection, format, atomic.LoadInt64(&count))
		connection.Close()
	}
}
