/* form.c - the functions by which a handler reads the fields and the files of a form.
 *
 * A multipart form is parsed either as it arrives, or from the copy that es_http_try_body() has made. In the second
 * case one pass collects the fields, and es_http_try_next_upload() makes another. After an error no pass
 * continues, since the request has ended. */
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
    es_bin stored;                   /* the rest of es_http_try_body(); data NULL: the input is `unread` */
    uint64_t used_bytes, read_bytes; /* of the input; of those, what es_http_try_read() has returned */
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

/* Parses until `pass->event` is PART, DATA or END. */
static es_err pass_peek(es_http *r, struct pass *pass, int64_t deadline_ns)
{
    es_bin *input = pass->stored.data ? &pass->stored : &r->unread;
    while (pass->event == ESI_MULTIPART_MORE) {
        const size_t size = input->size;
        pass->data.size = 0;
        pass->event = esi_http_multipart_next(&pass->parser, input, &pass->data);
        pass->used_bytes += size - input->size;
        assert(pass->read_bytes + pass->data.size <= pass->used_bytes);
        const es_err error = esi_http_check_size(r, pass->used_bytes - pass->read_bytes - pass->data.size);
        if (error != ES_OK)
            return error;
        if (pass->event != ESI_MULTIPART_MORE)
            break;
        const int64_t count = esi_http_fill(r, deadline_ns);
        if (count < 0)
            return (es_err)count;
        if (count == 0)
            return esi_http_reject(r, 400, "the form ends before its last boundary (RFC 2046, 5.1.1)");
    }
    if (pass->event == ESI_MULTIPART_ERROR)
        return esi_http_reject(r, 400, pass->parser.error);
    return ES_OK;
}

static es_err pass_collect_field(es_http *r, struct pass *pass, int64_t deadline_ns)
{
    size_t size = pass->parser.name.size + 1, capacity = size + 1;
    char *pair = memcpy(esi_http_resize(NULL, 0, capacity), pass->parser.name.data, pass->parser.name.size);
    for (;;) {
        const es_err error = pass_peek(r, pass, deadline_ns);
        if (error != ES_OK)
            return error;
        if (pass->event != ESI_MULTIPART_DATA)
            break;
        const es_bin data = pass->data;
        if (memchr(data.data, 0, data.size))
            return esi_http_reject(r, 400, "the form has a zero byte");
        if (size + data.size >= capacity) {
            pair = esi_http_resize(pair, capacity, 2 * size + data.size);
            capacity = 2 * size + data.size;
        }
        memcpy(pair + size, data.data, data.size);
        size += data.size;
        pass->event = ESI_MULTIPART_MORE;
    }
    esi_http_fields_add(pass->fields, pair);
    return ES_OK;
}

/* Reads what follows the last boundary, so that the connection can be kept alive. */
static es_err pass_skip_epilogue(es_http *r, struct pass *pass, int64_t deadline_ns)
{
    int64_t count;
    while ((count = esi_http_fill(r, deadline_ns)) > 0) {
        pass->used_bytes += r->unread.size;
        const es_err error = esi_http_check_size(r, pass->used_bytes - pass->read_bytes);
        if (error != ES_OK)
            return error;
        if (esi_http_multipart_next(&pass->parser, &r->unread, &pass->data) == ESI_MULTIPART_ERROR)
            return esi_http_reject(r, 400, pass->parser.error);
    }
    return (es_err)count;
}

/* Continues to the start of the next file. If there is none, `pass->event` is END, and the whole body is read. */
static es_err pass_find_file(es_http *r, struct pass *pass)
{
    const int64_t deadline_ns = esi_http_client_deadline(r);
    for (;;) {
        es_err error = pass_peek(r, pass, deadline_ns);
        if (error != ES_OK)
            return error;
        if (pass->event == ESI_MULTIPART_END)
            return pass_skip_epilogue(r, pass, deadline_ns);
        const bool is_part = pass->event == ESI_MULTIPART_PART;
        pass->event = ESI_MULTIPART_MORE;
        if (is_part && pass->parser.filename.size > 0)
            return ES_OK;
        if (is_part && pass->fields)
            error = pass_collect_field(r, pass, deadline_ns);
        if (error != ES_OK)
            return error;
    }
}

/* ---- fields ---- */

