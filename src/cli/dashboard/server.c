/* dashboard/server.c - takes requests from libmicrohttpd, checks them, and sends the responses. */
#include "cli/dashboard/server.h"

#include <microhttpd.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memstream.h"

enum { CONNECTIONS_MAX = 64, IDLE_TIMEOUT_S = 60 };

/* The hash admits the import map of web/index.html, which cannot stand in a file. */
static const char page_policy[] = "default-src 'none'; style-src 'self'; img-src 'self'; "
                                  "script-src 'self' 'sha256-hDpXKBihI4q7PmJa5yHVklwgfm5frfX9KVJQWmD1RB4='; "
                                  "connect-src 'self'; base-uri 'none'; form-action 'none'; "
                                  "frame-ancestors 'none'; require-trusted-types-for 'script'";
/* A chart contains its styles, and runs no script. */
static const char chart_policy[] =
    "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'; sandbox";

static const struct parameter {
    const char *name;
    bool is_number;
    long max; /* the value of a number, or the bytes of a text */
} parameters[] = {
    {"sort", false, 32},     {"filter", false, 1024}, {"process", false, 1024}, {"processes", false, 4096},
    {"root", false, 1024},   {"limit", true, 1000},   {"max", true, 2000},      {"duration_ms", true, 30000},
    {"id", true, INT32_MAX}, {"level", false, 32},    {"instance", false, 64},  {0},
};

/* Returns NULL if `text` is not valid. */
static json_t *parameter_parse(const struct parameter *parameter, const char *text)
{
    if (!parameter->is_number)
        return strlen(text) <= (size_t)parameter->max ? json_string(text) : NULL;
    char *end;
    long number = strtol(text, &end, 10);
    return *end == '\0' && number >= 1 && number <= parameter->max ? json_integer(number) : NULL;
}

/* After an error, the response has the cause. */
static bool request_read_arguments(struct esi_http_request *request, struct MHD_Connection *connection)
{
    for (const struct parameter *p = parameters; p->name; p++) {
        const char *text = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, p->name);
        if (text && json_object_set_new(request->arguments, p->name, parameter_parse(p, text)) != 0) {
            fprintf(request->response,
                    p->is_number ? "`%s` needs a number from 1 to %ld.\n"
                                 : "`%s` needs at most %ld bytes of UTF-8.\n",
                    p->name, p->max);
            return false;
        }
    }
    return true;
}

static const char *connection_header(struct MHD_Connection *connection, const char *name)
{
    return MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
}

static unsigned server_answer(struct esi_http_server *server, struct MHD_Connection *connection,
                              const char *method, const char *url, struct esi_http_request *request)
{
    if (!esi_access_is_local(connection_header(connection, "Host"), connection_header(connection, "Origin")))
        return esi_http_refuse(request, MHD_HTTP_FORBIDDEN,
                               "Foreign Host or Origin. Open the dashboard at 127.0.0.1 or localhost.");
    const char *path = esi_access_path(&server->token, url, connection_header(connection, "Authorization"));
    if (!path)
        return esi_http_refuse(request, MHD_HTTP_FORBIDDEN,
                               "Wrong or missing token. Open the address that `engset observe` prints.");
    if (*path == '\0')
        return MHD_HTTP_FOUND; /* relative addresses need a slash after the token */
    request->path = path + 1;
    request->is_post = strcmp(method, "POST") == 0;
    if (!request->is_post && strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        return esi_http_refuse(request, MHD_HTTP_NOT_IMPLEMENTED, "The methods are GET, HEAD and POST.");
    if (!request_read_arguments(request, connection))
        return MHD_HTTP_BAD_REQUEST;
    const char *peer = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "node");
    if (peer && *request->path) /* the page itself is the same for all nodes, and shows the errors */
        return esi_peers_answer(&server->peers, &server->routes, peer, request);
    return esi_routes_answer(&server->routes, request);
}

static bool response_add_headers(struct MHD_Response *response, const char *content_type)
{
    const char *policy = strcmp(content_type, "image/svg+xml") == 0 ? chart_policy : page_policy;
    return MHD_add_response_header(response, "Content-Type", content_type) &&
           MHD_add_response_header(response, "Content-Security-Policy", policy) &&
           MHD_add_response_header(response, "X-Content-Type-Options", "nosniff") &&
           MHD_add_response_header(response, "Cross-Origin-Resource-Policy", "same-origin") &&
           MHD_add_response_header(response, "Referrer-Policy", "same-origin") &&
           MHD_add_response_header(response, "Cache-Control", "no-store");
}

static bool response_add_location(struct MHD_Response *response, const struct esi_token *token)
{
    char location[sizeof token->text + 2];
    snprintf(location, sizeof location, "/%s/", token->text);
    return MHD_add_response_header(response, "Location", location);
}

/* Answers as soon as the headers are there. So no body is read, and the connection closes afterwards. */
static enum MHD_Result server_on_request(void *context, struct MHD_Connection *connection, const char *url,
                                         const char *method, const char *version, const char *upload,
                                         size_t *upload_size, void **state)
{
    (void)version, (void)upload, (void)upload_size, (void)state;
    struct esi_http_server *server = context;
    char *body = NULL;
    size_t size = 0;
    struct esi_http_request request = {.response = esi_memstream_open(&body, &size),
                                       .content_type = "text/plain; charset=utf-8"};
    if (!request.response)
        return MHD_NO;
    request.arguments = json_object();
    unsigned status = server_answer(server, connection, method, url, &request);
    json_decref(request.arguments);

    struct MHD_Response *response = NULL;
    if (fclose(request.response) == 0)
        response = MHD_create_response_from_buffer(size, body, MHD_RESPMEM_MUST_COPY);
    free(body);
    if (!response)
        return MHD_NO;
    bool is_queued = response_add_headers(response, request.content_type) &&
                     (status != MHD_HTTP_FOUND || response_add_location(response, &server->token)) &&
                     MHD_queue_response(connection, status, response);
    MHD_destroy_response(response);
    return is_queued ? MHD_YES : MHD_NO;
}

/* Opens the socket itself, since libmicrohttpd does not tell why bind() has failed. */
int esi_http_start(struct esi_http_server *server, uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, size) != 0 || listen(fd, SOMAXCONN) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0) {
        close(fd);
        return -1;
    }
    server->daemon = MHD_start_daemon(
        MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_ITC, 0, NULL, NULL,
        server_on_request, server, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX,
        MHD_OPTION_CONNECTION_TIMEOUT, IDLE_TIMEOUT_S, MHD_OPTION_END);
    return server->daemon ? ntohs(address.sin_port) : -1;
}

void esi_http_stop(struct esi_http_server *server)
{
    MHD_stop_daemon(server->daemon);
}
