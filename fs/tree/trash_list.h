/* trash_list: the cluster's record of the trees that wait for their removal, and of the copies that
 * are being built (protocol/trees.md#claims). Pure.
 *
 * The record avoids duplicate work, and feeds `toystore status`. The trash itself decides what is
 * deleted, so a tree that is missing here is found there later. The record is a sequence of
 * MessagePack arrays, to which a later release may append fields. */
#ifndef TOYSTORE_FS_TREE_TRASH_LIST_H
#define TOYSTORE_FS_TREE_TRASH_LIST_H

#include "base/buf.h"

#define KEY_TRASH_LIST ".toystore/config/trash"

enum {
    TRASH_TREES_MAX = 64,
    TRASH_ENTRIES_MAX = 192, /* limit for trees and copies together; TRASH_TREES_MAX may be trees */
    TRASH_FAILURE_SIZE_MAX = 200,
    TRASH_NAME_SIZE = 17
};

/* The kind of a trash list entry. The values are stored: never renumber them. */
enum trash_kind {
    TRASH_TREE, /* a removed tree that waits in the trash to be deleted */
    TRASH_COPY  /* a copy that is being built for `path`; deleted if its owner dies */
};

struct trash_entry {
    uint64_t id; /* random id of the tree or copy; never 0 */
    enum trash_kind kind;
    uint64_t owner;       /* id of the process that has claimed the entry; 0 if unclaimed */
    uint64_t beat;        /* heartbeat counter, incremented whenever the owner renews its claim */
    uint64_t removed;     /* number of the tree's files and directories deleted so far */
    uint64_t progress_s;  /* Unix time when the entry was added, or a name was last deleted */
    struct slice path;    /* former path of the tree, or target of the copy; empty if unknown */
    struct slice failure; /* error message of the last attempt to delete it; empty if none */
};

struct trash_list {
    /* Ordered by when they were added or last taken over, oldest first. */
    struct trash_entry entries[TRASH_ENTRIES_MAX];
    size_t count;
};

/* Decodes the trash list, whose entries borrow from `value`. Returns false if it is malformed; *ret
 * then has the entries before that point. */
bool trash_list_decode(struct slice value, struct trash_list *ret);
void trash_list_encode(const struct trash_list *list, struct buf *out);
/* Returns the entry with `id`, or NULL. */
struct trash_entry *trash_list_find(struct trash_list *list, uint64_t id);
/* Appends `entry`, whose id must be new. Returns false if the list is full (TRASH_ENTRIES_MAX or
 * TRASH_TREES_MAX). */
bool trash_list_add(struct trash_list *list, const struct trash_entry *entry);
void trash_list_remove(struct trash_list *list, uint64_t id);

/* Formats the name that a tree has in the trash. */
void trash_name_format(uint64_t id, char ret[TRASH_NAME_SIZE]);
/* Returns the id in a name from trash_name_format(), or 0 for any other name. */
uint64_t trash_name_parse(const char *name);

#endif
