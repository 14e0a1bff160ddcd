/* discover.c - proves where es_discover() finds names, and what it refuses. */
#include <arpa/inet.h>
#include <engset.h>
#include <engset/cluster.h>
#include <fcntl.h>
#include "cluster/discover/sources.h"
#include "cluster/discover/srv.h"
#include "peer.h"

/* The names that a source has, with a blank behind each. */
static void collect(void *text, const char *name, uint16_t port)
{
    (void)sprintf(strchr(text, '\0'), port ? "%s:%d " : "%s ", name, port);
}

/* ---- a file ---- */

static void write_file(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    EXPECT(write(fd, text, strlen(text)) == (ssize_t)strlen(text));
    close(fd);
}

REAL_STORY(names_are_read_from_a_file_however_it_was_saved, 1, "")
{
    static const char *const texts[] = {
        "a@h\nb@h\n",
        "a@h\r\nb@h\r\n",
        ("\xef\xbb\xbf"
         "a@h\nb@h"),
        "# all nodes\n\n  a@h  # the first\n\tb@h\n",
    };
    char path[] = "/tmp/engset-nodes-XXXXXX", names[256];
    close(mkstemp(path));
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        write_file(path, texts[i]);
        names[0] = 0;
        EXPECT(esi_names_in_file(path, collect, names) == ES_OK);
        EXPECT(strcmp(names, "a@h b@h ") == 0);
    }
    write_file(path, "\xef\xbb\xbf"); /* an empty file of such an editor */
    names[0] = 0;
    EXPECT(esi_names_in_file(path, collect, names) == ES_OK && !names[0]);
    write_file(path, "\xff\xfe");
    EXPECT(esi_names_in_file(path, collect, names) == ES_ESYNTAX);
    EXPECT(strstr(es_last_detail(), "is UTF-16"));
    unlink(path);
    EXPECT(esi_names_in_file(path, collect, names) != ES_OK);
}

static int warnings, notices;

static void count_lines(int level, const char *line, size_t length)
{
    (void)level;
    warnings += memmem(line, length, "the known nodes are kept", 24) != NULL;
    notices += memmem(line, length, "can be read again", 17) != NULL;
}

/* The file is looked for each second. */
SIMULATED_STORY(the_log_says_once_that_a_file_is_missing, "")
{
    char path[] = "/tmp/engset-nodes-XXXXXX";
    close(mkstemp(path));
    unlink(path);
    warnings = notices = 0;
    begin();
    esi_log_set_sink(count_lines);
    EXPECT(es_discover(&(es_discovery){.file = path, .interval_ms = 1000}) == ES_OK);
    es_sleep(10000);
    EXPECT(warnings == 1 && notices == 0);
    write_file(path, "# no node yet\n");
    es_sleep(10000);
    EXPECT(warnings == 1 && notices == 1);
    unlink(path);
    be_quiet();
    finish();
}

/* ---- the name server ---- */

static size_t put_name(uint8_t *at, const char *name)
{
    size_t size = 0;
    for (const char *end; *name; name = *end ? end + 1 : end) {
        end = strchrnul(name, '.');
        at[size++] = (uint8_t)(end - name);
        memcpy(at + size, name, (size_t)(end - name));
        size += (size_t)(end - name);
    }
    at[size++] = 0;
    return size;
}

/* Turns a question into its answer: two SRV records with one of another type between them, or "no such name"
 * for another service. */
static size_t answer(uint8_t *message, size_t size)
{
    static const char *const hosts[] = {"one.example", "other.example", "two.example"};
    static const char known[] = "\x07_engset\x04_tcp";
    const bool is_known = memcmp(message + 12, known, sizeof known - 1) == 0;
    message[2] |= 0x80;
    message[3] = is_known ? 0 : 3;
    message[7] = is_known ? 3 : 0; /* the number of answers */
    message[11] = 0;               /* no further records */
    const uint8_t *end = message + 12;
    while (*end)
        end += 1 + *end;
    size = (size_t)(end + 5 - message); /* without what stands behind the question */
    for (int i = 0; is_known && i < 3; i++) {
        static const uint8_t head[] = {0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 60, 0, 0, 0, 0, 0, 0, 0x11, 0x51};
        memcpy(message + size, head, sizeof head);
        size_t length = put_name(message + size + sizeof head, hosts[i]);
        message[size + 3] = i == 1 ? 16 : 33; /* TXT or SRV */
        message[size + 11] = (uint8_t)(6 + length);
        size += sizeof head + length;
    }
    return size;
}

static void serve_names(es_term socket)
{
    uint8_t message[1024];
    es_address from;
    int64_t fd = 0, size;
    es_get_int64(socket, &fd);
    while ((size = es_recvfrom((int)fd, message, 512, &from, ES_INFINITY)) > 0)
        es_sendto((int)fd, message, answer(message, (size_t)size), &from, ES_INFINITY);
}

REAL_STORY(names_are_found_by_the_name_server, 1, "")
{
    es_address any, own;
    char names[256] = "";
    EXPECT(es_address_parse("127.0.0.1:0", &any) == ES_OK);
    int fd = (int)es_udp_open(&any);
    EXPECT(es_local_address(fd, &own) == ES_OK);
    esi_srv_server = *(struct sockaddr_in *)&own.storage;
    es_spawn(serve_names, fd);
    EXPECT(esi_names_in_dns("node@_engset._tcp.example", collect, names) == ES_OK);
    EXPECT(strcmp(names, "node@one.example:4433 node@two.example:4433 ") == 0);
    EXPECT(esi_names_in_dns("node@_other._tcp.example", collect, names) == ES_ENOTFOUND);
    names[0] = 0;
    EXPECT(esi_names_in_dns("node@localhost", collect, names) == ES_OK);
    EXPECT(strstr(names, "node@127.0.0.1 ") != NULL);
    names[0] = 0;
    EXPECT(esi_names_in_dns("node@::1", collect, names) == ES_OK && strcmp(names, "node@::1 ") == 0);
}

/* ---- the call ---- */

REAL_STORY(a_search_without_sense_is_refused, 1, "")
{
    static const char *const nodes[] = {"no_host", NULL};
    be_quiet();
    EXPECT(es_discover(&(es_discovery){0}) == ES_EINVAL);
    EXPECT(es_discover(&(es_discovery){.nodes = nodes}) == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "no_host") != NULL);
    EXPECT(es_discover(&(es_discovery){.dns = "example.org"}) == ES_EINVAL);
    EXPECT(es_discover(&(es_discovery){.file = "/etc/nodes"}) == ES_ECLOSED);
    EXPECT(strstr(es_last_detail(), "es_node_join()") != NULL);
}

int main(void)
{
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
