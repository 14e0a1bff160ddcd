// main.go ADDRESS - the routes of bench/http/web.c on net/http and gorilla/websocket, for scripts/bench-http.
//
// It limits the time of a client. It has no metrics, and no time limit for a route: http.TimeoutHandler would cost a
// goroutine for each request. As in that package's example of a chat, each socket has a queue and a goroutine that
// writes, so that a slow reader delays no other.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

const (
	clientLimit   = 30 * time.Second
	pieceBytes    = 64 << 10
	downloadBytes = 1 << 30
	queueLength   = 16
)

var (
	roomLock sync.Mutex
	room     = map[chan []byte]bool{}
)

// An error of a write means that the client has left.
func plaintext(response http.ResponseWriter, _ *http.Request) {
	response.Header().Set("Content-Type", "text/plain")
	_, _ = io.WriteString(response, "hello, world")
}

func write(connection *websocket.Conn, queue chan []byte) {
	defer connection.Close()
	for text := range queue {
		_ = connection.SetWriteDeadline(time.Now().Add(clientLimit))
		if connection.WriteMessage(websocket.TextMessage, text) != nil {
			return
		}
	}
}

func read(connection *websocket.Conn, queue chan []byte) {
	for {
		if _, _, failure := connection.ReadMessage(); failure != nil {
			break
		}
	}
	roomLock.Lock()
	delete(room, queue)
	roomLock.Unlock()
	close(queue)
}

func socket(answer http.ResponseWriter, request *http.Request) {
	upgrader := websocket.Upgrader{ReadBufferSize: 1024, WriteBufferSize: 1024}
	connection, failure := upgrader.Upgrade(answer, request, nil)
	if failure != nil {
		return
	}
	queue := make(chan []byte, queueLength)
	roomLock.Lock()
	room[queue] = true
	roomLock.Unlock()
	go write(connection, queue)
	go read(connection, queue)
}

func push(answer http.ResponseWriter, request *http.Request) {
	text, _ := io.ReadAll(request.Body)
	roomLock.Lock()
	for queue := range room {
		select {
		case queue <- text:
		default:
		}
	}
	roomLock.Unlock()
	answer.WriteHeader(http.StatusNoContent)
}

func data(answer http.ResponseWriter, request *http.Request) {
	if request.Method == http.MethodPut {
		_, _ = io.Copy(io.Discard, request.Body)
		answer.WriteHeader(http.StatusNoContent)
		return
	}
	piece := make([]byte, pieceBytes)
	for i := 0; i < downloadBytes/pieceBytes; i++ {
		_, _ = answer.Write(piece)
	}
}

func export(response http.ResponseWriter, _ *http.Request) {
	response.Header().Set("Content-Type", "text/csv")
	for i := 0; i < 1000; i++ {
		_, _ = io.WriteString(response, "1234567,a row of an export,19.99,EUR,ok\n")
	}
}

func main() {
	http.HandleFunc("/plaintext", plaintext)
	http.HandleFunc("/socket", socket)
	http.HandleFunc("/push", push)
	http.HandleFunc("/data", data)
	http.HandleFunc("/export", export)
	http.Handle("/files/", http.StripPrefix("/files/", http.FileServer(http.Dir("."))))
	server := http.Server{Addr: os.Args[1], ReadTimeout: clientLimit, WriteTimeout: clientLimit}
	log.Fatal(server.ListenAndServe())
}
