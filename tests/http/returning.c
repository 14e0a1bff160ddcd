/* returning.c - the functions of a handler return, whatever its client does. The clock is virtual. A handler has 5 s,
 * and a client 30 s. */
#include "simulated_client.h"

ES_ATOMS(returned, cleaned);

#define POST(type, length) \
    "POST / HTTP/1.1\r\nHost: a\r\nContent-Type: " type "\r\nContent-Length: " length "\r\n\r\n"
#define MULTIPART "multipart/form-data; boundary=b"
#define FILE_PART "--b\r\nContent-Disposition: form-data; name=f; filename=g\r\n\r\n"

/* ---- the site: each story sets `action`, and gets its result and the status when it has returned ---- */

static int64_t (*action)(es_http *request);

static void route_any(es_http *request)
{
    const int64_t result = action(request);
    es_send(test, ES_TUPLE(returned, result, es_http_status(request)));
}

static void before(es_http *request)
{
    if (es_http_query(request, "reject"))
        es_http_error(request, 401, "no");
}

static void after(es_http *request, int status)
{
    if (status == 418)
        es_http_respond(request, 202, NULL, "replaced");
}

static void cleanup(es_http *request)
{
    if (es_http_query(request, "cleanup"))
        es_send(test, ES_TUPLE(cleaned, es_http_status(request)));
}

#define SITE                                                                                      \
    .listener = {.address = "127.0.0.1:0"}, .before = before, .after = after, .cleanup = cleanup, \
    .body_bytes_max = 200, .ping_ms = ES_INFINITY, ES_ROUTES({"/{path...}", route_any})
ES_HTTP(web, SITE);
ES_HTTP(patient, SITE, .grace_ms = 2 * SECOND);
ES_HTTP(impatient, SITE, .grace_ms = 1);
ES_HTTP(endless, SITE, .grace_ms = ES_INFINITY);

static int ask_for(int64_t (*function)(es_http *request), const char *request)
{
    action = function;
    return ask(request);
}

static void expect_returned(int64_t expected_result, int64_t expected_status)
{
    int64_t result = 1, status = 1;
    EXPECT(got_within(ES_TUPLE(returned, &result, &status), 60 * SECOND));
    EXPECT_INT(result, expected_result);
    EXPECT_INT(status, expected_status);
}

static void expect_rejected(int64_t (*function)(es_http *request), const char *request, es_err error,
                            int status)
{
    const int fd = ask_for(function, request);
    expect_returned(error, status);
    EXPECT_INT(hear_status(fd, SECOND), status);
}

/* ---- whole responses ---- */

static int64_t responds_often(es_http *request)
{
    EXPECT_INT(es_http_status(request), 0);
    es_http_respond(request, 201, NULL, "first");
    es_http_add_header(request, "A", "b");
    es_http_set_cookie(request, "a", "b", 1);
    es_http_configure(request, .request_ms = 1, .stops_with_client = true);
    es_http_error(request, 500, "second");
    es_http_respond_file(request, "/", "third");
    es_sleep(2 * SECOND);
    EXPECT_INT(es_http_try_add_header(request, "A", "b"), ES_ECLOSED);
    EXPECT_INT(es_http_try_write(request, "fourth"), ES_ECLOSED);
    return es_http_try_begin(request, 200, NULL);
}

SIMULATED_STORY(the_first_response_counts_and_is_sent_when_the_handler_has_returned, "")
{
    site_start(&web);
    const int fd = ask_for(responds_often, "");
    for (int i = 0; i < 2; i++) {
        say(fd, GET("/"));
        EXPECT_TEXT(hear(fd, SECOND), "");
        expect_returned(ES_ECLOSED, 201);
        const char *text = hear(fd, SECOND);
        EXPECT(strstr(text, " 201 "));
        EXPECT_TEXT(strstr(text, "\r\n\r\n"), "\r\n\r\nfirst");
    }
}

static int64_t responds_and_exits(es_http *request)
{
    es_http_error(request, 409, "first");
    es_http_respond(request, 200, NULL, "second");
    es_exit(es_am_shutdown);
}

