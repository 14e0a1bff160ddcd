/* main.c - engset-observe: the subcommands of `engset` that look into a running node. */
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "cli/observe/run.h"
#include "cli/observe/transport/os_process.h"

#define ROW(name, ...) esi_run_##name,
static int (*const runs[])(const struct esi_observe_options *,
                           struct esi_target *) = {ESI_OBSERVE_SUBCOMMANDS(ROW)};

/* For jansson. Otherwise a query whose arguments could not be made would be asked without them. */
static void *allocate_or_exit(size_t size_bytes)
{
    void *memory = malloc(size_bytes);
    if (!memory) {
        fputs("error: this command is out of memory.\n", stderr);
        exit(ESI_FAILED);
    }
    return memory;
}

/* Returns a thread of the node, since the main thread may have ended. 0: this user may not attach. */
static int os_process_find_thread(int pid)
{
    struct esi_os_process process = {
        .pid = pid, .folder = open(esi_format("/proc/%d", pid).text, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (process.folder < 0)
        return 0;
    const bool is_marked = esi_os_process_scan(&process) && process.marked_thread;
    close(process.folder);
    return is_marked && (geteuid() == 0 || geteuid() == process.user) ? process.marked_thread : 0;
}

static void os_process_print(int pid, int thread)
{
    char line[512] = "";
    FILE *file = fopen(esi_format("/proc/%d/task/%d/cmdline", pid, thread).text, "re");
    if (!file)
        return;
    const size_t length = fread(line, 1, sizeof line - 1, file);
    (void)fclose(file); /* it was only read */
    struct esi_phrase shown = esi_format("  %-8d", pid);
    for (const char *argument = line; argument < line + length; argument += strlen(argument) + 1) {
        const int kept = (int)strcspn(argument, "=:"); /* a setting or a URI may have a password */
        shown = argument[kept] ? esi_format("%s %.*s...", shown.text, kept + 1, argument)
                               : esi_format("%s %s", shown.text, argument);
    }
    esi_print_text(stderr, shown.text, esi_print_width());
    fputc('\n', stderr);
}

/* The completions read this list. */
static int refuse_without_node(const char *subcommand)
{
    int count = 0;
    esi_print_note("error: %s needs NODE: the pid of an OS process, or a node's name.", subcommand);
    DIR *folder = opendir("/proc");
    if (!folder)
        return ESI_MISUSED;
    for (const struct dirent *entry; (entry = readdir(folder));) {
        const int pid = (int)strtol(entry->d_name, NULL, 10);
        const int thread = pid > 0 ? os_process_find_thread(pid) : 0;
        if (!thread)
            continue;
        if (count++ == 0)
            esi_print_note("You may attach to:");
        os_process_print(pid, thread);
    }
    closedir(folder);
    if (count == 0)
        esi_print_note("No node that you may attach to runs on this host.");
    return ESI_MISUSED;
}

int main(int argc, char **argv)
{
    static struct esi_observe_options options;
    struct esi_target_error error;
    json_set_alloc_funcs(allocate_or_exit, free);
    esi_print_init();
    esi_observe_options_read(argc, argv, &options);
    if (options.pid_file)
        return esi_run_observe(&options, NULL); /* its node may start later */
    if (!options.target.node)
        return refuse_without_node(argv[1]);
    struct esi_target *target = options.waits ? NULL : esi_target_open(&options.target, &error);
    if (!target && !options.waits)
        return esi_show_error(&options, &error);
    const int status = runs[options.subcommand](&options, target);
    esi_target_close(target);
    if (fflush(stdout) == 0 && !ferror(stdout))
        return status;
    esi_print_note(
        "error: the output could not be written completely: the disk may be full, or the pipe closed.");
    return ESI_FAILED;
}
