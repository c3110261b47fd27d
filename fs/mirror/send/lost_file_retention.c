/* Keeps the receiver's copies of lost files; see lost_file_retention.h. The tree is built again
 * breadth first, one directory at a time. */
#include "mirror/send/lost_file_retention.h"

#include "client/losses/backup_mirror_loss_guard.h"
#include "client/losses/lost_files.h"
#include "client/settings/snapshot_settings.h"
#include "fs/core/store/keys.h"
#include "tree/tree_entry_matching.h"

#include <stdlib.h>

/* An entry of the tree that is being built. Exactly one of `new` and `kept` exists. */
struct child {
    uint32_t new, kept;
    /* The entries that correspond to `new` in the old tree and in the receiver's. */
    uint32_t old, copy;
};

struct keeper {
    const struct tree *theirs;
    struct scanned_tree *old, *new;
    bool may_lack_names; /* true if a data loss may have removed names and reverted files */
    bool is_outdated;    /* true if a data loss may have reverted any file */
    bool has_forgotten_files;
    struct entry_map earlier; /* new entry -> its earlier version in the old tree */
    struct entry_map copies; /* entry of the old tree -> the entry of `theirs` with the same path */
    struct entry_map originals; /* the inverse of `copies` */
    struct scratch_map copied;  /* set of the paths in new->corrupt that the receiver has */
    struct tree tree;
    struct scratch_rows built; /* a struct child for each entry of `tree` */
    size_t lost_count;
};

/* A directory of the tree that is being built. */
struct parent {
    uint32_t number;
    struct child child;
};

static struct child built_at(const struct keeper *keeper, uint32_t entry)
{
    struct child child;
    scratch_rows_get(&keeper->built, entry, &child);
    return child;
}

static void add_kept(struct keeper *keeper, const struct parent *parent, const char *name,
                     uint32_t kept)
{
    const struct tree_entry entry = {.attr = tree_get(keeper->theirs, kept).attr};
    tree_add(&keeper->tree, parent->number, slice_str(name), &entry);
    scratch_rows_add(&keeper->built, &(struct child){TREE_NONE, kept, TREE_NONE, TREE_NONE});
}

/* Reports the entry `name` as lost, and adds the receiver's `copy` instead, unless TREE_NONE. */
static void keep(struct keeper *keeper, const struct parent *parent, const char *name,
                 uint32_t copy)
{
    char *directory = tree_path(&keeper->new->tree, parent->child.new, keeper->new->path);
    char *path = path_join(directory, name);
    report_path(path, copy != TREE_NONE ? "lost on the source; the mirror keeps its last copy"
                                        : "lost on the source, and the mirror has no copy");
    free(path);
    free(directory);
    keeper->lost_count++;
    if (copy != TREE_NONE)
        add_kept(keeper, parent, name, copy);
}

/* ---- the entries that the source has ---- */

static struct child child_of(const struct keeper *keeper, const struct child *parent,
                             uint32_t entry, const char *name)
{
    struct tree_entry new = tree_get(&keeper->new->tree, entry);
    struct child child = {entry, TREE_NONE, entry_map_get(&keeper->earlier, new.primary),
                          TREE_NONE};
    if (child.old == TREE_NONE)
        child.old = tree_child(&keeper->old->tree, parent->old, name);
    child.copy = entry_map_get(&keeper->copies, child.old);
    if (child.copy == TREE_NONE)
        child.copy = tree_child(keeper->theirs, parent->copy, name);
    if (child.copy != TREE_NONE &&
        !tree_same_kind(new.attr, tree_get(keeper->theirs, child.copy).attr))
        child.copy = TREE_NONE;
    return child;
}

/* Returns true if the file has the same contents in `new` as in `old`, going by its metadata. */
static bool has_content_of(const struct tree_entry *new, const struct tree_entry *old)
{
    return op_equal(&new->identity.version, &old->identity.version) ||
           (op_equal(&new->identity.file, &old->identity.file) &&
            new->identity.content_version == old->identity.content_version &&
            new->attr.mtime_ns == old->attr.mtime_ns && new->attr.size == old->attr.size);
}

/* Returns true if data loss may have reverted the source's `file`, which was not written since the
 * last run but differs from the receiver's `copy`. The receiver inverts the mtime of a copy that it
 * has lost itself. An older copy may just have been kept while the file was unreadable. */
static bool is_set_back(const struct keeper *keeper, const struct tree_attributes *file,
                        const struct tree_attributes *copy)
{
    bool is_lost_on_receiver = (uint64_t)(copy->mtime_ns ^ file->mtime_ns) >> 62 == 1;
    return keeper->may_lack_names && !is_lost_on_receiver &&
           (keeper->is_outdated || copy->mtime_ns > file->mtime_ns);
}

/* Returns true if data loss has reverted the source's file or made it unreadable. Does not read a
 * file of which the receiver has an equal copy. */
