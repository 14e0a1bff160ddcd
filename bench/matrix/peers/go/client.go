// client.go - loads web.c or web.go over SIZE connections, and prints the CPU time that the server, $BENCH_OTHER_PID, takes for
// one request. If MILLISECONDS is 0, each connection sends only one request after its warm-up.
package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
)

const (
	plain, logged, secure = "BENCH_PLAIN_PORT", "BENCH_LOGGED_PORT", "BENCH_SECURE_PORT"
	million, large        = 1000000, 16 << 20
	closing               = "Connection: close\r\n"
	upgrade               = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
	// Of a frame's first two bytes (RFC 6455, 5.2).
	opText, opBinary   = 1, 2
	final, masked      = 0x80, 0x80
	length16, length64 = 126, 127
)

type load struct {
	port    string // the name of its environment variable
	count   int    // for each connection
	request string // of HTTP, or a WebSocket frame
}

type client struct {
	net.Conn
	input *bufio.Reader
}

func get(path, headers string) string {
	return "GET " + path + " HTTP/1.1\r\nHost: h\r\n" + headers + "\r\n"
}

func post(path, kind, body string) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: h\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n", path, kind, len(body)) + body
}

func multipart(content string) string {
	const boundary = "----WebKitFormBoundary7MA4YWxkTrZu0gW"
	const disposition = "Content-Disposition: form-data; name=\"f\"; filename=\"f\"\r\n"
	body := "--" + boundary + "\r\n" + disposition + "\r\n" + content + "\r\n--" + boundary + "--\r\n"
	return post("/multipart", "multipart/form-data; boundary="+boundary, body)
}

// frame takes a payload of less than 126 bytes, or of at least 64 KiB. Its mask is 0.
func frame(opcode byte, payload string) string {
	head := []byte{final | opcode, masked | byte(len(payload))}
	if len(payload) >= length16 {
		head = binary.BigEndian.AppendUint64([]byte{final | opcode, masked | length64}, uint64(len(payload)))
	}
	return string(head) + "\x00\x00\x00\x00" + payload
}

func allLoads() map[string]load {
	const raw, form = "application/octet-stream", "application/x-www-form-urlencoded"
	buffer := make([]byte, large)
	must(rand.New(rand.NewSource(1)).Read(buffer))
	noise, headers := string(buffer), "Cookie: a=b; session=c\r\n"
	for i := 0; i < 60; i++ {
		headers += fmt.Sprintf("X-Header-%d: %s\r\n", i, strings.Repeat("v", 60))
	}
	upload := post("/upload", raw, noise)
	return map[string]load{
		"hello":             {plain, 500, get("/hello", "")},
		"hello_logged":      {logged, 500, get("/hello", "")},
		"connect":           {plain, 100, get("/hello", closing)},
		"connect_tls":       {secure, 20, get("/hello", closing)},
		"route_500":         {plain, 500, get("/api/v1/kind599/7/parts", "")},
		"headers_60":        {plain, 300, get("/headers", headers)},
		"body_10k":          {plain, 300, post("/body", raw, noise[:10000])},
		"body_1m":           {plain, 15, post("/body", raw, noise[:million])},
		"upload_16m":        {plain, 2, upload},
		"upload_16m_tls":    {secure, 1, upload},
		"form_1m":           {plain, 3, post("/form", form, "text="+strings.Repeat("some+words%2C+", million/14))},
		"multipart_16m":     {plain, 1, multipart(noise)},
		"multipart_csv_16m": {plain, 1, multipart(strings.Repeat("1234567,19.99,EUR\r\n", large/19))},
		"respond_30k":       {plain, 300, get("/bytes/30000", "")},
		"respond_200k":      {plain, 100, get("/bytes/200000", "")},
		"respond_1m":        {plain, 25, get("/bytes/1000000", "")},
		"respond_1m_tls":    {secure, 15, get("/bytes/1000000", "")},
		"file_16m_tls":      {secure, 1, get("/file", "")},
		"rows_10":           {plain, 300, get("/rows/10", "")},
		"rows_1000":         {plain, 30, get("/rows/1000", "")},
		"events_10":         {plain, 100, get("/events/10", closing)},
		"events_1000":       {plain, 5, get("/events/1000", closing)},
		"ws_100":            {plain, 500, frame(opText, strings.Repeat("x", 100))},
		"ws_1m":             {plain, 15, frame(opBinary, noise[:million])},
		"ws_cyrillic_1m":    {plain, 5, frame(opText, strings.Repeat("обычный текст ", million/26))},
	}
}

func (l load) isWebSocket() bool {
	return l.request[0]&final != 0
}

func (l load) dial() client {
	connection := must(net.Dial("tcp", loopback(l.port)))
	if l.port == secure {
		connection = tls.Client(connection, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	}
	c := client{connection, bufio.NewReaderSize(connection, 1<<16)}
	if l.isWebSocket() {
		must(io.WriteString(c, get("/socket", upgrade)))
		c.readResponse(http.StatusSwitchingProtocols)
	}
	return c
}

func (c client) readResponse(status int) {
	response := must(http.ReadResponse(c.input, nil))
	if response.StatusCode != status {
		panic(response.Status)
	}
	must(io.Copy(io.Discard, response.Body))
}

func (c client) readMessage() {
	for isFinal := false; !isFinal; {
		var extended [8]byte
		isFinal = must(c.input.ReadByte())&final != 0
		length := must(c.input.ReadByte())
		switch length {
		case length16:
			must(io.ReadFull(c.input, extended[6:]))
		case length64:
			must(io.ReadFull(c.input, extended[:]))
		default:
			extended[7] = length
		}
		must(c.input.Discard(int(binary.BigEndian.Uint64(extended[:]))))
	}
}

// run sends count requests over each connection, and replaces a connection after each request that closes it.
func (l load) run(clients []client, count int) {
	request, closes := []byte(l.request), strings.HasSuffix(l.request, closing+"\r\n")
	var group sync.WaitGroup
	group.Add(len(clients))
	for i := range clients {
		go func(c *client) {
			defer group.Done()
			for left := count; left > 0; left-- {
				if c.Conn == nil {
					*c = l.dial()
				}
				must(c.Write(request))
				if l.isWebSocket() {
					c.readMessage()
				} else {
					c.readResponse(http.StatusOK)
				}
				if closes {
					c.Close()
					*c = client{}
				}
			}
		}(&clients[i])
	}
	group.Wait()
}

func measureServer() {
	server, loads := must(strconv.Atoi(os.Getenv("BENCH_OTHER_PID"))), allLoads()
	for _, row := range rows {
		l, clients := loads[row], make([]client, size)
		if rowNs == 0 {
			l.count = 1
		}
		l.run(clients, 1)
		begin := cpuNs(server)
		l.run(clients, l.count)
		fmt.Printf("%s %.0f\n", row, (cpuNs(server)-begin)/float64(size*l.count))
		for _, c := range clients {
			if c.Conn != nil {
				c.Close()
			}
		}
	}
}

func init() { programs["client"] = measureServer }