static es_err form_open(es_http *r)
{
    es_bin parameters = esi_http_text(es_http_header(r, "Content-Type") ?: "");
    const es_bin type = esi_http_trim(esi_http_split(&parameters, ';'));
    const bool is_multipart = esi_http_is(type, "multipart/form-data");
    if (!is_multipart && !esi_http_is(type, "application/x-www-form-urlencoded"))
        return esi_http_reject(r, 415,
                               "the body must be application/x-www-form-urlencoded or multipart/form-data");
    r->form = es_alloc(sizeof *r->form);
    if (is_multipart)
        r->form->parameters = parameters;
    return ES_OK;
}

static es_err form_read_whole(es_http *r)
{
    es_bin body;
    es_err error = es_http_try_body(r, &body);
    if (error != ES_OK)
        return error;
    if (r->form->parameters.data) {
        struct pass *pass = pass_new(r, &r->form->fields);
        while (error == ES_OK && pass->event != ESI_MULTIPART_END)
            error = pass_find_file(r, pass);
        es_free(pass);
        return error;
    }
    if (esi_http_has_zero(body))
        return esi_http_reject(r, 400, "the form has a zero byte");
    esi_http_fields_parse(&r->form->fields, body);
    return ES_OK;
}

/* Reads the fields at the first call. After any failed read they may be incomplete. */
static es_err form_read_fields(es_http *r)
{
    if (r->form || r->input_error != ES_OK)
        return r->input_error;
    const es_err error = form_open(r);
    return error == ES_OK ? form_read_whole(r) : error;
}

es_err es_http_try_form(es_http *r, const char *name, const char **out)
{
    const es_err error = form_read_fields(r);
    if (error != ES_OK)
        return error;
    if (!name && r->form->parameters.data)
        return esi_http_reject(r, 415, "the body must be application/x-www-form-urlencoded");
    *out = name ? esi_http_fields_first(&r->form->fields, name) : (const char *)r->body.data;
    return ES_OK;
}

es_err es_http_try_form_values(es_http *r, const char *name, const char *const **out)
{
    const es_err error = form_read_fields(r);
    if (error == ES_OK)
        *out = esi_http_fields_all(&r->form->fields, name);
    return error;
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

static es_err uploads_begin(es_http *r)
{
    const bool has_fields = r->form != NULL;
    es_err error = has_fields ? ES_OK : form_open(r);
    if (error != ES_OK)
        return error;
    if (r->form->parameters.data)
        r->form->uploads = pass_new(r, has_fields ? NULL : &r->form->fields);
    else if (!has_fields)
        error = form_read_whole(r);
    r->is_uploading = true;
    return error;
}

es_err es_http_try_next_upload(es_http *r, const es_http_upload **out)
{
    es_err error = esi_http_check_input(r);
    if (error == ES_OK && !r->is_uploading)
        error = uploads_begin(r);
    if (error != ES_OK)
        return error;
    struct pass *pass = r->form->uploads;
    if (pass)
        error = pass_find_file(r, pass);
    if (error != ES_OK)
        return error;
    const bool has_file = pass && pass->event != ESI_MULTIPART_END;
    *out = has_file ? upload_new(&pass->parser) : NULL;
    return ES_OK;
}

static size_t bytes_move(es_bin *from, void *buffer, size_t size)
{
    size = MIN(size, from->size);
    if (size > 0)
        memcpy(buffer, from->data, size);
    *from = es_bytes(from->data + size, from->size - size);
    return size;
}

int64_t es_http_try_read(es_http *r, void *buffer, size_t size)
{
    struct pass *pass = r->form ? r->form->uploads : NULL;
    if (!pass) {
        const int64_t count = esi_http_fill(r, esi_http_client_deadline(r));
        return count < 0 ? count : (int64_t)bytes_move(&r->unread, buffer, size);
    }
    es_err error = esi_http_check_input(r);
    if (error == ES_OK)
        error = pass_peek(r, pass, esi_http_client_deadline(r));
    if (error != ES_OK)
        return error;
    if (pass->event != ESI_MULTIPART_DATA)
        return 0;
    size = bytes_move(&pass->data, buffer, size);
    pass->read_bytes += size;
    if (pass->data.size == 0)
        pass->event = ESI_MULTIPART_MORE;
    return (int64_t)size;
}
