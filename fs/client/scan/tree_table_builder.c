/* scanned_tree_scan(): walks a tree in name order, and builds its table. */
#include "client/scan/scanned_tree.h"

#include "tree/tree_builder.h"

#include <stdlib.h>

struct scanner {
    struct scanned_tree *scanned;
    const char *skipped;
    bool has_skipped;
    struct tree_builder builder;
};

static bool scanner_wants(void *arg, const char *directory, const struct vfs_entry *entry)
{
    struct scanner *scanner = arg;
    bool is_skipped = *directory == '\0' && scanner->skipped != NULL &&
                      strcmp(entry->name, scanner->skipped) == 0;
    scanner->has_skipped |= is_skipped;
    return !is_skipped;
}

static void add_entry(struct scanner *scanner, const struct walk_step *step)
{
    struct scanned_tree *scanned = scanner->scanned;
    const struct vfs_entry *listed = step->entry;
    struct tree_entry entry = scanned_entry_of(&listed->attr, listed->identity, listed->node);
    entry.part = overlay_part_of(&scanned->io, step->parent);
    entry.is_redirect = listed->node != NULL && vfs_of(listed->node) != vfs_of(step->parent);
    if (!tree_builder_add(&scanner->builder, step->depth, listed->name, &entry))
        run_stop(EXIT_NO, scanned->path,
                 "has over 4 billion names; run the command for each of its directories");
    if (listed->siblings && scanned->on_siblings != NULL) {
        char *path = path_join(scanned->path, step->path);
        scanned->on_siblings(path);
        free(path);
    }
}

/* Handles an unreadable entry or directory: exits, unless the scan may leave such files out. */
static void handle_failure(struct scanned_tree *scanned, const struct walk_step *step)
{
    bool is_entry = step->event == WALK_UNREADABLE && step->depth > 0;
    bool is_lost = is_entry && scanned->lost != NULL &&
                   lost_files_have_name(scanned->lost, &scanned->io, step->parent,
                                        step->entry->name, step->failure);
    char *path = path_join(scanned->path, step->path);
    if (!is_lost && scanned->damage != DAMAGE_HIDES)
        scanned_tree_stop(scanned, path, step->failure);
    if (!is_lost)
        scanned_tree_stop_at_outage(scanned, path, step->failure);
    free(path);
    store_io_note_progress(&scanned->io); /* however slow it was, the cluster has answered */
    if (is_lost ||
        (is_entry && step->failure->status == TOYSTORE_IO && !S_ISDIR(step->entry->attr.st_mode))) {
        scratch_map_put(&scanned->corrupt, slice_str(step->path), slice_str(""));
        scratch_buf_add_text(&scanned->corrupt_paths, slice_str(step->path));
    }
}

void scanned_tree_end_walk(struct scanned_tree *scanned, struct walk *walk)
{
    if (scanned->io.state == STORE_IO_DISCONNECTED)
        run_stop_disconnected(scanned->client);
    if (store_io_failed(&scanned->io))
        run_exit(store_io_explain(&scanned->io, scanned->path));
    walk_end(walk);
}

bool scanned_tree_scan(struct scanned_tree *scanned, const char *skipped)
{
    struct scanner scanner = {.scanned = scanned, .skipped = skipped};
    struct walk walk;
    assert(scanned->top != NULL);
    if (!tree_is_directory(&scanned->tree, TREE_TOP))
        return false;
    tree_builder_init(&scanner.builder, &scanned->tree);
    walk_begin(&walk, &scanned->io, (struct vfs_path){.at = scanned->top},
               (struct walk_options){.detail = VFS_LIST_BRIEF,
                                     .sort_space = spill_space(),
                                     .wants = scanner_wants,
                                     .arg = &scanner});
    for (const struct walk_step *step; (step = walk_next(&walk)) != NULL;) {
        if (step->failure != NULL)
            handle_failure(scanned, step);
        else if (step->event != WALK_LEAVE && step->depth > 0)
            add_entry(&scanner, step);
    }
    scanned_tree_end_walk(scanned, &walk);
    tree_builder_finish(&scanner.builder);
    return scanner.has_skipped;
}
