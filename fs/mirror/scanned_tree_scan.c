/* scanned_tree_scan(): reads a tree breadth first. The first pages of the next directories are
 * requested ahead, or each small directory would cost a round trip. */
#include "mirror/scanned_tree.h"

#include <stdlib.h>

enum { AHEAD = 16 };

struct scanner {
    struct scanned_tree *scanned;
    const char *skipped;
    bool has_skipped;
    struct reply pages[AHEAD];
    size_t started, taken;
    uint32_t next_to_start;
};

static void list(struct scanned_tree *scanned, uint32_t directory, uint64_t after,
                 struct reply *page)
{
    vfs_list(scanned_tree_vfs(scanned, directory), scanned_tree_path(scanned, directory), after,
             VFS_LIST_BRIEF, reply_store, page);
}

static struct reply *take_first_page(struct scanner *scanner)
{
    struct scanned_tree *scanned = scanner->scanned;
    for (;
         scanner->next_to_start < scanned->tree.count && scanner->started < scanner->taken + AHEAD;
         scanner->next_to_start++)
        if (tree_is_directory(&scanned->tree, scanner->next_to_start))
            list(scanned, scanner->next_to_start, 0, &scanner->pages[scanner->started++ % AHEAD]);
    return &scanner->pages[scanner->taken++ % AHEAD];
}

static uint32_t add_entry(struct scanned_tree *scanned, uint32_t directory,
                          const struct vfs_entry *listed)
{
    uint32_t number = tree_add(&scanned->tree, directory, slice_str(listed->name),
                               tree_attributes_of(&listed->attr));
    struct tree_entry *entry = &scanned->tree.entries[number];
    entry->identity = listed->identity;
    entry->part = overlay_part_of(&scanned->io, scanned->tree.entries[directory].node);
    entry->node = S_ISDIR(listed->attr.st_mode) ? vfs_node_ref(listed->node) : NULL;
    if (listed->siblings && scanned->damage == DAMAGE_RELEASES) { /* the cut that is being sent */
        char *path = tree_path(&scanned->tree, number, scanned->path);
        report_path(path, "has siblings, and only the visible version is mirrored; see \"Resolve "
                          "conflicts\" in the operations guide");
        free(path);
    }
    return number;
}

/* Reads an entry again that the listing could not read, which also yields the cause in words. */
static void add_unread_entry(struct scanned_tree *scanned, uint32_t directory,
                             struct vfs_entry listed)
{
    struct reply reply = {0};
    vfs_stat(scanned_tree_vfs(scanned, directory),
             scanned_tree_child(scanned, directory, listed.name), reply_store, &reply);
    bool is_lost = store_io_wait(&scanned->io, &reply) < 0 && scanned->lost != NULL &&
                   lost_files_have_name(scanned->lost, &scanned->io,
                                        scanned->tree.entries[directory].node, listed.name, &reply);
    if (!is_lost && scanned_tree_try(scanned, &reply) == 0) {
        listed.attr = reply.attr;
        listed.node = reply.node;
        listed.identity = vfs_node_identity(reply.node);
        add_entry(scanned, directory, &listed);
    } else if (!is_lost && scanned->damage != DAMAGE_HIDES) {
        scanned_tree_wait(scanned, &reply, &scanned->tree, add_entry(scanned, directory, &listed));
    } else if (is_lost || (reply.status == TOYSTORE_IO && !S_ISDIR(listed.attr.st_mode))) {
        char *parent = tree_path(&scanned->tree, directory, ""),
             *path = path_join(parent, listed.name);
        map_put(&scanned->corrupt, slice_str(path), scanned);
        free(parent);
        free(path);
    }
    reply_clear(&reply);
}

static void wait_for_page(struct scanned_tree *scanned, uint32_t directory, struct reply *page)
{
    if (scanned->io.overlay != NULL && store_io_wait(&scanned->io, page) == 0) {
        char *path = tree_path(&scanned->tree, directory, "");
        overlay_edit_page(&scanned->io, scanned->tree.entries[directory].node, path, page);
        free(path);
    }
    if (scanned->damage == DAMAGE_HIDES)
        scanned_tree_try(scanned, page);
    else
        scanned_tree_wait(scanned, page, &scanned->tree, directory);
}

static void scan_directory(struct scanner *scanner, uint32_t directory)
{
    struct scanned_tree *scanned = scanner->scanned;
    struct reply *page = take_first_page(scanner);
    for (;;) {
        wait_for_page(scanned, directory, page);
        for (size_t i = 0; i < page->count; i++) {
            const struct vfs_entry *listed = &page->entries[i];
            if (directory == TREE_TOP && scanner->skipped &&
                strcmp(listed->name, scanner->skipped) == 0)
                scanner->has_skipped = true;
            else if (listed->error < 0)
                add_unread_entry(scanned, directory, *listed);
            else
                add_entry(scanned, directory, listed);
        }
        uint64_t after = page->next;
        reply_clear(page);
        if (after == 0)
            break;
        list(scanned, directory, after, page);
    }
    tree_sort_children(&scanned->tree, directory);
}

bool scanned_tree_scan(struct scanned_tree *scanned, const char *skipped)
{
    struct scanner scanner = {.scanned = scanned, .skipped = skipped};
    assert(scanned->tree.count == 1 && scanned->tree.entries[TREE_TOP].node != NULL);
    for (uint32_t i = 0; i < scanned->tree.count; i++)
        if (tree_is_directory(&scanned->tree, i))
            scan_directory(&scanner, i);
    tree_join_links(&scanned->tree);
    return scanner.has_skipped;
}