SIMULATED_STORY(an_error_is_sent_even_if_the_code_after_it_exits, "")
{
    site_start(&web);
    EXPECT_INT(hear_status(ask_for(responds_and_exits, GET("/")), SECOND), 409);
}

static int64_t responds_and_crashes(es_http *request)
{
    const int status = (int)strtol(es_http_query(request, "status"), NULL, 10);
    es_http_set_cookie(request, "session", "a", 1);
    es_http_respond(request, status, NULL, "");
    es_exit(es_am_badarg);
}

SIMULATED_STORY(a_crash_after_a_response_turns_only_a_success_into_500, "")
{
    site_start(&web);
    const int fd = ask_for(responds_and_crashes, GET("/?cleanup&status=201"));
    const char *text = hear(fd, SECOND);
    EXPECT(strstr(text, " 500 "));
    EXPECT(!strstr(text, "session"));
    say(fd, GET("/?cleanup&status=399"));
    EXPECT_INT(hear_status(fd, SECOND), 500);
    say(fd, GET("/?cleanup&status=400"));
    EXPECT_INT(hear_status(fd, SECOND), 400);
    EXPECT(is_quiet());
}

static int64_t makes_tea(es_http *request)
{
    es_http_respond(request, 418, NULL, "tea");
    return 0;
}

SIMULATED_STORY(the_response_of_a_middleware_counts_and_cleanup_runs_last, "")
{
    site_start(&web);
    EXPECT_INT(hear_status(ask_for(makes_tea, GET("/?reject&cleanup")), SECOND), 401);
    EXPECT(got(ES_TUPLE(cleaned, 401)));
    EXPECT(is_quiet());
    EXPECT_INT(hear_status(ask(GET("/?cleanup")), SECOND), 202);
    es_receive {
        es_case(ES_TUPLE(returned, 0, 202)) {
        }
        es_case(ES_TUPLE(cleaned, ES_ANY))
            EXPECT(false);
    }
    EXPECT(got(ES_TUPLE(cleaned, 202)));
}

static int64_t redirects(es_http *request)
{
    return es_http_try_add_header(request, "Location", es_http_query(request, "to"));
}

static int64_t sets_cookie(es_http *request)
{
    return es_http_try_set_cookie(request, es_http_query(request, "to"), "a", 1);
}

static int64_t responds_with_type(es_http *request)
{
    es_http_respond(request, 200, es_http_query(request, "to"), "");
    return 0;
}

static int64_t serves_hidden_file(es_http *request)
{
    es_http_respond_file(request, "/", ".hidden");
    return 0;
}

SIMULATED_STORY(an_invalid_header_or_path_of_the_client_returns, "")
{
    site_start(&web);
    expect_rejected(redirects, GET("/?to=a%0Ab"), ES_EINVAL, 500);
    expect_rejected(sets_cookie, GET("/?to=a%0Ab"), ES_EINVAL, 500);
    expect_rejected(responds_with_type, GET("/?to=a%0Ab"), 0, 500);
    expect_rejected(serves_hidden_file, GET("/"), 0, 404);
}

/* ---- reading. Each function reads twice, since an error must not become the end of the input ---- */

static int64_t reads_body(es_http *request)
{
    es_bin body;
    const es_err error = es_http_try_body(request, &body);
    EXPECT_INT(es_http_try_body(request, &body), error);
    return error;
}

static int64_t reads_chunks(es_http *request)
{
    char byte;
    int64_t count;
    while ((count = es_http_try_read(request, &byte, 1)) > 0)
        continue;
    EXPECT_INT(es_http_try_read(request, &byte, 1), count);
    return count;
}

static int64_t reads_form(es_http *request)
{
    const char *value, *const *values;
    const es_err error = es_http_try_form(request, "a", &value);
    EXPECT_INT(es_http_try_form_values(request, "a", &values), error);
    return error;
}

