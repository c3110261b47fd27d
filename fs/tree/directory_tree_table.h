/* A directory tree as a table in a scratch space. Pure.
 *
 * Entries are numbered breadth first, and the entries of a directory are adjacent and sorted by
 * name. Equal trees therefore have equal numbers, by which the two sides of a mirror refer to
 * entries. A directory precedes everything below it, so no walk needs recursion.
 *
 * An *object* is a file or directory, whatever its names. Its *primary* is its first entry.
 *
 * Rows refer to each other, so the zeros of a failed space would be no tree. The space's
 * `after_miss` must therefore end the process at an error. */
#ifndef TOYSTORE_FS_TREE_DIRECTORY_TREE_TABLE_H
#define TOYSTORE_FS_TREE_DIRECTORY_TREE_TABLE_H

#include "tree/scratch_file_table.h"
#include "vfs/vfs.h"

enum { TREE_TOP = 0 };
#define TREE_ENTRIES_MAX (TREE_NONE - 1)

struct tree_attributes {
    uint32_t mode, uid, gid;
    uint64_t size; /* size of a regular file in bytes; 0 for other types */
    uint64_t rdev;
    int64_t atime_ns, mtime_ns;
};

struct tree_entry {
    /* Entry numbers of the parent directory, and of the file's first hard link. The fields up to
     * `name_size` are set by the tree, not by the caller of tree_add(). */
    uint32_t parent, primary;
    uint32_t first_child, child_count;
    uint64_t name_at;
    uint8_t name_size;

    /* True if the entry was read from a store. Only then are the fields up to `identity` set. */
    bool is_stored;
    /* Number of the snapshot or other source that the entry was read from; hard links are joined
     * only within one source. */
    uint8_t part;
    /* Respectively: the directory is an S3 bucket; automatic snapshots may omit its files. */
    bool is_bucket, may_have_transient_files;
    /* True for a directory that was read from another snapshot or source (`part`) than its
     * siblings. */
    bool is_redirect;
    struct vfs_identity identity;

    struct tree_attributes attr;
};

struct tree_name {
    char text[TOYSTORE_COMPONENT_SIZE_MAX + 1];
};

/* A directory tree whose entries are numbered breadth first. A zeroed tree can be freed. */
struct tree {
    struct scratch *scratch;
    uint32_t count;
    struct scratch_rows entries;
    struct scratch_array names;
    struct entry_list buckets; /* the entries that are S3 buckets, in ascending order */
    uint32_t *last_probe;      /* entry number at which tree_child() begins its next search */
};

/* Initializes `tree` with only a root directory. */
void tree_init(struct tree *tree, struct scratch *scratch);
void tree_free(struct tree *tree);
/* Sets the root directory, which must have no entries yet, to a copy of `like`. */
void tree_set_top(struct tree *tree, const struct tree_entry *like);
/* Adds a copy of `like` as `name` in `parent`, not as a hard link, and returns its number. The
 * caller adds the entries of one directory after another, in the order of their names. */
uint32_t tree_add(struct tree *tree, uint32_t parent, struct slice name,
                  const struct tree_entry *like);
void tree_set_primary(struct tree *tree, uint32_t entry, uint32_t primary);
void tree_set_attributes(struct tree *tree, uint32_t entry, struct tree_attributes attr);
/* Points each hard link's `primary` at the first entry for its file in the same snapshot. */
void tree_join_links(struct tree *tree);

struct tree_entry tree_get(const struct tree *tree, uint32_t entry);
struct tree_name tree_name_of(const struct tree *tree, uint32_t entry);
/* Returns the entry `name` of `directory`, or TREE_NONE. `directory` may be TREE_NONE. It takes
 * constant time if the name is next to the one that was searched last. */
uint32_t tree_child(const struct tree *tree, uint32_t directory, const char *name);
/* Returns the entry at a path below the top, or TREE_NONE. The empty path is the top. */
uint32_t tree_lookup(const struct tree *tree, const char *path);
/* Returns the path of an entry, below the path `top`. The caller frees it. */
char *tree_path(const struct tree *tree, uint32_t entry, const char *top);

/* Hashes the names, hard links and attributes (except atime) of all entries but the root. */
uint64_t tree_shape_digest(const struct tree *tree);
/* Hashes tree_shape_digest() and each entry's FILEID and version. Two trees of one store with equal
 * digests are equal in all respects. */
uint64_t tree_version_digest(const struct tree *tree);

struct tree_attributes tree_attributes_of(const struct stat *attr);
struct stat tree_attributes_to_stat(struct tree_attributes attr);
bool tree_attributes_equal(struct tree_attributes a, struct tree_attributes b);

static inline bool tree_is_directory(const struct tree *tree, uint32_t entry)
{
    return S_ISDIR(tree_get(tree, entry).attr.mode);
}

static inline bool tree_same_kind(struct tree_attributes a, struct tree_attributes b)
{
    return ((a.mode ^ b.mode) & S_IFMT) == 0;
}

/* A range of entry numbers, [at, end): the children of a directory that remain to be visited. */
struct tree_range {
    uint32_t at, end;
};

/* Returns the entries of `directory`, or none if that is TREE_NONE. */
struct tree_range tree_children(const struct tree *tree, uint32_t directory);
/* For a merge of two directories: compares the names of their next entries like strcmp(). A range
 * that is empty comes last. */
int tree_compare_next(const struct tree *a, struct tree_range in_a, const struct tree *b,
                      struct tree_range in_b);

#endif
