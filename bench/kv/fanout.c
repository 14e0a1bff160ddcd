/* fanout.c - what does a message to many subscribers cost a server of the Redis protocol?
 *
 *     kv-fanout PORT ROUNDS BURST
 *
 * Subscribes 1,000 clients and prints "ready". After a line of input it publishes BURST messages in one write, reads
 * them at each subscriber, repeats that ROUNDS times, and prints "done". It exits at the end of its input. */
#include <arpa/inet.h>
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SUBSCRIBERS = 1000, BURST_MAX = 64, TEXT_BYTES_MAX = 64 };

#define CHANNEL "$4\r\nnews\r\n"
#define PAYLOAD "$16\r\n0123456789abcdef\r\n"

struct text {
    size_t size;
    char bytes[BURST_MAX * TEXT_BYTES_MAX];
};

static struct text text_repeat(const char *part, long count)
{
    struct text text = {0};
    for (long i = 0; i < count; i++)
        text.size = (size_t)(stpcpy(text.bytes + text.size, part) - text.bytes);
    return text;
}

static int client_open(uint16_t port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval timeout = {.tv_sec = 60};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0)
        err(1, "socket");
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) != 0)
        err(1, "connect");
    return fd;
}

static void client_send(int fd, const struct text *text)
{
    if (write(fd, text->bytes, text->size) != (ssize_t)text->size)
        err(1, "write");
}

static void client_expect(int fd, const struct text *text)
{
    char bytes[sizeof text->bytes];
    const ssize_t size = recv(fd, bytes, text->size, MSG_WAITALL);
    if (size != (ssize_t)text->size || memcmp(bytes, text->bytes, text->size) != 0)
        errx(1, "a reply is missing or wrong");
}

static void report_and_wait(const char *line)
{
    if (puts(line) < 0 || fflush(stdout) != 0)
        err(1, "stdout");
    getchar();
}

int main(int count, char **arguments)
{
    const long burst = count == 4 ? strtol(arguments[3], NULL, 10) : 0;
    if (burst < 1 || burst > BURST_MAX)
        errx(2, "Usage: kv-fanout PORT ROUNDS BURST, with a BURST from 1 to %d", BURST_MAX);
    const uint16_t port = (uint16_t)strtol(arguments[1], NULL, 10);
    const struct text subscribe = text_repeat("*2\r\n$9\r\nSUBSCRIBE\r\n" CHANNEL, 1);
    const struct text subscribed = text_repeat("*3\r\n$9\r\nsubscribe\r\n" CHANNEL ":1\r\n", 1);
    const struct text publish = text_repeat("*3\r\n$7\r\nPUBLISH\r\n" CHANNEL PAYLOAD, burst);
    const struct text published = text_repeat(":1000\r\n", burst);
    const struct text messages = text_repeat("*3\r\n$7\r\nmessage\r\n" CHANNEL PAYLOAD, burst);
    const int publisher = client_open(port);
    int subscribers[SUBSCRIBERS];
    for (int i = 0; i < SUBSCRIBERS; i++) {
        subscribers[i] = client_open(port);
        client_send(subscribers[i], &subscribe);
        client_expect(subscribers[i], &subscribed);
    }
    report_and_wait("ready");
    for (long round = strtol(arguments[2], NULL, 10); round > 0; round--) {
        client_send(publisher, &publish);
        client_expect(publisher, &published);
        for (int i = 0; i < SUBSCRIBERS; i++)
            client_expect(subscribers[i], &messages);
    }
    report_and_wait("done");
    return 0;
}
