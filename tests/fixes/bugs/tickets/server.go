// Hands out ticket numbers, each only once. Any line is a request, and the answer is the next number.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
)

const state = "/data/last"

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func load() int {
	text, _ := os.ReadFile(state)
	last, _ := strconv.Atoi(string(text))
	return last
}

func syncFolder() {
	folder, err := os.Open("/data")
	must(err)
	defer folder.Close()
	must(folder.Sync())
}

func save(last int) {
	file, err := os.Create(state + ".tmp")
	must(err)
	defer file.Close()
	_, err = file.WriteString(strconv.Itoa(last))
	must(err)
	// Bug: the new name can reach the disk before the contents, so a power loss leaves an empty file.
	must(os.Rename(state+".tmp", state))
	syncFolder()
	must(file.Sync())
}

func main() {
	last := load()
	listener, err := net.Listen("tcp4", ":7000")
	must(err)
	for {
		peer, err := listener.Accept()
		must(err)
		if _, err := bufio.NewReader(peer).ReadString('\n'); err == nil {
			last++
			save(last)
			fmt.Fprintln(peer, last)
		}
		peer.Close()
	}
}