static int64_t reads_upload(es_http *request)
{
    const es_http_upload *upload;
    es_err error = es_http_try_next_upload(request, &upload);
    if (error == ES_OK)
        error = (es_err)reads_chunks(request);
    EXPECT_INT(es_http_try_next_upload(request, &upload), error);
    EXPECT_INT(reads_form(request), error);
    return error;
}

static int64_t (*const readers[])(es_http *request) = {reads_body, reads_chunks, reads_form, reads_upload};

#define PARTIAL                                                                                       \
    "POST / HTTP/1.1\r\nHost: a\r\nContent-Type: " MULTIPART "\r\nTransfer-Encoding: chunked\r\n\r\n" \
    "99\r\n" FILE_PART "half of a file"

SIMULATED_STORY(a_client_that_leaves_or_stalls_gives_an_error_and_not_the_end_of_the_input, "")
{
    site_start(&web);
    for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
        const int fd = ask_for(readers[i], PARTIAL);
        es_sleep(SECOND);
        es_close(fd);
        expect_returned(ES_ECLOSED, 499);
        const int slow = ask(PARTIAL);
        expect_returned(ES_ECLOSED, 499);
        EXPECT_INT(hear_status(slow, SECOND), 408);
    }
}

SIMULATED_STORY(an_invalid_or_large_body_gives_its_error_and_its_status, "")
{
    site_start(&web);
    expect_rejected(reads_body, POST("a/b", "201"), ES_ELIMIT, 413);
    expect_rejected(reads_form, POST(MULTIPART, "201"), ES_ELIMIT, 413);
    expect_rejected(reads_form, POST("a/b", "1") "a", ES_EINVAL, 415);
    expect_rejected(reads_upload, POST("a/b", "1") "a", ES_EINVAL, 415);
    expect_rejected(reads_form, POST("application/x-www-form-urlencoded", "5") "a=%00", ES_EINVAL, 400);
    _Static_assert(sizeof FILE_PART "half" - 1 == 63, "the length below");
    expect_rejected(reads_form, POST(MULTIPART, "63") FILE_PART "half", ES_EINVAL, 400);
    expect_rejected(reads_upload, POST(MULTIPART, "63") FILE_PART "half", ES_EINVAL, 400);
}

static int64_t responds_and_reads(es_http *request)
{
    es_http_respond(request, 202, NULL, "");
    return reads_chunks(request);
}

SIMULATED_STORY(a_read_after_the_response_fails, "")
{
    site_start(&web);
    expect_rejected(responds_and_reads, POST("a/b", "1") "a", ES_ECLOSED, 202);
}

/* ---- streams ---- */

static int64_t streams_forever(es_http *request)
{
    es_err error = es_http_try_begin(request, 200, NULL);
    while (error == ES_OK) {
        es_sleep(SECOND);
        error = es_http_try_write(request, "more");
    }
    return error;
}

SIMULATED_STORY(a_stream_fails_for_head_and_when_its_client_leaves, "")
{
    site_start(&web);
    expect_rejected(streams_forever, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n", ES_ECLOSED, 200);
    const int fd = ask(GET("/"));
    EXPECT(strstr(hear(fd, 2 * SECOND), "more"));
    es_close(fd);
    expect_returned(ES_ECLOSED, 499);
}

static int64_t fails_in_stream(es_http *request)
{
    EXPECT_INT(es_http_try_begin(request, 200, NULL), ES_OK);
    es_http_respond(request, 201, NULL, "ignored");
    EXPECT_INT(es_http_try_write(request, "half"), ES_OK);
    es_http_error(request, atoi(es_http_query(request, "status")), "no data");
    return es_http_try_write(request, "rest");
}

static int64_t writes_too_much(es_http *request)
{
    es_http_add_header(request, "Content-Length", "2");
    EXPECT_INT(es_http_try_begin(request, 200, NULL), ES_OK);
    return es_http_try_write(request, "abc");
}

SIMULATED_STORY(an_error_in_a_stream_leaves_its_body_incomplete, "")
{
    site_start(&web);
    int fd = ask_for(fails_in_stream, GET("/?status=503"));
    expect_returned(ES_ECLOSED, 503);
    EXPECT_TEXT(strstr(hear(fd, SECOND), "\r\n\r\n"), "\r\n\r\n4\r\nhalf\r\n" END);
    fd = ask(GET("/?status=400"));
    expect_returned(ES_ECLOSED, 400);
    EXPECT_TEXT(strstr(hear(fd, SECOND), "\r\n\r\n"), "\r\n\r\n4\r\nhalf\r\n" END);
    fd = ask_for(writes_too_much, GET("/"));
    expect_returned(ES_ELIMIT, 500);
    EXPECT_TEXT(strstr(hear(fd, SECOND), "\r\n\r\n"), "\r\n\r\n" END);
}

static es_answer member_init(int *self, es_term args)
{
    (void)self, (void)args;
    return es_ok();
}

static es_answer member_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    EXPECT_EQUAL(request, "no call");
    return es_noreply();
}
ES_SERVER(member_server, int, .init = member_init, .call = member_call);

