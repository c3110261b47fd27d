/* stamps: what a backup has seen of each name, so that the next one takes what has changed since.
 * No clock decides: a name is unchanged where all that was seen of it is the same. */
#ifndef TOYSTORE_FS_STAMPS_H
#define TOYSTORE_FS_STAMPS_H

#include "base/buf.h"
#include "base/map.h"

#include <sys/stat.h>

struct stamp {
    uint64_t inode, size, links;
    int64_t changed_ns, modified_ns;
    uint32_t mode;
};

struct stamps {
    struct map of; /* a path -> struct stamp */
};

struct stamp stamp_of(const struct stat *attr);
bool stamp_equal(const struct stamp *a, const struct stamp *b);
const struct stamp *stamps_get(const struct stamps *stamps, const char *path); /* or NULL */
void stamps_put(struct stamps *stamps, const char *path, struct stamp stamp);
void stamps_free(struct stamps *stamps);

/* `directory`: that the backups are of. 0, with nothing in it where there is no such file; or a
 * negative errno, and why. */
int stamps_read(const char *file, const char *directory, struct stamps *ret, char *error,
                size_t error_size);
/* Replaces the file, durably. 0 or a negative errno. */
int stamps_write(const char *file, const char *directory, const struct stamps *stamps);
/* Paths that `now` has not, or has as something else than a directory or the other way round; each
 * closed by a NUL, those below a directory before it. */
void stamps_gone(const struct stamps *before, const struct stamps *now, struct buf *ret);

#endif
