/* A directory tree in memory. Pure.
 *
 * Entries are numbered breadth first, and the entries of a directory are adjacent and sorted by
 * name. Equal trees therefore have equal numbers, by which the two sides of a mirror refer to
 * entries. A directory precedes everything below it, so no walk needs recursion.
 *
 * An *object* is a file or directory, whatever its names. Its *primary* is its first entry. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_TREE_H
#define TOYSTORE_FS_MIRROR_FORMAT_TREE_H

#include "base/arena.h"
#include "base/map.h"
#include "vfs/vfs.h"

#define TREE_NONE UINT32_MAX
enum { TREE_TOP = 0 };

struct tree_attributes {
    uint32_t mode, uid, gid;
    uint64_t size; /* of a regular file; otherwise 0 */
    uint64_t rdev;
    int64_t atime_ns, mtime_ns;
};

struct tree_entry {
    const char *name;
    uint32_t parent, primary;
    uint32_t first_child, child_count;
    struct tree_attributes attr;

    /* Only in a tree that was read from a store. */
    struct vfs_identity identity;
    struct vfs_node *node; /* of a directory */
    uint8_t part;          /* see overlay_part_of() */
};

struct tree {
    struct tree_entry *entries;
    uint32_t count, capacity;
    struct arena names;
};

/* Makes a tree that has only its top directory. */
void tree_init(struct tree *tree);
void tree_free(struct tree *tree);
/* Appends an entry that is its own primary, and returns its number. The caller adds the entries of
 * one directory after another. Invalidates pointers to entries. */
uint32_t tree_add(struct tree *tree, uint32_t parent, struct slice name,
                  struct tree_attributes attr);
/* Sorts the entries of the directory that was filled last, and makes each its own primary. */
void tree_sort_children(struct tree *tree, uint32_t directory);
/* Gives the entries that share a file record and a part one primary. */
void tree_join_links(struct tree *tree);

/* Returns the entry `name` of `directory`, or TREE_NONE. `directory` may be TREE_NONE. */
uint32_t tree_child(const struct tree *tree, uint32_t directory, const char *name);
/* Returns the entry at a path below the top, or TREE_NONE. The empty path is the top. */
uint32_t tree_lookup(const struct tree *tree, const char *path);
/* Returns the primary of the object that has the FILEID and the kind of `wanted`, an entry of
 * another tree of the same store, or TREE_NONE. Tries the same name in `directory` first. `index`
 * starts zeroed, is filled when it is first needed, and is freed by the caller. */
uint32_t tree_find_file(const struct tree *tree, struct map *index, uint32_t directory,
                        const struct tree_entry *wanted);
/* Returns the path of an entry, below the path `top`. The caller frees it. */
char *tree_path(const struct tree *tree, uint32_t entry, const char *top);
/* Returns an array with TREE_NONE for each entry. The caller frees it. */
uint32_t *tree_new_table(const struct tree *tree);

/* Hashes the names, hard links and attributes below the top, except for access times. */
uint64_t tree_shape_digest(const struct tree *tree);
/* Also hashes the identities. Two trees of one store with equal digests are equal in all respects.
 */
uint64_t tree_version_digest(const struct tree *tree);

struct tree_attributes tree_attributes_of(const struct stat *attr);
struct stat tree_attributes_to_stat(const struct tree_attributes *attr);
bool tree_attributes_equal(const struct tree_attributes *a, const struct tree_attributes *b);

static inline bool tree_is_directory(const struct tree *tree, uint32_t entry)
{
    return S_ISDIR(tree->entries[entry].attr.mode);
}

static inline bool tree_same_kind(const struct tree_entry *a, const struct tree_entry *b)
{
    return ((a->attr.mode ^ b->attr.mode) & S_IFMT) == 0;
}

/* A growing list of entries. */
struct entry_list {
    uint32_t *items;
    size_t count, capacity;
};
void entry_list_add(struct entry_list *list, uint32_t entry);

/* An op id as the key of a map. */
struct op_key {
    uint8_t bytes[sizeof((struct toystore_op){0}).session + sizeof(uint64_t)];
};
struct slice op_key_of(struct op_key *room, const struct toystore_op *op);

#endif