static bool is_lost_file(const struct keeper *keeper, const struct child *child, const char *name)
{
    struct tree_entry file = tree_get(&keeper->new->tree, child->new);
    if (S_ISDIR(file.attr.mode))
        return false;
    if (child->old != TREE_NONE && child->copy != TREE_NONE) {
        struct tree_entry old = tree_get(&keeper->old->tree, child->old);
        struct tree_attributes copy = tree_get(keeper->theirs, child->copy).attr;
        bool is_like_copy = copy.mtime_ns == file.attr.mtime_ns && copy.size == file.attr.size;
        if (is_like_copy && op_equal(&file.identity.version, &old.identity.version))
            return false;
        if (!is_like_copy && has_content_of(&file, &old) && is_set_back(keeper, &file.attr, &copy))
            return true;
    }
    return S_ISREG(file.attr.mode) && file.identity.has_record &&
           !lost_files_are_none(keeper->new->lost) &&
           lost_files_have(keeper->new->lost, &keeper->new->io,
                           scanned_tree_node(keeper->new, file.parent), name);
}

static void add_present(struct keeper *keeper, const struct parent *parent, uint32_t entry)
{
    struct tree_name name = tree_name_of(&keeper->new->tree, entry);
    struct child child = child_of(keeper, &parent->child, entry, name.text);
    if (is_lost_file(keeper, &child, name.text)) {
        keep(keeper, parent, name.text, child.copy);
        return;
    }
    struct tree_entry like = tree_get(&keeper->new->tree, entry);
    tree_add(&keeper->tree, parent->number, slice_str(name.text), &like);
    scratch_rows_add(&keeper->built, &child);
}

/* ---- the entries that it lacks ---- */

static void note_tombstone(void *arg, const struct toystore_result *result)
{
    *(bool *)arg = result->status == TOYSTORE_NOT_FOUND && !op_none(&result->op);
}

/* Returns true if `history --forget` may have removed `name`, which then has a tombstone. */
static bool is_forgotten(const struct keeper *keeper, uint32_t directory, const char *name)
{
    struct buf key = {0};
    bool has_tombstone = false;
    if (!keeper->has_forgotten_files)
        return false;
    vfs_entry_key(scanned_tree_node(keeper->new, directory), name, &key);
    const struct toystore_request get = {
        .type = TOYSTORE_GET, .key = bytes_of(buf_slice(&key)), .strict = 1};
    if (!remote_call(keeper->new->io.remote, &get, note_tombstone, &has_tombstone))
        run_stop_disconnected(keeper->new->client);
    buf_free(&key);
    return has_tombstone;
}

/* Returns true if the old snapshot lacks `name`. Looks it up, as scans omit unreadable entries. */
static bool old_tree_lacks(const struct keeper *keeper, uint32_t directory, const char *name)
{
    struct reply reply = {0};
    if (directory == TREE_NONE || !tree_is_directory(&keeper->old->tree, directory))
        return true;
    if (tree_child(&keeper->old->tree, directory, name) != TREE_NONE)
        return false;
    struct vfs_path path = {.at = scanned_tree_node(keeper->old, directory), .text = name};
    vfs_stat(scanned_tree_vfs(keeper->old, path), path, reply_store, &reply);
    bool lacks = scanned_tree_try(keeper->old, &reply) == -ENOENT;
    reply_clear(&reply);
    return lacks;
}

static bool scan_has_hidden(struct keeper *keeper, uint32_t directory, const char *name)
{
    if (keeper->new->corrupt.count == 0)
        return false;
    char *parent = tree_path(&keeper->new->tree, directory, ""), *path = path_join(parent, name);
    bool is_hidden = scratch_map_get(&keeper->new->corrupt, slice_str(path), NULL);
    if (is_hidden)
        scratch_map_put(&keeper->copied, slice_str(path), slice_str(""));
    free(path);
    free(parent);
    return is_hidden;
}

/* Keeps the receiver's entry `copy`, which the source lacks, if that is because of a loss. */
static void add_missing(struct keeper *keeper, const struct parent *parent, uint32_t copy)
{
    struct tree_name name = tree_name_of(keeper->theirs, copy);
    uint32_t directory = parent->child.new;
    if (scan_has_hidden(keeper, directory, name.text) ||
        (keeper->may_lack_names &&
         old_tree_lacks(keeper, entry_map_get(&keeper->originals, parent->child.copy), name.text) &&
         !is_forgotten(keeper, directory, name.text)))
        keep(keeper, parent, name.text, copy);
}

/* ---- the tree ---- */

