/* form.c - the functions by which a handler reads the fields and the files of a form.
 *
 * A multipart form is parsed either as it arrives, or from the copy that es_http_body() has made. In the second case one
 * pass collects the fields, and es_http_next_upload() makes another. */
#include <sys/param.h>
#include "http/fields.h"
#include "http/multipart.h"
#include "http/request.h"
#include "http/space.h"

/* One pass over a multipart body. */
struct pass {
    struct esi_multipart parser;
    enum esi_multipart_event event;  /* the last one; MORE: it has been handled */
    es_bin data;                     /* what is left of a DATA */
    es_bin stored;                   /* the rest of es_http_body(); data NULL: the input is `unread` */
    uint64_t used_bytes, read_bytes; /* of the input; of those, what es_http_read() has returned */
    struct esi_http_fields *fields;  /* NULL: the pass skips them */
};

struct esi_http_form {
    struct esi_http_fields fields;
    es_bin parameters;    /* of a multipart type; data NULL: the form is URL-encoded */
    struct pass *uploads; /* NULL: none */
};

/* ---- multipart ---- */

static struct pass *pass_new(const es_http *r, struct esi_http_fields *fields)
{
    assert(r->form->parameters.data);
    struct pass *pass = es_alloc(sizeof *pass);
    esi_http_multipart_init(&pass->parser, r->form->parameters);
    pass->stored = r->body;
    pass->fields = fields;
    return pass;
}

/* Returns the next event that is not handled: PART, DATA or END. */
static enum esi_multipart_event pass_peek(es_http *r, struct pass *pass, int64_t deadline_ns)
{
    es_bin *input = pass->stored.data ? &pass->stored : &r->unread;
    while (pass->event == ESI_MULTIPART_MORE) {
        const size_t size = input->size;
        pass->data.size = 0;
        pass->event = esi_http_multipart_next(&pass->parser, input, &pass->data);
        pass->used_bytes += size - input->size;
        assert(pass->read_bytes + pass->data.size <= pass->used_bytes);
        esi_http_check_size(r, pass->used_bytes - pass->read_bytes - pass->data.size);
        if (pass->event == ESI_MULTIPART_MORE && esi_http_fill(r, deadline_ns) == 0)
            esi_http_reject(r, 400, "the form ends before its last boundary (RFC 2046, 5.1.1)");
    }
    if (pass->event == ESI_MULTIPART_ERROR)
        esi_http_reject(r, 400, pass->parser.error);
    return pass->event;
}

static void pass_collect_field(es_http *r, struct pass *pass, int64_t deadline_ns)
{
    size_t size = pass->parser.name.size + 1, capacity = size + 1;
    char *pair = memcpy(esi_http_resize(NULL, 0, capacity), pass->parser.name.data, pass->parser.name.size);
    while (pass_peek(r, pass, deadline_ns) == ESI_MULTIPART_DATA) {
        const es_bin data = pass->data;
        if (memchr(data.data, 0, data.size))
            esi_http_reject(r, 400, "the form has a zero byte");
        if (size + data.size >= capacity) {
            pair = esi_http_resize(pair, capacity, 2 * size + data.size);
            capacity = 2 * size + data.size;
        }
        memcpy(pair + size, data.data, data.size);
        size += data.size;
        pass->event = ESI_MULTIPART_MORE;
    }
    esi_http_fields_add(pass->fields, pair);
}

/* Continues to the start of the next file. False: the whole body is read, so the connection can be kept alive. */
static bool pass_find_file(es_http *r, struct pass *pass)
{
    const int64_t deadline_ns = esi_http_client_deadline(r);
    while (pass_peek(r, pass, deadline_ns) != ESI_MULTIPART_END) {
        const bool is_part = pass->event == ESI_MULTIPART_PART;
        pass->event = ESI_MULTIPART_MORE;
        if (is_part && pass->parser.filename.size > 0)
            return true;
        if (is_part && pass->fields)
            pass_collect_field(r, pass, deadline_ns);
    }
    while (esi_http_fill(r, deadline_ns) > 0) {
        pass->used_bytes += r->unread.size;
        esi_http_check_size(r, pass->used_bytes - pass->read_bytes);
        if (esi_http_multipart_next(&pass->parser, &r->unread, &pass->data) == ESI_MULTIPART_ERROR)
            esi_http_reject(r, 400, pass->parser.error);
    }
    return false;
}

