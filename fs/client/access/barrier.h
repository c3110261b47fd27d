/* A *barrier* is a directory that not every user may search. It protects the files below it, and a
 * mirror or restore of a subdirectory does not copy it. The copy's top directory must then keep the
 * same users out by itself. Pure.
 *
 * Group memberships are unknown here. A user or group keeps a permission only if every process with
 * that id is sure to have had it, so the result can be narrower than the source, but never wider.
 */
#ifndef TOYSTORE_FS_CLIENT_ACCESS_BARRIER_H
#define TOYSTORE_FS_CLIENT_ACCESS_BARRIER_H

#include "base/buf.h"

#include <sys/stat.h>

/* Beyond either bound, a barrier admits only root. Two lists fit into the label of an archive. */
enum { BARRIERS_MAX = 4, BARRIER_IDS_MAX = 24 };

struct access_entry {
    bool is_group;
    uint8_t permissions; /* 0 to 7, after the ACL's mask */
    uint32_t id;
};

/* Only the search permission is kept. A zeroed barrier admits only root. */
struct barrier {
    struct access_entry entries[BARRIER_IDS_MAX];
    size_t count;
    uint8_t other;
};

struct barriers {
    struct barrier items[BARRIERS_MAX];
    size_t count;
};

/* In these functions, `acl` is the file's access ACL, or empty. */

/* Adds a directory's search permissions to the list, unless they exclude no further user. */
void barriers_add(struct barriers *barriers, const struct stat *attr, struct slice acl);
/* Removes the barriers that keep out no user whom this directory admits. */
void barriers_remove_implied(struct barriers *barriers, const struct stat *attr, struct slice acl);
/* Changes the owner, group and mode in *attr so that the file gives nothing to users whom a barrier
 * keeps out. Returns false if that is so already. Otherwise appends the file's new access ACL to
 * `ret_acl`, unless it needs none. */
bool barriers_narrow(const struct barriers *barriers, struct stat *attr, struct slice acl,
                     struct buf *ret_acl);

struct json_t;
struct json_t *barriers_encode(const struct barriers *barriers);
/* Reverses barriers_encode(). Returns false if `json` is malformed. */
bool barriers_decode(struct json_t *json, struct barriers *ret);

#endif
