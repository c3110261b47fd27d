/* See send_kept.h. The tree is built again breadth first, one directory at a time. */
#include "mirror/send/send_kept.h"

#include "client/loss_guard.h"
#include "client/lost_files.h"
#include "client/snapshot_settings.h"
#include "mirror/send/diff.h"
#include "mirror/send/send_guard.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

/* An entry of the tree that is being built. Exactly one of `new` and `kept` exists. */
struct child {
    const char *name;
    uint32_t new, kept;
    uint32_t old, copy; /* what `new` continues in the old tree, and in the receiver's */
};

struct children {
    struct child *items;
    size_t count, capacity;
};

struct keeper {
    const struct tree *theirs;
    struct scanned_tree *old, *new;
    bool may_lack_names; /* and may have set files back */
    bool is_outdated;    /* a loss may have set any file back */
    bool has_forgotten_files;
    uint32_t *earlier;   /* see diff_pair() */
    uint32_t *copies;    /* for each entry of the old tree: that of `theirs` with its path */
    uint32_t *originals; /* the inverse of `copies` */
    struct tree tree;
    struct children built; /* one for each entry of `tree` */
    size_t lost_count;
};

static void children_add(struct children *children, struct child child)
{
    if (children->count == children->capacity) {
        children->capacity = max_size(16, 2 * children->capacity);
        children->items = base_realloc(children->items, children->capacity * sizeof child);
    }
    children->items[children->count++] = child;
}

static struct child kept_child(const char *name, uint32_t kept)
{
    return (struct child){name, TREE_NONE, kept, TREE_NONE, TREE_NONE};
}

/* Adds the receiver's `copy`, if there is one, in place of the lost entry `name`. */
static void keep(struct keeper *keeper, struct children *children, uint32_t directory,
                 const char *name, uint32_t copy)
{
    char *parent = tree_path(&keeper->new->tree, directory, keeper->new->path);
    char *path = path_join(parent, name);
    report_path(path, copy != TREE_NONE ? "lost on the source; the mirror keeps its last copy"
                                        : "lost on the source, and the mirror has no copy");
    free(path);
    free(parent);
    keeper->lost_count++;
    if (copy != TREE_NONE)
        children_add(children, kept_child(name, copy));
}

/* ---- the entries that the source has ---- */

static struct child child_of(const struct keeper *keeper, const struct child *parent,
                             uint32_t entry)
{
    const struct tree_entry *new = &keeper->new->tree.entries[entry];
    struct child child = {new->name, entry, TREE_NONE, keeper->earlier[new->primary], TREE_NONE};
    if (child.old == TREE_NONE)
        child.old = tree_child(&keeper->old->tree, parent->old, new->name);
    if (child.old != TREE_NONE)
        child.copy = keeper->copies[child.old];
    if (child.copy == TREE_NONE)
        child.copy = tree_child(keeper->theirs, parent->copy, new->name);
    if (child.copy != TREE_NONE && !tree_same_kind(new, &keeper->theirs->entries[child.copy]))
        child.copy = TREE_NONE;
    return child;
}

/* Returns true if only the name or other attributes of the file have changed since the base. */
static bool has_content_of(const struct tree_entry *new, const struct tree_entry *old)
{
    return op_equal(&new->identity.version, &old->identity.version) ||
           (op_equal(&new->identity.file, &old->identity.file) &&
            new->identity.content_version == old->identity.content_version &&new->attr.mtime_ns ==
                old->attr.mtime_ns &&new->attr.size == old->attr.size);
}

/* `copy` differs from a file that has not changed since the base. The receiver inverts the mtime of
 * a copy that it has lost itself. An older copy is either one that was kept while the file was
 * unreadable, or was written with an explicit mtime and then set back on the source. */
static bool is_set_back(const struct keeper *keeper, const struct tree_attributes *file,
                        const struct tree_attributes *copy)
{
    bool is_lost_on_receiver = (uint64_t)(copy->mtime_ns ^ file->mtime_ns) >> 62 == 1;
    return keeper->may_lack_names && !is_lost_on_receiver &&
           (keeper->is_outdated || copy->mtime_ns > file->mtime_ns);
}

