/* A *barrier* is a directory that not every user may search. It protects the files below it, and a
 * mirror or restore of a subdirectory does not copy it. The copy's top directory must then keep the
 * same users out by itself. Pure.
 *
 * Group memberships are unknown here. A user or group keeps a permission only if every process with
 * that id is sure to have had it, so the result can be narrower than the source, but never wider.
 */
#ifndef TOYSTORE_FS_CLIENT_ACCESS_UNSEARCHABLE_PARENT_DIRS_H
#define TOYSTORE_FS_CLIENT_ACCESS_UNSEARCHABLE_PARENT_DIRS_H

#include "base/buf.h"

#include <sys/stat.h>

/* Limits on the barriers in a list, and on the users and groups in one barrier. Beyond either, a
 * barrier admits only root. Two lists fit into the label of an archive. */
enum { BARRIERS_MAX = 4, BARRIER_IDS_MAX = 24 };

struct access_entry {
    bool is_group;
    uint8_t permissions; /* rwx bits of this user or group (0 to 7), after the ACL's mask */
    uint32_t id;
};

/* The users and groups that may search (x) one directory. A zeroed barrier admits only root. */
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

/* Adds a directory's search permissions to `barriers`, if they keep out any further user. */
void barriers_add(struct barriers *barriers, const struct stat *attr, struct slice acl);
/* Drops from `barriers` each search restriction that a directory with `attr` and `acl` already
 * enforces. */
void barriers_remove_implied(struct barriers *barriers, const struct stat *attr, struct slice acl);
/* Restricts the owner, group and mode in *attr, so that a copy admits no user whom its source's
 * parent directories (`barriers`) keep out. Returns false if nothing had to change. Otherwise
 * appends the copy's new access ACL to `ret_acl`, unless it needs none. */
bool barriers_narrow(const struct barriers *barriers, struct stat *attr, struct slice acl,
                     struct buf *ret_acl);

struct json_t;
struct json_t *barriers_encode(const struct barriers *barriers);
/* Decodes the search permissions of a tree's parent directories from the JSON of barriers_encode().
 * Returns false if `json` is malformed. */
bool barriers_decode(struct json_t *json, struct barriers *ret);

#endif
