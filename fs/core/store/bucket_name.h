/* bucket_name: the directories that S3 serves as buckets. */
#ifndef TOYSTORE_FS_STORE_BUCKET_NAME_H
#define TOYSTORE_FS_STORE_BUCKET_NAME_H

#include "base/utf8.h"

#include <string.h>

/* Returns true if `key` can name an S3 bucket: UTF-8, no "/" or leading ".", not lost+found. */
static inline bool bucket_key_is_served(struct slice key)
{
    return key.size > 0 && key.data[0] != '.' && memchr(key.data, '/', key.size) == NULL &&
           utf8_is_valid(key) && !slice_equal(key, slice_str("lost+found"));
}

#endif