/* A file that the receiver has as it is needs no reading. */
static bool is_lost_file(const struct keeper *keeper, const struct child *child)
{
    const struct tree_entry *new = &keeper->new->tree.entries[child->new];
    if (S_ISDIR(new->attr.mode))
        return false;
    if (child->old != TREE_NONE && child->copy != TREE_NONE &&
        has_content_of(new, &keeper->old->tree.entries[child->old])) {
        const struct tree_attributes *copy = &keeper->theirs->entries[child->copy].attr;
        if (copy->mtime_ns == new->attr.mtime_ns && copy->size == new->attr.size) {
            if (op_equal(&new->identity.version,
                         &keeper->old->tree.entries[child->old].identity.version))
                return false;
        } else if (is_set_back(keeper, &new->attr, copy)) {
            return true;
        }
    }
    return S_ISREG(new->attr.mode) && new->identity.has_record &&lost_files_have(
                                          keeper->new->lost, &keeper->new->io,
                                          keeper->new->tree.entries[new->parent].node, new->name);
}

/* ---- the entries that it lacks ---- */

static void note_tombstone(void *arg, const struct toystore_result *result)
{
    *(bool *)arg = result->status == TOYSTORE_NOT_FOUND && !op_none(&result->op);
}

/* history --forget also takes a deleted file out of the snapshots, but leaves its tombstone. */
static bool is_forgotten(const struct keeper *keeper, uint32_t directory, const char *name)
{
    struct buf key = {0};
    bool has_tombstone = false;
    if (!keeper->has_forgotten_files)
        return false;
    vfs_entry_key(keeper->new->tree.entries[directory].node, name, &key);
    const struct toystore_request get = {
        .type = TOYSTORE_GET, .key = bytes_of(buf_slice(&key)), .strict = 1};
    if (!remote_call(keeper->new->io.remote, &get, note_tombstone, &has_tombstone))
        run_stop_disconnected(keeper->new->run);
    buf_free(&key);
    return has_tombstone;
}

/* The scan of the old tree has also left out what it could not read. */
static bool old_tree_lacks(const struct keeper *keeper, uint32_t directory, const char *name)
{
    struct reply reply = {0};
    if (directory == TREE_NONE || !tree_is_directory(&keeper->old->tree, directory))
        return true;
    if (tree_child(&keeper->old->tree, directory, name) != TREE_NONE)
        return false;
    vfs_stat(scanned_tree_vfs(keeper->old, directory),
             scanned_tree_child(keeper->old, directory, name), reply_store, &reply);
    bool lacks = scanned_tree_try(keeper->old, &reply) == -ENOENT;
    reply_clear(&reply);
    return lacks;
}

static bool scan_has_hidden(const struct keeper *keeper, uint32_t directory, const char *name)
{
    if (keeper->new->corrupt.count == 0)
        return false;
    char *parent = tree_path(&keeper->new->tree, directory, ""), *path = path_join(parent, name);
    bool is_hidden = map_remove(&keeper->new->corrupt, slice_str(path)) != NULL;
    free(path);
    free(parent);
    return is_hidden;
}

static void add_lost_names(struct keeper *keeper, const struct child *parent,
                           struct children *children)
{
    const struct tree_entry *copy = &keeper->theirs->entries[parent->copy];
    uint32_t original = keeper->originals[parent->copy];
    for (uint32_t i = copy->first_child; i < copy->first_child + copy->child_count; i++) {
        const char *name = keeper->theirs->entries[i].name;
        if (tree_child(&keeper->new->tree, parent->new, name) == TREE_NONE &&
            (scan_has_hidden(keeper, parent->new, name) ||
             (keeper->may_lack_names && old_tree_lacks(keeper, original, name) &&
              !is_forgotten(keeper, parent->new, name))))
            keep(keeper, children, parent->new, name, i);
    }
}

/* ---- the tree ---- */

static int compare_children(const void *a, const void *b)
{
    return strcmp(((const struct child *)a)->name, ((const struct child *)b)->name);
}

static void list_children(struct keeper *keeper, const struct child *parent, struct children *ret)
{
    bool is_kept = parent->kept != TREE_NONE;
    const struct tree *from = is_kept ? keeper->theirs : &keeper->new->tree;
    const struct tree_entry *entry = &from->entries[is_kept ? parent->kept : parent->new];
    for (uint32_t i = entry->first_child; i < entry->first_child + entry->child_count; i++) {
        struct child child =
            is_kept ? kept_child(from->entries[i].name, i) : child_of(keeper, parent, i);
        if (!is_kept && is_lost_file(keeper, &child))
            keep(keeper, ret, parent->new, child.name, child.copy);
        else
            children_add(ret, child);
    }
    if (parent->copy != TREE_NONE)
        add_lost_names(keeper, parent, ret);
    if (ret->count > 1)
        qsort(ret->items, ret->count, sizeof *ret->items, compare_children);
}

