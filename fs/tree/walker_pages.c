/* Reads the entries of one directory for a walker, a page at a time; see walker_priv.h.
 *
 * For a walk in name order, a directory of several pages goes through an external sort. Only the
 * directories of its last page keep their nodes; the others are looked up again. */
#include "tree/walker_priv.h"

#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

struct visit *visit_new(struct walker *walker, struct visit *parent, const struct vfs_entry *entry)
{
    struct visit *visit = base_alloc(sizeof *visit);
    *visit = (struct visit){.walker = walker,
                            .parent = parent,
                            .state = entry->node != NULL ? VISIT_IDLE : VISIT_UNRESOLVED,
                            .entry = *entry};
    visit->entry.name = base_string(slice_str(entry->name));
    vfs_node_ref(entry->node);
    return visit;
}

void visit_drop_page(struct visit *visit)
{
    for (size_t i = visit->next_branch; i < visit->branch_count; i++)
        visit_drop(visit->branches[i].visit);
    free(visit->branches);
    visit->branches = NULL;
    visit->branch_count = visit->next_branch = visit->next_entry = 0;
    visit->walker->held_entries -= visit->page.count;
    reply_clear(&visit->page);
}

void visit_free(struct visit *visit)
{
    if (visit->state == VISIT_ARRIVED)
        visit->walker->held_entries -= visit->reply.count;
    reply_clear(&visit->reply);
    if (visit->sorter != NULL)
        sorter_clear(visit->sorter);
    free(visit->sorter);
    free_const(visit->entry.name);
    vfs_node_unref(visit->entry.node);
    free(visit);
}

void visit_drop(struct visit *visit)
{
    if (visit == NULL)
        return;
    visit_drop_page(visit);
    visit->is_dropped = true;
    if (visit->state == VISIT_RESOLVING || visit->state == VISIT_LISTING)
        list_push_back(&visit->walker->dropped, &visit->link);
    else
        visit_free(visit);
}

/* ---- calls ---- */

static void call_end(struct visit *visit, enum visit_state state)
{
    struct walker *walker = visit->walker;
    visit->state = state;
    walker->calls--;
    walker->may_read_ahead = true;
    if (visit->is_dropped) {
        list_remove(&visit->link);
        visit_free(visit);
    }
    walker->options.wake(walker->options.arg);
}

static void visit_on_resolved(void *arg, const struct vfs_result *result)
{
    struct visit *visit = arg;
    bool is_directory = result->error == 0 && S_ISDIR(result->attr.st_mode);
    visit->entry.error = result->error;
    if (result->error < 0) {
        reply_store(&visit->reply, result);
    } else {
        visit->entry.attr = result->attr;
        visit->entry.identity = vfs_node_identity(result->node);
        visit->entry.node = is_directory ? vfs_node_ref(result->node) : NULL;
    }
    call_end(visit, is_directory ? VISIT_IDLE : VISIT_NO_DIRECTORY);
}

void visit_resolve(struct visit *visit, struct vfs *vfs, struct vfs_path path)
{
    visit->state = VISIT_RESOLVING;
    visit->walker->calls++;
    vfs_stat(vfs, path, visit_on_resolved, visit);
}

static void visit_on_listed(void *arg, const struct vfs_result *result)
{
    struct visit *visit = arg;
    reply_store(&visit->reply, result);
    visit->walker->held_entries += visit->reply.count;
    call_end(visit, VISIT_ARRIVED);
}

void visit_request(struct visit *visit)
{
    if (visit->state == VISIT_UNRESOLVED) {
        struct vfs_path path = {.at = visit->parent->entry.node, .text = visit->entry.name};
        visit_resolve(visit, vfs_of(path.at), path);
    } else if (visit->state == VISIT_IDLE) {
        visit->state = VISIT_LISTING;
        visit->walker->calls++;
        vfs_list(vfs_of(visit->entry.node), (struct vfs_path){.at = visit->entry.node},
                 visit->cookie, visit->walker->options.detail, visit_on_listed, visit);
    }
}

/* ---- pages ---- */

/* Returns the path of the visited entry, relative to the walk's root. The caller frees it. */
static char *path_of(const struct visit *visit)
{
    size_t size = 0;
    for (const struct visit *at = visit; at->parent != NULL; at = at->parent)
        size += strlen(at->entry.name) + (at != visit);
    char *path = base_alloc(size + 1);
    for (const struct visit *at = visit; at->parent != NULL; at = at->parent) {
        size -= strlen(at->entry.name);
        memcpy(path + size, at->entry.name, strlen(at->entry.name));
        if (size > 0)
            path[--size] = '/';
    }
    return path;
}