static int64_t accepts_socket(es_http *request)
{
    es_http_respond_websocket(request, &member_server, 0);
    es_http_respond_events(request, &member_server, 0);
    return 0;
}

static int64_t begins_events(es_http *request)
{
    es_http_respond_events(request, &member_server, 0);
    return 0;
}

SIMULATED_STORY(a_handler_continues_after_it_has_accepted_or_rejected_a_socket, "")
{
    site_start(&web);
    expect_rejected(accepts_socket, WEBSOCKET("a"), 0, 101);
    expect_rejected(accepts_socket, GET("/"), 0, 426);
    expect_rejected(accepts_socket, "GET / HTTP/1.1\r\nHost: a\r\nOrigin: http://b\r\n\r\n", 0, 403);
    expect_rejected(begins_events, GET("/"), 0, 200);
    expect_rejected(begins_events, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n", 0, 200);
}

/* ---- time limits ---- */

static int64_t sleeps(es_http *request)
{
    es_sleep(atoi(es_http_query(request, "ms")));
    es_http_respond(request, 200, NULL, "");
    return 0;
}

SIMULATED_STORY(after_its_504_a_handler_has_the_grace_period_to_return, "")
{
    site_start(&patient);
    const int fd = ask_for(sleeps, GET("/?ms=6900"));
    EXPECT_INT(hear_status(fd, 5100), 504);
    say(fd, GET("/?ms=7100"));
    expect_returned(0, 200);
    EXPECT_INT(hear_status(fd, 4 * SECOND), 504);
    EXPECT(!got_within(ES_TUPLE(returned, ES_ANY, ES_ANY), 10 * SECOND));
}

static int64_t streams_late(es_http *request)
{
    es_sleep(6 * SECOND);
    return es_http_try_begin(request, 200, NULL);
}

SIMULATED_STORY(a_handler_in_its_grace_period_does_not_reach_a_later_websocket, "")
{
    site_start(&patient);
    const int fd = ask_for(streams_late, GET("/"));
    EXPECT_INT(hear_status(fd, 5100), 504);
    action = accepts_socket;
    say(fd, WEBSOCKET("a"));
    expect_returned(0, 101);
    expect_returned(ES_ECLOSED, 499);
    EXPECT_INT(hear_status(fd, SECOND), 101);
}

SIMULATED_STORY(the_shortest_grace_kills_a_handler_at_its_limit, "")
{
    site_start(&impatient);
    EXPECT_INT(hear_status(ask_for(sleeps, GET("/?ms=5100")), 6 * SECOND), 504);
    EXPECT(!got_within(ES_TUPLE(returned, ES_ANY, ES_ANY), 10 * SECOND));
}

static int64_t takes_an_hour(es_http *request)
{
    es_sleep(3600 * SECOND);
    es_http_respond(request, 200, NULL, "");
    return 0;
}

SIMULATED_STORY(an_endless_grace_never_kills, "")
{
    site_start(&endless);
    EXPECT_INT(hear_status(ask_for(takes_an_hour, GET("/")), 6 * SECOND), 504);
    es_sleep(3590 * SECOND);
    expect_returned(0, 200);
}
