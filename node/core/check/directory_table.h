/* directory_table: the directories of all views (the live tree and the snapshots) as one graph, in
 * a check's scratch space. A node is the prefix of a directory's entries, and an edge is one of its
 * names, with the views that show that name.
 *
 * The facts about directories go into a sorter in any order, and a job builds the table from them.
 * Directories are numbered in the order of their prefixes, and edges in the order of the
 * directories that they name. Only a job may use the table. It works on copies of the rows. */
#ifndef TOYSTORE_CORE_CHECK_DIRECTORY_TABLE_H
#define TOYSTORE_CORE_CHECK_DIRECTORY_TABLE_H

#include "base/external_sorter.h"
#include "wire/types.h"

/* A set of views of the tree. Bit i is snapshot i of the check's settings; VIEW_LIVE is the live
 * tree. */
__extension__ typedef unsigned __int128 view_set;
#define VIEW_LIVE ((view_set)1 << 127)

enum edge_role {
    EDGE_NAME,
    EDGE_CHANGING, /* the name is being renamed, or is known only from an earlier pass */
    EDGE_SPARE     /* an extra live name of a directory, which keeps another by preference */
};

/* One name of a directory. */
struct edge {
    view_set views;
    view_set leads; /* live tree and snapshots in which the directory's path ends in this name */
    uint64_t index, child;
    uint64_t key_at;
    uint32_t key_size;
    enum edge_role role;
};

/* A live directory entry that may be an S3 version list or data file (rules/hidden_bucket_dirs.h).
 */
struct version_entry {
    uint64_t rdev;
    uint64_t digest; /* hash of the entry's op id */
};

struct entry_counts {
    uint64_t live_entries, live_files;
};

struct directory_location {
    struct op_id version; /* version of the directory's location record, which renames write */
    uint64_t key_hash;    /* hash of the entry key that the location record names */
};

struct row_range {
    uint64_t first, count;
};

struct directory_node {
    view_set reached, in_scope;
    uint64_t index;
    uint64_t prefix_at;
    struct row_range names, children, version_entries;
    struct entry_counts counts;
    struct directory_location location;
    uint32_t prefix_size;
    bool is_adrift; /* true if this pass found no path to the directory in the live tree */
};

struct directory_table {
    struct scratch *scratch;
    struct scratch_array nodes, edges, version_entries, keys;
    struct scratch_array children; /* indexes of the edges, sorted by parent directory */
    struct buf probe;
};

/* ---- facts; each adds the directory with this prefix if it is new ---- */

/* Adds the entry counts of the directory `prefix` to `facts`, the input of the directory graph;
 * those of several calls add up. `version_entries` is an array of struct version_entry (S3
 * versions). */
void directory_fact_entries(struct sorter *facts, struct slice prefix, struct entry_counts counts,
                            struct slice version_entries);
/* Records that the entry `key` names the directory `prefix` in `views` (snapshots or the live
 * tree). The caller must also add a fact for the parent directory of `key`. */
void directory_fact_name(struct sorter *facts, struct slice prefix, struct slice key,
                         view_set views, enum edge_role role);
void directory_fact_location(struct sorter *facts, struct slice prefix,
                             struct directory_location location);

/* Rebuilds the directory graph from `facts` (directory_fact_*()), and clears them. A directory
 * keeps its live names unless `facts` has another: a scan can miss it during a rename. */
void directory_table_build(struct directory_table *table, struct sorter *facts);
/* Frees the table's rows without blocking. The table can be built again. */
void directory_table_free(struct directory_table *table);

/* ---- rows; each bool is false if there is no such row, or the scratch space has failed ---- */

bool directory_get(struct directory_table *table, uint64_t index, struct directory_node *ret);
bool directory_find(struct directory_table *table, struct slice prefix, struct directory_node *ret);
void directory_put(struct directory_table *table, const struct directory_node *node);
/* Reads the directory's key prefix into `out`, replacing its contents, and returns the prefix. */
struct slice directory_prefix(struct directory_table *table, const struct directory_node *node,
                              struct buf *out);
bool directory_name_at(struct directory_table *table, const struct directory_node *node, uint64_t i,
                       struct edge *ret);
/* Sets *ret_edge to the table index of the i-th subdirectory's entry. Returns false if none. */
bool directory_child_at(struct directory_table *table, const struct directory_node *node,
                        uint64_t i, uint64_t *ret_edge);
bool directory_version_entry_at(struct directory_table *table, const struct directory_node *node,
                                uint64_t i, struct version_entry *ret);

bool edge_get(struct directory_table *table, uint64_t index, struct edge *ret);
void edge_put(struct directory_table *table, const struct edge *edge);
/* Reads the key of the edge's directory entry into `out`, and returns that key. */
struct slice edge_key(struct directory_table *table, const struct edge *edge, struct buf *out);
bool edge_parent(struct directory_table *table, const struct edge *edge,
                 struct directory_node *ret);

#endif
