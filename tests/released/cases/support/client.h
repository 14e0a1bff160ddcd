/* client.h - an HTTP client on a blocking socket, for the server at ADDRESS. */
#ifndef RELEASED_CLIENT_H
#define RELEASED_CLIENT_H

#include <arpa/inet.h>
#include <engset/http.h>
#include "check.h"

#define TEXT_OF(word)    #word
#define ADDRESS_OF(port) "127.0.0.1:" TEXT_OF(port)
#define ADDRESS          ADDRESS_OF(PORT)

/* Sends a GET request, and returns the socket when the response contains `expected`. */
static inline int client_get(const char *path, const char *headers, const char *expected)
{
    const struct sockaddr_in address = {AF_INET, htons(PORT), {htonl(INADDR_LOOPBACK)}};
    char response[2000] = "";
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    ES_BLOCKING {
        CHECK(connect(fd, (const struct sockaddr *)&address, sizeof address) == 0);
        CHECK(dprintf(fd, "GET %s HTTP/1.1\r\nHost: test\r\n%s\r\n", path, headers) > 0);
        for (size_t size = 0; !strstr(response, expected); size++)
            CHECK(size + 1 < sizeof response && read(fd, response + size, 1) == 1);
    }
    return fd;
}

/* Opens a WebSocket, sends one message, and returns the socket. */
static inline int client_send_message(void)
{
    static const char frame[] = "\x81\x81\0\0\0\0x";
    const int fd = client_get("/",
                              "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                              "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n",
                              "\r\n\r\n");
    CHECK(write(fd, frame, sizeof frame - 1) == sizeof frame - 1);
    return fd;
}

#endif
