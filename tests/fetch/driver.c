/* driver.c - runs the commands of test_fetch.py, which are terms on lines of its input, and answers each with a line. */
#include <engset.h>
#include <engset/fetch.h>
#include <malloc.h>
#include <stdio.h>

ES_ATOMS(fetch, start, end, heap);

enum { CALLERS_MAX = 200, HEADERS_MAX = 8, TEXT_BYTES = 200 };

static es_pid callers[CALLERS_MAX];
static int caller_count;

/* An atom stands for NULL. */
static const char *text_of(es_term term)
{
    es_bin bytes;
    if (!es_match(term, &bytes))
        return NULL;
    char *text = es_alloc(bytes.size + 1);
    return memcpy(text, bytes.data, bytes.size);
}

static void fetch_and_print(es_fetch_request request, es_term header_texts)
{
    es_fetch_header headers[HEADERS_MAX] = {0};
    for (size_t i = 0; i < es_tuple_size(header_texts) / 2; i++)
        headers[i] = (es_fetch_header){text_of(es_tuple_get(header_texts, 2 * i)),
                                       text_of(es_tuple_get(header_texts, 2 * i + 1))};
    request.headers = headers;
    es_fetch_response *response = (void *)&request;
    const es_err error = es_fetch(&request, &response);
    printf("%s|", es_err_name(error));
    if (!response) {
        puts(es_last_detail());
        return;
    }
    printf("%d|%zu|%.*s", response->status, response->body_bytes, TEXT_BYTES, response->body);
    for (const es_fetch_header *header = response->headers; header->name; header++)
        printf("|%s=%s", header->name, header->value);
    puts("");
    es_free(response);
}

static void caller_main(es_term url)
{
    es_fetch_response *response;
    es_must(es_fetch(&(es_fetch_request){.url = text_of(url), .timeout_ms = ES_INFINITY}, &response));
}

/* Sends them `reason`, and prints how many have not exited normally. */
static void callers_end(es_term reason)
{
    int abnormal_count = 0;
    for (int i = 0; i < caller_count; i++) {
        es_send_exit(callers[i], reason);
        es_term why;
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, callers[i], &why))
                abnormal_count += !es_match(why, es_am_normal);
        }
    }
    printf("%d\n", abnormal_count);
}

static void command_run(es_term command)
{
    es_fetch_request request = {0};
    es_term method, url, headers, reason;
    int64_t bytes_max;
    if (es_match(command,
                 ES_TUPLE(fetch, &method, &url, &headers, &request.body, &request.timeout_ms, &bytes_max))) {
        request.method = text_of(method);
        request.url = text_of(url);
        request.body_bytes_max = (size_t)bytes_max;
        fetch_and_print(request, headers);
    } else if (es_match(command, ES_TUPLE(start, &caller_count, &url, &bytes_max))) {
        es_ref monitor;
        for (int i = 0; i < caller_count; i++)
            callers[i] = es_spawn_opt(ES_WITH(.monitor = &monitor, .memory_limit_bytes = (size_t)bytes_max),
                                      caller_main, url);
        puts("ok");
    } else if (es_match(command, ES_TUPLE(end, &reason))) {
        callers_end(reason);
    } else if (es_match(command, heap)) {
        printf("%zu\n", mallinfo2().uordblks + mallinfo2().hblkhd);
    }
    fflush(stdout);
}

ES_MAIN(args)
{
    static char line[4 << 20];
    (void)args;
    for (;;) {
        bool has_line;
        ES_BLOCKING {
            has_line = fgets(line, sizeof line, stdin) != NULL;
        }
        if (!has_line)
            return;
        es_term command;
        es_must(es_parse_term(line, &command));
        command_run(command);
        es_drop(command);
    }
}
