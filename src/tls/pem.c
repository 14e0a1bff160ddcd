/* pem.c - recognises files with certificates and keys that are not in PEM format.
 *
 * For such files OpenSSL reports only that there is "no start line". OpenSSL itself accepts PEM after a byte
 * order mark of UTF-8. */
#include "tls/pem.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/text_file.h"

const char *esi_tls_other_form(const char *path)
{
    struct stat status;
    unsigned char start[2] = {0};
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode))
        return NULL;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd >= 0 ? read(fd, start, sizeof start) : -1;
    if (fd >= 0)
        close(fd);
    if (size == 0)
        return "it is empty";
    if (size > 0 && esi_text_file_read(start, (size_t)size).is_binary)
        return "it " ESI_TEXT_FILE_IS_BINARY;
    if (start[0] == 0x30 && start[1] >= 0x80) /* a sequence of ASN.1 */
        return "it is DER or PKCS #12: convert it to PEM with openssl x509, pkey or pkcs12";
    return NULL;
}