/* Lets the caller edit the page that has arrived, and removes the entries that it does not want. */
static void filter_page(struct visit *visit)
{
    const struct walk_options *options = &visit->walker->options;
    struct reply *page = &visit->reply;
    char *path = options->edit_page != NULL || options->wants != NULL ? path_of(visit) : NULL;
    if (options->edit_page != NULL && page->error == 0)
        options->edit_page(options->arg, visit->entry.node, path, page);
    visit->has_entries |= page->count > 0;
    size_t kept = 0;
    for (size_t i = 0; i < page->count; i++) {
        if (options->wants == NULL || options->wants(options->arg, path, &page->entries[i])) {
            page->entries[kept++] = page->entries[i];
        } else {
            free_const(page->entries[i].name);
            vfs_node_unref(page->entries[i].node);
        }
    }
    page->count = kept;
    free(path);
}

/* Makes `page` the one that is visited next, and takes it over. */
static void open_page(struct visit *visit, struct reply *page)
{
    visit->page = *page;
    *page = (struct reply){0};
    visit->walker->held_entries += visit->page.count;
    visit->walker->may_read_ahead = true;
    visit->branches = base_alloc((visit->page.count + 1) * sizeof *visit->branches);
    for (size_t i = 0; i < visit->page.count; i++)
        if (visit->page.entries[i].error < 0 || S_ISDIR(visit->page.entries[i].attr.st_mode))
            visit->branches[visit->branch_count++].index = i;
}

static int compare_names(const void *left, const void *right)
{
    return strcmp(((const struct vfs_entry *)left)->name, ((const struct vfs_entry *)right)->name);
}

/* Adds the page that has arrived to the sorter. The last page stays, for the sake of its nodes. */
static void sort_page(struct visit *visit)
{
    if (visit->sorter == NULL) {
        visit->sorter = base_alloc(sizeof *visit->sorter);
        sorter_init(visit->sorter, visit->walker->options.sort_space);
    }
    for (size_t i = 0; i < visit->reply.count; i++) {
        struct vfs_entry entry = visit->reply.entries[i];
        if (visit->cookie != 0)
            entry.node = NULL;
        SORTER_ADD(visit->sorter, slice_str(entry.name), BYTES_OF(entry));
    }
    if (visit->cookie != 0) {
        reply_clear(&visit->reply);
    } else {
        sorter_seal(visit->sorter);
        visit->state = VISIT_SORTED;
    }
}

static void open_sorted_page(struct visit *visit)
{
    const struct scratch *space = visit->walker->options.sort_space;
    struct reply page = {.entries = base_alloc(VFS_LIST_MAX * sizeof *page.entries)};
    struct sorter_record record;
    while (page.count < VFS_LIST_MAX && sorter_next(visit->sorter, &record) && space->error == 0) {
        struct vfs_entry *entry = &page.entries[page.count++];
        sorter_value_take(record.value, entry, sizeof *entry);
        entry->name = base_string(record.key);
        vfs_node_ref(entry->node);
    }
    if (page.count < VFS_LIST_MAX)
        visit->state = VISIT_LISTED;
    if (page.count < VFS_LIST_MAX && space->error < 0) {
        char why[300];
        scratch_explain(space, why, sizeof why);
        reply_clear(&visit->reply);
        reply_store(&visit->reply, &(struct vfs_result){.error = -ENOSPC, .why = why});
    }
    open_page(visit, &page);
}

static void take_arrived_page(struct visit *visit)
{
    struct reply *page = &visit->reply;
    visit->walker->held_entries -= page->count;
    filter_page(visit);
    visit->cookie = page->next;
    visit->state = page->next != 0 ? VISIT_IDLE : VISIT_LISTED;
    if (page->error < 0)
        return;
    if (visit->walker->options.sort_space == NULL) {
        open_page(visit, page);
    } else if (visit->sorter != NULL || page->next != 0) {
        sort_page(visit);
    } else {
        if (page->count > 1)
            qsort(page->entries, page->count, sizeof *page->entries, compare_names);
        open_page(visit, page);
    }
}

bool visit_turn_page(struct visit *visit)
{
    const struct walker *walker = visit->walker;
    assert(visit->next_entry == visit->page.count);
    if (visit->state != VISIT_ARRIVED && visit->state != VISIT_SORTED)
        return false;
    if (visit != walker->current && walker->options.sort_space != NULL &&
        (visit->state == VISIT_SORTED || visit->reply.next != 0))
        return false;
    visit_drop_page(visit);
    if (visit->state == VISIT_ARRIVED)
        take_arrived_page(visit);
    else
        open_sorted_page(visit);
    return true;
}