static void copy_identity(struct tree_entry *to, const struct tree_entry *from)
{
    to->attr = from->attr;
    to->identity = from->identity;
    to->node = from->node;
    to->part = from->part;
}

static void build_directory(struct keeper *keeper, uint32_t directory)
{
    const struct child parent = keeper->built.items[directory];
    struct children children = {0};
    list_children(keeper, &parent, &children);
    for (size_t i = 0; i < children.count; i++) {
        const struct child *child = &children.items[i];
        uint32_t at =
            tree_add(&keeper->tree, directory, slice_str(child->name), (struct tree_attributes){0});
        if (child->kept != TREE_NONE)
            keeper->tree.entries[at].attr = keeper->theirs->entries[child->kept].attr;
        else
            copy_identity(&keeper->tree.entries[at], &keeper->new->tree.entries[child->new]);
        children_add(&keeper->built, *child);
    }
    free(children.items);
}

/* Returns true for a new directory that has the name of a lost one. It continues the receiver's
 * copy of that one, which may be a bucket with versions. */
static bool replaces_lost_directory(const struct keeper *keeper, uint32_t entry)
{
    const struct child *child = &keeper->built.items[entry];
    return keeper->may_lack_names && child->copy != TREE_NONE && child->old == TREE_NONE &&
           tree_is_directory(&keeper->tree, entry) && keeper->originals[child->copy] == TREE_NONE;
}

/* Returns the result of send_kept_apply(). Kept names of one object of the receiver stay hard
 * links. */
static uint32_t *join_kept(struct keeper *keeper)
{
    uint32_t *kept = tree_new_table(&keeper->tree), *first = tree_new_table(keeper->theirs);
    bool has_loss = keeper->lost_count > 0;
    for (uint32_t i = 0; i < keeper->tree.count; i++) {
        if (replaces_lost_directory(keeper, i)) {
            kept[i] = keeper->built.items[i].copy;
            has_loss = true;
        }
        if (keeper->built.items[i].kept == TREE_NONE)
            continue;
        kept[i] = keeper->theirs->entries[keeper->built.items[i].kept].primary;
        if (first[kept[i]] == TREE_NONE)
            first[kept[i]] = i;
        keeper->tree.entries[i].primary = first[kept[i]];
    }
    free(first);
    if (has_loss)
        return kept;
    free(kept);
    return NULL;
}

static void report_uncopied(struct keeper *keeper)
{
    MAP_EACH(entry, &keeper->new->corrupt)
    {
        char *below = base_string(map_key(entry)), *path = path_join(keeper->new->path, below);
        report_path(path, "lost on the source, and the mirror has no copy");
        keeper->lost_count++;
        free(path);
        free(below);
    }
}

/* Finds out why the source's snapshot may differ from the receiver's cut. */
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

uint32_t *send_kept_apply(const struct tree *theirs, struct scanned_tree *old, bool has_base,
                          struct scanned_tree *new)
{
    struct keeper keeper = {.theirs = theirs, .old = old, .new = new};
    if (has_base && theirs != &old->tree)
        read_history(&keeper, new->run->client);
    if (!keeper.may_lack_names && lost_files_are_none(new->lost))
        return NULL;
    keeper.earlier = diff_pair(&old->tree, &new->tree);
    keeper.copies = pair_by_path(&old->tree, theirs);
    keeper.originals = pair_by_path(theirs, &old->tree);
    tree_init(&keeper.tree);
    copy_identity(&keeper.tree.entries[TREE_TOP], &new->tree.entries[TREE_TOP]);
    children_add(&keeper.built, (struct child){"", TREE_TOP, TREE_NONE, TREE_TOP, TREE_TOP});
    for (uint32_t i = 0; i < keeper.tree.count; i++)
        if (tree_is_directory(&keeper.tree, i))
            build_directory(&keeper, i);
    report_uncopied(&keeper);
    tree_join_links(&keeper.tree);
    uint32_t *kept = join_kept(&keeper);
    tree_free(&new->tree); /* all directories, and so all nodes, are in the new tree */
    new->tree = keeper.tree;
    free(keeper.built.items);
    free(keeper.earlier);
    free(keeper.copies);
    free(keeper.originals);
    return kept;
}