/* Merges the entries of a directory with those of the receiver's copy of it. */
static void build_directory(struct keeper *keeper, uint32_t directory)
{
    const struct parent parent = {directory, built_at(keeper, directory)};
    struct tree_range kept = tree_children(keeper->theirs, parent.child.kept);
    struct tree_range present = tree_children(&keeper->new->tree, parent.child.new);
    struct tree_range copied = tree_children(keeper->theirs, parent.child.copy);
    for (; kept.at < kept.end; kept.at++)
        add_kept(keeper, &parent, tree_name_of(keeper->theirs, kept.at).text, kept.at);
    while (present.at < present.end || copied.at < copied.end) {
        int order = tree_compare_next(&keeper->new->tree, present, keeper->theirs, copied);
        if (order <= 0)
            add_present(keeper, &parent, present.at++);
        else
            add_missing(keeper, &parent, copied.at);
        copied.at += order >= 0;
    }
}

/* Returns true for a new directory that has the name of a lost one. It continues the receiver's
 * copy of that one, which may be a bucket with versions. */
static bool replaces_lost_directory(const struct keeper *keeper, uint32_t entry, struct child child)
{
    return keeper->may_lack_names && child.copy != TREE_NONE && child.old == TREE_NONE &&
           tree_is_directory(&keeper->tree, entry) &&
           !entry_map_has(&keeper->originals, child.copy);
}

/* Fills `kept` with the receiver's copies of lost entries, and preserves the hard links among them.
 * Returns true if anything is lost. */
static bool join_kept(struct keeper *keeper, struct entry_map *kept)
{
    struct entry_map first = entry_map_new(spill_space());
    bool has_loss = keeper->lost_count > 0;
    for (uint32_t i = 0; i < keeper->tree.count; i++) {
        struct child child = built_at(keeper, i);
        if (replaces_lost_directory(keeper, i, child)) {
            entry_map_set(kept, i, child.copy);
            has_loss = true;
        }
        if (child.kept == TREE_NONE)
            continue;
        uint32_t object = tree_get(keeper->theirs, child.kept).primary;
        entry_map_set(kept, i, object);
        if (!entry_map_has(&first, object))
            entry_map_set(&first, object, i);
        tree_set_primary(&keeper->tree, i, entry_map_get(&first, object));
    }
    entry_map_free(&first);
    return has_loss;
}

static void report_uncopied(struct keeper *keeper)
{
    struct buf room = {0};
    uint64_t at = 0;
    for (const char *below;
         (below = scratch_buf_next_text(&keeper->new->corrupt_paths, &at, &room)) != NULL;) {
        if (scratch_map_get(&keeper->copied, slice_str(below), NULL))
            continue;
        char *path = path_join(keeper->new->path, below);
        report_path(path, "lost on the source, and the mirror has no copy");
        keeper->lost_count++;
        free(path);
    }
    buf_free(&room);
}

/* Records in `keeper` whether data loss or `history --forget` may have altered old snapshots. */
static void read_history(struct keeper *keeper, struct store_client *client)
{
    uint64_t last_loss;
    int status = loss_guard_last_acknowledged(client, "mirror", &last_loss);
    if (status == EXIT_DONE)
        status = loss_guard_check_outdated(client, "mirror", 0, &keeper->is_outdated);
    if (status != EXIT_DONE)
        run_exit(status);
    if (last_loss == 0)
        return;
    struct stored_settings *stored = settings_fetch(client);
    if (stored == NULL)
        run_exit(EXIT_NO_QUORUM);
    keeper->may_lack_names = true;
    keeper->has_forgotten_files = stored->settings.forgotten_count > 0;
    free(stored);
}

bool send_kept_apply(const struct tree *theirs, struct scanned_tree *old, bool has_base,
                     struct scanned_tree *new, struct entry_map *kept)
{
    static const struct child top = {TREE_TOP, TREE_NONE, TREE_TOP, TREE_TOP};
    struct keeper keeper = {.theirs = theirs,
                            .old = old,
                            .new = new,
                            .copied.scratch = spill_space(),
                            .built = SCRATCH_ROWS_OF(spill_space(), top)};
    if (has_base && theirs != &old->tree)
        read_history(&keeper, new->client);
    if (!keeper.may_lack_names && lost_files_are_none(new->lost))
        return false;
    keeper.earlier = pair_with_earlier(&new->tree, &old->tree, NULL);
    keeper.copies = pair_by_path(&old->tree, theirs);
    keeper.originals = pair_by_path(theirs, &old->tree);
    struct tree_entry like = tree_get(&new->tree, TREE_TOP);
    tree_init(&keeper.tree, spill_space());
    tree_set_top(&keeper.tree, &like);
    scratch_rows_add(&keeper.built, &top);
    for (uint32_t i = 0; i < keeper.tree.count; i++)
        if (tree_is_directory(&keeper.tree, i))
            build_directory(&keeper, i);
    report_uncopied(&keeper);
    tree_join_links(&keeper.tree);
    bool has_loss = join_kept(&keeper, kept);
    scanned_tree_renumber(new, &keeper.tree);
    scratch_rows_free(&keeper.built);
    scratch_map_free(&keeper.copied);
    entry_map_free(&keeper.earlier);
    entry_map_free(&keeper.copies);
    entry_map_free(&keeper.originals);
    return has_loss;
}
