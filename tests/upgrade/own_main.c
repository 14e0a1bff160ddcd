/* tests/upgrade/own_main.c - a program with a main() of its own for the release folder `app`.
 * With the first argument port=N its cluster has no port mapper. */
#include <engset.h>
#include <stdlib.h>

int main(int argc, char **argv)
{
    es_join_options join = {0};
    char *value = argv[1];
    if (value && strcmp(strsep(&value, "="), "port") == 0 && value) /* writes into argv, as programs do */
        join.port = join.peer_port = (int)strtol(value, NULL, 10);
    fprintf(stderr, "the program starts with port %d\n", join.port);
    const es_release_options release = {
        .folder = "app", .version = "1", .node = "app@127.0.0.1", .join = &join};
    return es_release_run(&release, (es_args){argc, argv}, NULL);
}
