// The routes of bench/http/web_sql.c on net/http and pgx, with as many connections. Arguments: the database's URI, the address.
//
// As in Engset, clients and queries have timeouts. The queries of a request share one context, which is cheaper than one each.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v4/pgxpool"
)

const firstID, rowCount, queries, stride = 100001, 10000, 20, 7919
const timeout = 30 * time.Second

type greeting struct {
	Message string `json:"message"`
}

type world struct {
	ID     int64 `json:"id"`
	Number int64 `json:"number"`
}

var (
	pool  *pgxpool.Pool
	count int64
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func drawID() int64 {
	return atomic.AddInt64(&count, 1)*stride%rowCount + firstID
}

func readRow(ctx context.Context, id int64) (row world) {
	must(pool.QueryRow(ctx, "SELECT id, number FROM world WHERE id = $1", id).Scan(&row.ID, &row.Number))
	return row
}

func readMany(ctx context.Context, updates bool) []world {
	list := make([]world, queries)
	for i := range list {
		list[i] = readRow(ctx, drawID())
		if updates {
			_, err := pool.Exec(ctx, "UPDATE world SET number = $1 WHERE id = $2", drawID(), list[i].ID)
			must(err)
		}
	}
	return list
}

func readRange(ctx context.Context) (list []world) {
	rows, err := pool.Query(ctx, "SELECT id, number FROM world WHERE id > $1 ORDER BY id LIMIT 100", (firstID+drawID())/2)
	must(err)
	var row world
	for rows.Next() {
		must(rows.Scan(&row.ID, &row.Number))
		list = append(list, row)
	}
	must(rows.Err())
	return list
}

func transact(ctx context.Context) (row world) {
	name := "item-" + strconv.FormatInt(drawID(), 10)
	tx, err := pool.Begin(ctx)
	must(err)
	must(tx.QueryRow(ctx, "SELECT id, number FROM items WHERE name = $1", name).Scan(&row.ID, &row.Number))
	_, err = tx.Exec(ctx, "UPDATE items SET number = $1 WHERE name = $2", drawID(), name)
	must(err)
	must(tx.Commit(ctx))
	return row
}

func respond(w http.ResponseWriter, body interface{}) {
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(body)
}

func route(path string, result func(context.Context) interface{}) {
	http.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		respond(w, result(ctx))
	})
}

func main() {
	var err error
	pool, err = pgxpool.Connect(context.Background(), os.Args[1]+"?pool_max_conns=16")
	must(err)
	http.HandleFunc("/plaintext", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("hello, world")) })
	http.HandleFunc("/json", func(w http.ResponseWriter, _ *http.Request) { respond(w, greeting{"hello, world"}) })
	route("/query", func(ctx context.Context) interface{} { return readRow(ctx, drawID()) })
	route("/many/queries", func(ctx context.Context) interface{} { return readMany(ctx, false) })
	route("/many/updates", func(ctx context.Context) interface{} { return readMany(ctx, true) })
	route("/rows", func(ctx context.Context) interface{} { return readRange(ctx) })
	route("/transaction", func(ctx context.Context) interface{} { return transact(ctx) })
	server := http.Server{Addr: os.Args[2], ReadTimeout: timeout, WriteTimeout: timeout}
	must(server.ListenAndServe())
}
