/* http_routes.c - routes that test_http.py puts into routes.c of the template http, in front of its table. */

static void test_null(es_http *request)
{
    if (!api_query(request, "SELECT 1"))
        return;
    int *volatile nothing = NULL;
    api_reply(request, *nothing, 0);
}

static void test_jansson(es_http *request)
{
    json_t *volatile wild = (json_t *)16;
    api_reply(request, 200, json_integer_value(json_deep_copy(wild)));
}

static void test_double_free(es_http *request)
{
    char *volatile block = malloc(1);
    free(block);
    free(block);
    health_get(request);
}

/* The code after the conflict runs. It tries a query, which must do nothing, and one that bypasses the helper. */
static void test_conflict(es_http *request)
{
    FILE *file = fopen("leaked", "w");
    es_must(es_sql_query(&database, 10000, NULL, "BEGIN"));
    if (api_query(request, "INSERT INTO items (name, price) VALUES ('tea', 1)"))
        es_exit("there is no conflict");
    if (!api_query(request, "ROLLBACK"))
        es_exit("ROLLBACK has failed");
    if (api_query(request, "DELETE FROM items"))
        es_exit("a query has run after an error");
    es_must(es_sql_query(&database, 10000, NULL, "INSERT INTO items (name, price) VALUES ('noted', 0)"));
    api_reply(request, 200, "ignored");
    fclose(file);
}

static void test_loop(es_http *request)
{
    for (volatile bool goes_on = true; goes_on;)
        continue;
    health_get(request);
}

static _Atomic int hanging;

static void test_hang(void)
{
    hanging++;
    es_sleep(ES_INFINITY);
}

/* Runs the lines of the body as statements. `crash`, `refuse`, `unlimited` and `hang` do what they say. */
static void test_sql(es_http *request)
{
    es_bin body;
    if (es_http_try_body(request, &body) != ES_OK)
        return;
    char *lines = memcpy(es_alloc(body.size + 1), body.data, body.size);
    es_term rows = es_nil();
    for (const char *line; (line = strsep(&lines, "\n"));) {
        if (strcmp(line, "crash") == 0)
            abort();
        else if (strcmp(line, "refuse") == 0)
            es_http_error(request, 403, "refused");
        else if (strcmp(line, "unlimited") == 0)
            es_http_configure(request, .request_ms = ES_INFINITY);
        else if (strcmp(line, "hang") == 0)
            test_hang();
        else if (!api_fetch(request, &rows, line))
            return;
    }
    api_reply(request, 200, rows);
}

static void test_values(es_http *request)
{
    const char *sql =
        "SELECT CAST($5 AS TEXT) AS text, CAST($1 AS BIGINT) AS integer, CAST($4 AS TEXT) AS absent, "
        "CAST($2 AS DOUBLE PRECISION) AS real, CAST($3 AS BOOLEAN) AS truth";
    es_term rows;
    if (api_fetch(request, &rows, sql, INT64_MIN, 0.1, true, ES_SQL_NULL, es_http_query(request, "text")))
        api_reply(request, 200, rows);
}

static void test_fields(es_http *request)
{
    json_t *number, *truth, *again;
    if (!api_field(request, "number", JSON_REAL, &number) || !api_field(request, "truth", JSON_TRUE, &truth))
        return;
    if (!api_field(request, "number", JSON_REAL, &again) || again != number)
        es_exit("the body was parsed again");
    const bool is_true = json_is_true(truth);
    api_reply(request, 200, ES_LIST(json_number_value(number), is_true));
}

static void test_echo(es_http *request)
{
    es_bin body;
    if (es_http_try_body(request, &body) != ES_OK)
        return;
    api_reply(request, 200,
              ES_LIST(es_http_param(request, "word"), api_nullable(es_http_query(request, "a b")),
                      api_nullable(es_http_header(request, "empty")),
                      api_nullable(es_http_header(request, "name")), body));
}

static int64_t test_number(es_http *request)
{
    return strtoll(es_http_param(request, "number"), NULL, 10);
}

static void test_text(es_http *request)
{
    const size_t size = (size_t)test_number(request);
    const char *text = memset(es_alloc(size + 1), 'x', size);
    es_http_respond(request, 200, es_http_query(request, "type") ?: "text/plain", text);
}

static void test_status(es_http *request)
{
    api_reply(request, (int)test_number(request), ES_SQL_NULL);
}

ES_ATOMS(request_ms);

/* A new connection reads the setting. */
static void test_limit(es_http *request)
{
    es_must(es_application_set_env("web_shop", request_ms, test_number(request)));
    es_http_respond(request, 204, NULL, "");
}

static void test_node(es_http *request)
{
    es_node_info info;
    es_node_info_get(&info);
    api_reply(request, 200,
              ES_MAP("processes", info.processes, "stranded", info.stranded, "hanging", (int)hanging));
}
