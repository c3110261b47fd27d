/* bucket_settings_format: the settings of an S3 bucket (vfs/bucket_settings.h), and their encoding.
 * Pure. */
#ifndef TOYSTORE_FS_STORE_BUCKET_SETTINGS_FORMAT_H
#define TOYSTORE_FS_STORE_BUCKET_SETTINGS_FORMAT_H

#include "base/buf.h"

/* The numbers of both enums are stored. */
enum bucket_versioning {
    BUCKET_UNVERSIONED,
    BUCKET_VERSIONING_ENABLED,
    BUCKET_VERSIONING_SUSPENDED
};
enum retention_mode { RETENTION_NONE, RETENTION_GOVERNANCE, RETENTION_COMPLIANCE };

enum { BUCKET_LIFECYCLE_SIZE_MAX = 512 * 1024 };

/* The zero value is a bucket without settings. */
struct bucket_settings {
    enum bucket_versioning versioning;
    bool object_lock;
    enum retention_mode default_mode;     /* for new versions */
    uint32_t default_days, default_years; /* exactly one is set if there is a default mode */
    struct slice lifecycle;               /* the rules as S3's XML document; empty: none */
    bool lifecycle_paused; /* a restore or mirror brought them, and they do nothing */
};

/* Decodes a bucket's settings; an empty value gives the defaults. Returns false if the value is
 * malformed or in a newer format. ret->lifecycle borrows from `value`. */
bool bucket_settings_decode(struct slice value, struct bucket_settings *ret);
void bucket_settings_encode(const struct bucket_settings *settings, struct buf *out);
/* Returns NULL if a bucket may go from `from` to `to`, and otherwise the rule that forbids it:
 * versioning is never undone, object lock is never switched off, and it needs versioning. */
const char *bucket_settings_check(const struct bucket_settings *from,
                                  const struct bucket_settings *to);

#endif
