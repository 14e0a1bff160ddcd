/* cluster/service/number_file.h - stores the highest number for which a node has voted, as the text
 * "engset service number 1\nNUMBER\n". 1 is the format. Errors are in es_last_detail(). Process only. */
#ifndef CLUSTER_SERVICE_NUMBER_FILE_H
#define CLUSTER_SERVICE_NUMBER_FILE_H

#include <engset/base.h>

/* Without a file the number is 0. ES_ESYNTAX: the file is damaged, or has another format. */
es_err esi_number_file_read(const char *path, int64_t *out);

/* Returns when the number is on the disk. */
es_err esi_number_file_write(const char *path, int64_t number);

#endif
