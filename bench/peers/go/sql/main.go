// The routes of bench/http/web_sql.c on net/http and pgx, with as many connections. Arguments: the database's URI, the address.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"os"
	"sync/atomic"

	"github.com/jackc/pgx/v4/pgxpool"
)

const rowCount, queries, stride = 10000, 20, 7919

type world struct {
	ID     int64 `json:"id"`
	Number int64 `json:"number"`
}

var (
	pool  *pgxpool.Pool
	count int64
	ctx   = context.Background()
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func drawID() int64 {
	return atomic.AddInt64(&count, 1)*stride%rowCount + 1
}

func readRow(id int64) (row world) {
	must(pool.QueryRow(ctx, "SELECT id, number FROM world WHERE id = $1", id).Scan(&row.ID, &row.Number))
	return row
}

func readMany(updates bool) []world {
	list := make([]world, queries)
	for i := range list {
		list[i] = readRow(drawID())
		if updates {
			_, err := pool.Exec(ctx, "UPDATE world SET number = $1 WHERE id = $2", drawID(), list[i].ID)
			must(err)
		}
	}
	return list
}

func readRange() (list []world) {
	rows, err := pool.Query(ctx, "SELECT id, number FROM world WHERE id > $1 ORDER BY id LIMIT 100", drawID()/2)
	must(err)
	var row world
	for rows.Next() {
		must(rows.Scan(&row.ID, &row.Number))
		list = append(list, row)
	}
	must(rows.Err())
	return list
}

func route(path string, result func() interface{}) {
	http.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(result())
	})
}

func main() {
	var err error
	pool, err = pgxpool.Connect(ctx, os.Args[1]+"?pool_max_conns=16")
	must(err)
	http.HandleFunc("/hello/world", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("hello, world")) })
	route("/query", func() interface{} { return readRow(drawID()) })
	route("/many/queries", func() interface{} { return readMany(false) })
	route("/many/updates", func() interface{} { return readMany(true) })
	route("/rows", func() interface{} { return readRange() })
	must(http.ListenAndServe(os.Args[2], nil))
}