/* ---- fields ---- */

static void form_open(es_http *r)
{
    es_bin parameters = esi_http_text(es_http_header(r, "Content-Type") ?: "");
    const es_bin type = esi_http_trim(esi_http_split(&parameters, ';'));
    const bool is_multipart = esi_http_is(type, "multipart/form-data");
    if (!is_multipart && !esi_http_is(type, "application/x-www-form-urlencoded"))
        esi_http_reject(r, 415, "the body must be application/x-www-form-urlencoded or multipart/form-data");
    r->form = es_alloc(sizeof *r->form);
    if (is_multipart)
        r->form->parameters = parameters;
}

static void form_read_whole(es_http *r)
{
    const es_bin body = es_http_body(r);
    if (r->form->parameters.data) {
        struct pass *pass = pass_new(r, &r->form->fields);
        while (pass_find_file(r, pass))
            continue;
        es_free(pass);
        return;
    }
    if (esi_http_has_zero(body))
        esi_http_reject(r, 400, "the form has a zero byte");
    esi_http_fields_parse(&r->form->fields, body);
}

static const struct esi_http_fields *form_fields(es_http *r)
{
    if (!r->form) {
        form_open(r);
        form_read_whole(r);
    }
    return &r->form->fields;
}

const char *es_http_form(es_http *r, const char *name)
{
    const struct esi_http_fields *fields = form_fields(r);
    if (name)
        return esi_http_fields_first(fields, name);
    if (r->form->parameters.data)
        esi_http_reject(r, 415, "the body must be application/x-www-form-urlencoded");
    return (const char *)r->body.data;
}

const char *const *es_http_form_values(es_http *r, const char *name)
{
    return esi_http_fields_all(form_fields(r), name);
}

/* ---- files ---- */

static const char *upload_append(char **to, es_bin text)
{
    const char *copy = memcpy(*to, text.data, text.size);
    *to += text.size + 1;
    return copy;
}

static const es_http_upload *upload_new(const struct esi_multipart *part)
{
    const size_t text_bytes = (part->name.size + 1) + (part->filename.size + 1) + (part->type.size + 1);
    es_http_upload *upload = esi_http_resize(NULL, 0, sizeof *upload + text_bytes);
    char *to = (char *)(upload + 1);
    upload->name = upload_append(&to, part->name);
    upload->filename = upload_append(&to, part->filename);
    upload->type = upload_append(&to, part->type);
    return upload;
}

static void uploads_begin(es_http *r)
{
    const bool has_fields = r->form != NULL;
    if (!has_fields)
        form_open(r);
    if (r->form->parameters.data)
        r->form->uploads = pass_new(r, has_fields ? NULL : &r->form->fields);
    else if (!has_fields)
        form_read_whole(r);
    r->is_uploading = true;
}

const es_http_upload *es_http_next_upload(es_http *r)
{
    if (!r->is_uploading)
        uploads_begin(r);
    struct pass *pass = r->form->uploads;
    return pass && pass_find_file(r, pass) ? upload_new(&pass->parser) : NULL;
}

static size_t bytes_move(es_bin *from, void *buffer, size_t size)
{
    size = MIN(size, from->size);
    if (size > 0)
        memcpy(buffer, from->data, size);
    *from = es_bytes(from->data + size, from->size - size);
    return size;
}

size_t es_http_read(es_http *r, void *buffer, size_t size)
{
    struct pass *pass = r->form ? r->form->uploads : NULL;
    if (!pass) {
        esi_http_fill(r, esi_http_client_deadline(r));
        return bytes_move(&r->unread, buffer, size);
    }
    if (pass_peek(r, pass, esi_http_client_deadline(r)) != ESI_MULTIPART_DATA)
        return 0;
    size = bytes_move(&pass->data, buffer, size);
    pass->read_bytes += size;
    if (pass->data.size == 0)
        pass->event = ESI_MULTIPART_MORE;
    return size;
}
