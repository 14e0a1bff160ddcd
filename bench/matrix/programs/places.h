/* places.h - the table that sql.c and its peers fill and read. */
#ifndef BENCH_MATRIX_PLACES_H
#define BENCH_MATRIX_PLACES_H

#define PLACES_CREATE \
    "CREATE TABLE places (id INTEGER PRIMARY KEY, name TEXT, lat DOUBLE PRECISION, visits INTEGER)"
#define PLACES_INSERT "INSERT INTO places VALUES ($1, $2, $3, $4)"
#define PLACES_ALL    "SELECT * FROM places"
#define PLACES_BY_KEY "SELECT * FROM places WHERE id = $1"
#define PLACE_NAME    "a name of a place"

static inline double place_latitude(long id)
{
    return 48 + (double)id / 7e5;
}

#endif
