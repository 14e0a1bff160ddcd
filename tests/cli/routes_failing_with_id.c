/* routes_failing_with_id.c - a route that test_routes.py adds to a new project: it logs, and then ends as its path says. */
static void end_get(es_http *request)
{
    const char *how = es_http_param(request, "how");
    es_log(ES_LOG_NOTICE, "client %s begins", es_http_param(request, "client"));
    if (strcmp(how, "crash") == 0)
        abort();
    if (strcmp(how, "timeout") == 0) {
        es_http_configure(request, .request_ms = 1);
        es_receive
            es_case(es_am_stop) {
            }
    }
    es_http_respond(request, strcmp(how, "error") == 0 ? 500 : 204, NULL, "");
}
