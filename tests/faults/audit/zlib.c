/* zlib.c - the audit of libz.so.1. Threads share no handle. */
#include <zlib.h>
#include "audit.h"

static const Bytef text[] = "to be or not to be, to be or not to be";
static Bytef packed[128];
static uLongf packed_size = sizeof packed;

void audit_start(void)
{
    compress(packed, &packed_size, text, sizeof text);
}

const char *audit_check(void)
{
    Bytef out[128];
    uLongf size = sizeof out;
    CHECK(crc32(0, (const Bytef *)"123456789", 9) == 0xcbf43926);
    CHECK(compress(out, &size, text, sizeof text) == Z_OK && size == packed_size);
    CHECK(memcmp(out, packed, size) == 0);
    size = sizeof out;
    CHECK(uncompress(out, &size, packed, packed_size) == Z_OK && memcmp(out, text, sizeof text) == 0);
    return NULL;
}

static void file_close(void *file)
{
    gzclose(file);
}

/* The destructor gets a file whose last call has not returned. */
static gzFile file_open(const char *mode)
{
    gzFile file = gzopen("/dev/zero", mode);
    es_must(es_own(file, file_close));
    return file;
}

void audit_call(struct bad_call *call)
{
    Bytef out[128];
    uLongf size = sizeof out;
    BAD(compress(out, NIL, text, sizeof text));
    BAD(compress(FIELD, &size, text, sizeof text));
    BAD(compress2(out, &size, FIELD, 99, 9));
    BAD(uncompress(out, NIL, packed, packed_size));
    BAD(uncompress(FIELD, &size, packed, packed_size));
    BAD(uncompress(out, &size, FIELD, 99));
    BAD(crc32(0, FIELD, 99));
    BAD(adler32(1, FIELD, 99));
    BAD(deflateInit((z_stream *)FIELD, 6));
    BAD(deflate(FIELD, Z_FINISH));
    BAD(inflate(FIELD, Z_FINISH));
    BAD(gzopen("/dev/zero", NIL));
    BAD(gzputs(file_open("w"), NIL));
    BAD(gzwrite(file_open("w"), NIL, 9));
    BAD(gzread(file_open("r"), NIL, 9));
}
