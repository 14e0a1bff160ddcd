// bytes.go - the rows of bytes.c, children.c and fetch.c, and the server that both HTTP clients call.
package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

func measureFiles() {
	file := must(os.Create("data.bin"))
	must(file.Write(data[:size]))
	repeat("file_pwrite", 1, func() { must(file.WriteAt(data[:size], 0)) })
	repeat("file_pread", 1, func() { must(file.ReadAt(data[:size], 0)) })
	repeat("file_stat", 1, func() { must(os.Stat("data.bin")) })
	repeat("file_read_all", 1, func() { must(os.ReadFile("data.bin")) })
}

func measureReadLine() {
	pair := must(syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK, 0))
	from, to := os.NewFile(uintptr(pair[0]), "from"), os.NewFile(uintptr(pair[1]), "to")
	lines := bytes.Repeat([]byte(strings.Repeat("x", size-1)+"\n"), len(data)/size)
	go func() {
		for err := error(nil); err == nil; {
			_, err = to.Write(lines)
		}
	}()
	scanner := bufio.NewScanner(from)
	scanner.Buffer(nil, len(data))
	for _, row := range []string{"read_line", "read_line_into_1m"} {
		repeat(row, 1, func() {
			scanner.Scan()
			check(scanner.Err())
			copy(data, scanner.Bytes())
		})
	}
}

// serveTLS replies with one byte to each SIZE bytes.
func serveTLS(listener net.Listener) {
	buffer := make([]byte, size)
	for {
		connection := must(listener.Accept())
		for {
			if _, err := io.ReadFull(connection, buffer); err != nil {
				break
			}
			must(connection.Write(buffer[:1]))
		}
		connection.Close()
	}
}

func measureTLS() {
	config := &tls.Config{
		Certificates:           []tls.Certificate{must(tls.LoadX509KeyPair("cert.pem", "key.pem"))},
		RootCAs:                x509.NewCertPool(),
		ServerName:             "localhost",
		SessionTicketsDisabled: true,
		CurvePreferences:       []tls.CurveID{tls.X25519},
	}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile("cert.pem")))
	listener := must(tls.Listen("tcp", "127.0.0.1:0", config))
	go serveTLS(listener)
	repeat("tls_handshake", 1, func() {
		connection := must(tls.Dial("tcp", listener.Addr().String(), config))
		check(connection.CloseWrite())
		must(io.ReadAll(connection))
		connection.Close()
	})
	connection, reply := must(tls.Dial("tcp", listener.Addr().String(), config)), []byte{0}
	repeat("tls_transfer", 1, func() {
		must(connection.Write(data[:size]))
		must(connection.Read(reply))
	})
}

func measureBytes() {
	if wants("file") {
		measureFiles()
	}
	if wants("read_line") {
		measureReadLine()
	}
	if wants("tls") {
		measureTLS()
	}
}

func runChildren() {
	for i := 0; i < size; i++ {
		check(exec.Command("/bin/true").Run())
	}
}

func serveOrigin() {
	check(http.ListenAndServe(loopback("BENCH_PORT"), http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		response.Header().Set("Content-Type", "text/plain")
		response.Header().Set("Content-Length", strconv.Itoa(size))
		must(response.Write(data[:size]))
	})))
}

func measureFetch() {
	url := "http://" + loopback("BENCH_PORT") + "/"
	repeat("fetch", 1, func() {
		response := must(http.Get(url))
		must(io.ReadFull(response.Body, make([]byte, size)))
		check(response.Body.Close())
	})
}

func init() {
	programs["bytes"] = measureBytes
	programs["children"] = runChildren
	programs["origin"] = serveOrigin
	programs["fetch"] = measureFetch
}
