/* trash_list: the cluster's record of the trees that wait for their removal, and of the copies that
 * are being built (PROTOCOL 27). Pure.
 *
 * The record spares double work, and feeds `toystore status`. The trash itself decides what is
 * deleted, so a tree that is missing here is found there later. The record is a sequence of
 * MessagePack arrays, to which a later release may append fields. */
#ifndef TOYSTORE_FS_TREE_TRASH_LIST_H
#define TOYSTORE_FS_TREE_TRASH_LIST_H

#include "base/buf.h"

#define KEY_TRASH_LIST ".toystore/config/trash"

enum {
    TRASH_TREES_MAX = 64,
    TRASH_ENTRIES_MAX = 192, /* the others are for copies */
    TRASH_FAILURE_SIZE_MAX = 200,
    TRASH_NAME_SIZE = 17
};

/* Stored: never renumber. */
enum trash_kind {
    TRASH_TREE, /* it is in the trash */
    TRASH_COPY  /* it is being built for `path`, and is deleted if its owner dies */
};

struct trash_entry {
    uint64_t id; /* random, and never 0 */
    enum trash_kind kind;
    uint64_t owner;       /* of the claim; 0: anybody may take it */
    uint64_t beat;        /* grows while the owner lives */
    uint64_t removed;     /* names, so far */
    uint64_t progress_s;  /* when it was listed, or a name was last removed */
    struct slice path;    /* that the tree had, or the copy is to get; empty: unknown */
    struct slice failure; /* of the last attempt, or empty */
};

struct trash_list {
    struct trash_entry entries[TRASH_ENTRIES_MAX]; /* the longest unclaimed first */
    size_t count;
};

/* Decodes the trash list, whose entries borrow from `value`. Returns false if it is malformed; *ret
 * then has the entries before that point. */
bool trash_list_decode(struct slice value, struct trash_list *ret);
void trash_list_encode(const struct trash_list *list, struct buf *out);
struct trash_entry *trash_list_find(struct trash_list *list, uint64_t id); /* or NULL */
/* Appends `entry`, whose id must be new. Returns false at TRASH_ENTRIES_MAX or TRASH_TREES_MAX. */
bool trash_list_add(struct trash_list *list, const struct trash_entry *entry);
void trash_list_remove(struct trash_list *list, uint64_t id);

/* Formats the name that a tree has in the trash. */
void trash_name_format(uint64_t id, char ret[TRASH_NAME_SIZE]);
/* Returns the id in a name from trash_name_format(), or 0 for any other name. */
uint64_t trash_name_parse(const char *name);

#endif
