/* lookup.c - getaddrinfo(3) of code that cooperates. A name is looked up in one of the threads of es_resolve(). */
#include <string.h>
#include "port/blocking.h"
#include "port/cooperate/wait.h"
#include "port/resolve.h"
#include "proc/process/end_state.h"

/* The job has copies of the arguments, because it may outlast the process. */
struct lookup {
    char name[NI_MAXHOST], service[NI_MAXSERV];
    bool has_service, has_hints;
    struct addrinfo hints;
    struct addrinfo *answer;
    int error, code;
};

static void lookup_run(void *block)
{
    struct lookup *lookup = block;
    lookup->error = esi_libc.getaddrinfo(lookup->name, lookup->has_service ? lookup->service : NULL,
                                         lookup->has_hints ? &lookup->hints : NULL, &lookup->answer);
    lookup->code = esi_errno_get();
}

static void lookup_release(void *block)
{
    const struct lookup *lookup = block;
    if (lookup->error == 0 && lookup->answer)
        freeaddrinfo(lookup->answer);
}

static void lookup_share(const void *from, void *to)
{
    const struct lookup *asked = from;
    struct lookup *lookup = to;
    lookup->error = asked->error ? asked->error : esi_addrinfo_copy(asked->answer, &lookup->answer);
    lookup->code = asked->code;
}

static void lookup_wait(struct lookup *lookup)
{
    struct esi_process *self = esi_library_wait_begin();
    if (!self) {
        lookup_run(lookup);
        return;
    }
    struct lookup *copy = esi_job_new(self, sizeof *copy, lookup_run, lookup_release);
    if (copy) {
        *copy = *lookup;
        /* getaddrinfo() reads the first four fields of the hints. */
        esi_job_merge(copy, offsetof(struct lookup, hints.ai_addrlen), lookup_share);
    }
    lookup->error = copy ? EAI_SYSTEM : EAI_MEMORY;
    lookup->code = EINTR;
    if (copy && esi_job_do(self, ESI_JOB_NAME, copy, ES_INFINITY) == ES_OK) {
        if (!esi_process_is_doomed(self)) {
            *lookup = *copy;
            copy->answer = NULL;
        }
        esi_job_free(self, copy);
    }
    esi_library_wait_end(self);
}

static int lookup_getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                              struct addrinfo **out)
{
    const enum esi_library_mode mode = esi_library_mode();
    if (mode == ESI_LIBRARY_FAILS) {
        esi_library_count_failure();
        esi_errno_set(EINTR);
        return EAI_SYSTEM;
    }
    const bool fits = name && strlen(name) < NI_MAXHOST && (!service || strlen(service) < NI_MAXSERV);
    if (mode == ESI_LIBRARY_BLOCKS || !fits || (hints && (hints->ai_flags & AI_NUMERICHOST)))
        return esi_libc.getaddrinfo(name, service, hints, out);

    /* An address needs no name server. Without hints glibc takes these flags. */
    struct addrinfo numeric = hints ? *hints : (struct addrinfo){.ai_flags = AI_V4MAPPED | AI_ADDRCONFIG};
    numeric.ai_flags |= AI_NUMERICHOST;
    const int error = esi_libc.getaddrinfo(name, service, &numeric, out);
    if (error != EAI_NONAME) {
        for (struct addrinfo *it = error ? NULL : *out; it; it = it->ai_next)
            it->ai_flags &= ~AI_NUMERICHOST;
        return error;
    }

    struct lookup lookup = {.has_service = service, .has_hints = hints, .hints = hints ? *hints : numeric};
    strcpy(lookup.name, name);
    strcpy(lookup.service, service ? service : "");
    lookup_wait(&lookup);
    if (lookup.error == 0)
        *out = lookup.answer;
    esi_errno_set(lookup.code);
    return lookup.error;
}

static const struct esi_import resolver_rows[] = {ESI_COOPERATE_ROW(getaddrinfo, lookup_getaddrinfo),
                                                  {.name = NULL}};

const struct esi_layer esi_resolver_layer = {
    .purpose = "blocks only the process, not its thread",
    .scope = ESI_SCOPE_COOPERATING,
    .rows = resolver_rows,
};
