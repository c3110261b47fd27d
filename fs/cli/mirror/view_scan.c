/* view_scan(): reads a tree breadth first. The first pages of the next directories are requested
 * ahead, or each small directory would cost a round trip. */
#include "cli/mirror/view.h"

#include <stdlib.h>

enum { AHEAD = 16 };

struct scanner {
    struct tree_view *view;
    const char *skipped;
    bool has_skipped;
    struct reply pages[AHEAD];
    size_t started, taken;
    uint32_t next_to_start;
};

static void list(struct tree_view *view, uint32_t directory, uint64_t after, struct reply *page)
{
    vfs_list(view_vfs(view, directory), view_path(view, directory), after, VFS_LIST_BRIEF,
             reply_store, page);
}

static struct reply *take_first_page(struct scanner *scanner)
{
    struct tree_view *view = scanner->view;
    for (; scanner->next_to_start < view->tree.count && scanner->started < scanner->taken + AHEAD;
         scanner->next_to_start++)
        if (tree_is_directory(&view->tree, scanner->next_to_start))
            list(view, scanner->next_to_start, 0, &scanner->pages[scanner->started++ % AHEAD]);
    return &scanner->pages[scanner->taken++ % AHEAD];
}

static uint32_t add_entry(struct tree_view *view, uint32_t directory,
                          const struct vfs_entry *listed)
{
    uint32_t number = tree_add(&view->tree, directory, slice_str(listed->name),
                               tree_attributes_of(&listed->attr));
    struct tree_entry *entry = &view->tree.entries[number];
    entry->identity = listed->identity;
    entry->part = overlay_part_of(&view->io, view->tree.entries[directory].node);
    entry->node = S_ISDIR(listed->attr.st_mode) ? vfs_node_ref(listed->node) : NULL;
    if (listed->siblings && view->damage == DAMAGE_RELEASES) { /* the cut that is being sent */
        char *path = tree_path(&view->tree, number, view->path);
        report_path(path, "has siblings, and only the visible version is mirrored; see \"Resolve "
                          "conflicts\" in the operations guide");
        free(path);
    }
    return number;
}

/* Reads an entry again that the listing could not read, which also yields the cause in words. */
static void add_unread_entry(struct tree_view *view, uint32_t directory, struct vfs_entry listed)
{
    struct reply reply = {0};
    vfs_stat(view_vfs(view, directory), view_child(view, directory, listed.name), reply_store,
             &reply);
    int error = view_try(view, &reply);
    if (error == 0) {
        listed.attr = reply.attr;
        listed.node = reply.node;
        listed.identity = vfs_node_identity(reply.node);
        add_entry(view, directory, &listed);
    } else if (view->damage != DAMAGE_HIDES) {
        view_wait(view, &reply, &view->tree, add_entry(view, directory, &listed));
    } else if (reply.status == TOYSTORE_IO && !S_ISDIR(listed.attr.st_mode)) {
        char *parent = tree_path(&view->tree, directory, ""),
             *path = path_join(parent, listed.name);
        map_put(&view->corrupt, slice_str(path), view);
        free(parent);
        free(path);
    }
    reply_clear(&reply);
}

static void wait_for_page(struct tree_view *view, uint32_t directory, struct reply *page)
{
    if (view->io.overlay != NULL && store_io_wait(&view->io, page) == 0) {
        char *path = tree_path(&view->tree, directory, "");
        overlay_edit_page(&view->io, view->tree.entries[directory].node, path, page);
        free(path);
    }
    if (view->damage == DAMAGE_HIDES)
        view_try(view, page);
    else
        view_wait(view, page, &view->tree, directory);
}

static void scan_directory(struct scanner *scanner, uint32_t directory)
{
    struct tree_view *view = scanner->view;
    struct reply *page = take_first_page(scanner);
    for (;;) {
        wait_for_page(view, directory, page);
        for (size_t i = 0; i < page->count; i++) {
            const struct vfs_entry *listed = &page->entries[i];
            if (directory == TREE_TOP && scanner->skipped &&
                strcmp(listed->name, scanner->skipped) == 0)
                scanner->has_skipped = true;
            else if (listed->error < 0)
                add_unread_entry(view, directory, *listed);
            else
                add_entry(view, directory, listed);
        }
        uint64_t after = page->next;
        reply_clear(page);
        if (after == 0)
            break;
        list(view, directory, after, page);
    }
    tree_sort_children(&view->tree, directory);
}

bool view_scan(struct tree_view *view, const char *skipped)
{
    struct scanner scanner = {.view = view, .skipped = skipped};
    assert(view->tree.count == 1 && view->tree.entries[TREE_TOP].node != NULL);
    for (uint32_t i = 0; i < view->tree.count; i++)
        if (tree_is_directory(&view->tree, i))
            scan_directory(&scanner, i);
    tree_join_links(&view->tree);
    return scanner.has_skipped;
}
