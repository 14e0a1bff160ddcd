// json.go - the rows of json.c, with encoding/json.
package main

import (
	"encoding/json"
	"strings"
	"time"
)

type place struct {
	ID       int
	Name     string
	Open     bool
	Lat, Lon float64
}

func marshal[T any](row string, element func(int) T) {
	all := make([]T, size)
	for i := range all {
		all[i] = element(i)
	}
	repeat(row, size, func() { must(json.Marshal(all)) })
}

func measureJSON() {
	marshal("json_ints", func(i int) int { return i * 7919 % size * 1001 })
	marshal("json_floats", func(i int) float64 { return float64(i+1) / 7 })
	marshal("json_prices", func(i int) float64 { return float64(1999+i) / 100 })
	marshal("json_times", func(i int) time.Time { return time.UnixMicro(1700000000000000 + int64(i)*1000001).UTC() })
	marshal("json_rows", func(i int) place {
		return place{i, "a name of a place", true, 48 + float64(i)/7e5, 11 + float64(i)/3e5}
	})
	text := strings.Repeat("обычный текст ", size)
	blob := []byte(text)
	repeat("json_cyrillic", len(text), func() { must(json.Marshal(text)) })
	repeat("json_blob", len(blob), func() { must(json.Marshal(blob)) })
}

func init() { programs["json"] = measureJSON }
