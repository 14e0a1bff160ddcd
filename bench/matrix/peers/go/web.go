//go:build go1.22

// web.go - the routes of web.c, with net/http and gorilla/websocket.
//
// Without a module, ServeMux would keep the patterns of Go 1.20.
//
//go:debug httpmuxgo121=0
package main

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/gorilla/websocket"
)

const chunkBytes = 64 << 10

func countOf(request *http.Request) int {
	return must(strconv.Atoi(request.PathValue("count")))
}

// hello returns a handler that does the work, and then responds.
func hello(work func(*http.Request)) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		work(request)
		response.Header().Set("Content-Type", "text/plain")
		must(io.WriteString(response, "hello"))
	}
}

func readHeaders(request *http.Request) {
	for _, name := range []string{"Authorization", "Accept", "Origin", "X-Tenant", "If-None-Match"} {
		request.Header.Get(name)
	}
	must(request.Cookie("session"))
}

// drain hides the ReadFrom method of io.Discard, which would use a smaller buffer.
func drain(from io.Reader) {
	must(io.CopyBuffer(struct{ io.Writer }{io.Discard}, from, make([]byte, chunkBytes)))
}

func readParts(request *http.Request) {
	parts := must(request.MultipartReader())
	for part, err := parts.NextPart(); err == nil; part, err = parts.NextPart() {
		drain(part)
	}
}

func bytesGet(response http.ResponseWriter, request *http.Request) {
	response.Header().Set("Content-Type", "text/plain")
	response.Header().Set("Content-Length", request.PathValue("count"))
	must(response.Write(data[:countOf(request)]))
}

func rowsGet(response http.ResponseWriter, request *http.Request) {
	response.Header().Set("Content-Type", "text/csv")
	for left := countOf(request); left > 0; left-- {
		must(io.WriteString(response, "1234567,a row of an export,19.99,EUR,ok\n"))
	}
}

func eventsGet(response http.ResponseWriter, request *http.Request) {
	response.Header().Set("Content-Type", "text/event-stream")
	for left := countOf(request); left > 0; left-- {
		must(io.WriteString(response, "event: price\ndata: {\"symbol\":\"ACME\",\"price\":19.99}\n\n"))
		response.(http.Flusher).Flush()
	}
}

func socketGet(response http.ResponseWriter, request *http.Request) {
	connection := must((&websocket.Upgrader{}).Upgrade(response, request, nil))
	defer connection.Close()
	for kind, message, err := connection.ReadMessage(); err == nil; kind, message, err = connection.ReadMessage() {
		check(connection.WriteMessage(kind, message))
	}
}

func routes() *http.ServeMux {
	mux, nothing := http.NewServeMux(), func(*http.Request) {}
	mux.Handle("GET /hello", hello(nothing))
	for i := 100; i < 600; i++ {
		mux.Handle(fmt.Sprintf("GET /api/v1/kind%d/{id}/parts", i), hello(nothing))
	}
	mux.Handle("GET /headers", hello(readHeaders))
	mux.Handle("POST /upload", hello(func(request *http.Request) { drain(request.Body) }))
	mux.Handle("POST /body", hello(func(request *http.Request) { must(io.ReadAll(request.Body)) }))
	mux.Handle("POST /form", hello(func(request *http.Request) { request.FormValue("text") }))
	mux.Handle("POST /multipart", hello(readParts))
	mux.HandleFunc("GET /bytes/{count}", bytesGet)
	mux.HandleFunc("GET /rows/{count}", rowsGet)
	mux.HandleFunc("GET /events/{count}", eventsGet)
	mux.HandleFunc("GET /socket", socketGet)
	mux.HandleFunc("GET /file", func(response http.ResponseWriter, request *http.Request) {
		http.ServeFile(response, request, "large.bin")
	})
	return mux
}

func withAccessLog(handler http.Handler) http.HandlerFunc {
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	return func(response http.ResponseWriter, request *http.Request) {
		begin := time.Now()
		handler.ServeHTTP(response, request)
		log.Info("request", "peer", request.RemoteAddr, "method", request.Method, "path", request.URL.Path, "status", 200,
			"bytes", 5, "ms", time.Since(begin).Milliseconds())
	}
}

// serveWeb opens the plain port last, so that it shows when all are open.
func serveWeb() {
	mux := routes()
	go http.Serve(must(net.Listen("tcp", loopback("BENCH_LOGGED_PORT"))), withAccessLog(mux))
	go http.ServeTLS(must(net.Listen("tcp", loopback("BENCH_SECURE_PORT"))), mux, "cert.pem", "key.pem")
	check(http.ListenAndServe(loopback("BENCH_PLAIN_PORT"), mux))
}

func init() { programs["web"] = serveWeb }
