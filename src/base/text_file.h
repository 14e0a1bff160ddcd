/* base/text_file.h - reads the bytes of a text file as editors save it. Pure; any thread. */
#ifndef BASE_TEXT_FILE_H
#define BASE_TEXT_FILE_H

#include <stdbool.h>
#include <string.h>

/* Follows the name of a file that `is_binary`. */
#define ESI_TEXT_FILE_IS_BINARY "is UTF-16, or no text: save it as UTF-8"

struct esi_text_file {
    const char *text; /* points into the given bytes, after a byte order mark */
    size_t size;
    bool has_mark;  /* the byte order mark of UTF-8 */
    bool is_binary; /* it has a zero byte, or the byte order mark of UTF-16 */
};

static inline bool esi_text_file_begins(const char *bytes, size_t size, const char *mark)
{
    return size >= strlen(mark) && memcmp(bytes, mark, strlen(mark)) == 0;
}

static inline struct esi_text_file esi_text_file_read(const void *bytes, size_t size)
{
    static const char utf_8[] = "\xef\xbb\xbf", little_endian[] = "\xff\xfe", big_endian[] = "\xfe\xff";
    struct esi_text_file file = {.text = bytes, .size = size};
    if (size == 0)
        return file;
    const bool is_utf_16 =
        esi_text_file_begins(bytes, size, little_endian) || esi_text_file_begins(bytes, size, big_endian);
    file.is_binary = is_utf_16 || memchr(bytes, '\0', size);
    file.has_mark = esi_text_file_begins(bytes, size, utf_8);
    if (file.has_mark) {
        file.text += strlen(utf_8);
        file.size -= strlen(utf_8);
    }
    return file;
}

#endif
