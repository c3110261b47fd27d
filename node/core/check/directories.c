/* directories: the directories of all views as one graph. A node is the prefix of a directory's
 * entries, and an edge is one of its names, with the views that show that name. */
#include "core/check/check_priv.h"

#include "rules/annex.h"
#include "rules/fork.h"

#include <stdlib.h>

struct directory_node *directories_get(struct directories *directories, struct slice prefix)
{
    struct directory_node *node = directories->last;
    if (node == NULL || !slice_equal(node->prefix, prefix))
        node = map_get(&directories->by_prefix, prefix);
    if (node == NULL) {
        node = base_alloc(sizeof *node + prefix.size + 1);
        if (prefix.size > 0)
            memcpy(node + 1, prefix.data, prefix.size);
        node->prefix = slice_of(node + 1, prefix.size);
        map_put(&directories->by_prefix, prefix, node);
    }
    directories->last = node;
    return node;
}

/* Frees the names of `node` that are from before the pass `pass`, except those in a view of
 * `kept`, which are left with these views. */
static void drop_names(struct directory_node *node, unsigned pass, view_set kept)
{
    for (struct edge **link = &node->names; *link != NULL;) {
        struct edge *edge = *link;
        if (edge->pass < pass)
            edge->views &= kept;
        if (edge->views != 0) {
            link = &edge->next_of_child;
            continue;
        }
        *link = edge->next_of_child;
        free(edge);
    }
}

void directories_add_name(struct check *check, struct directory_node *parent, struct slice name,
                          struct slice prefix, view_set views, enum edge_role role)
{
    struct directory_node *child = directories_get(&check->directories, prefix);
    if (views & VIEW_LIVE)
        drop_names(child, check->pass, 0);
    struct edge *edge = base_alloc(sizeof *edge + name.size + 1);
    *edge = (struct edge){.parent = parent,
                          .child = child,
                          .next_of_child = child->names,
                          .views = views,
                          .pass = check->pass,
                          .role = role};
    memcpy(edge->name, name.data, name.size);
    child->names = edge;
}

void directories_note_location(struct directories *directories, struct slice key,
                               const struct version *location)
{
    const struct op_id *version = &location->op;
    struct directory_node *node = directories_get(directories, key);
    node->location = *version;
    node->location_hash = hash64(location->value);
    directories->locations.sequence +=
        hash64_seeded(slice_of(version->session.bytes, SESSION_SIZE), version->sequence);
}

/* A pass can miss a directory that is being renamed. Its live name therefore stays until a later
 * pass finds another. */
void directories_begin_pass(struct directories *directories)
{
    directories->locations = (struct op_id){0};
    MAP_EACH(entry, &directories->by_prefix)
    {
        struct directory_node *node = entry->value;
        drop_names(node, UINT32_MAX, VIEW_LIVE);
        buf_free(&node->version_entries);
        *node = (struct directory_node){.prefix = node->prefix, .names = node->names};
    }
}

/* ---- reachability ---- */

enum marking { MARK_REACHED, MARK_IN_SCOPE };

static view_set *marks_of(struct directory_node *node, enum marking marking)
{
    return marking == MARK_REACHED ? &node->reached : &node->in_scope;
}

/* Marks `top` in `views`, and each directory below it in the views in which it is below. */
static void mark_below(struct directory_node *top, view_set views, enum marking marking)
{
    struct directory_node *queue = top;
    *marks_of(top, marking) |= views;
    top->next_queued = NULL;
    while (queue != NULL) {
        struct directory_node *node = queue;
        queue = node->next_queued;
        node->queued = false;
        for (struct edge *edge = node->children; edge != NULL; edge = edge->next_of_parent) {
            struct directory_node *child = edge->child;
            view_set added = *marks_of(node, marking) & edge->views & ~*marks_of(child, marking);
            *marks_of(child, marking) |= added;
            if (marking == MARK_REACHED)
                edge->leads |= added;
            if (added == 0 || child->queued)
                continue;
            child->queued = true;
            child->next_queued = queue;
            queue = child;
        }
    }
}

/* Returns the live name of `node` that has the least key, so that all passes choose the same. */
static struct edge *first_live_name(const struct directory_node *node)
{
    struct edge *first = NULL;
    for (struct edge *edge = node->names; edge != NULL; edge = edge->next_of_child) {
        if ((edge->views & VIEW_LIVE) == 0)
            continue;
        int order = first != NULL ? slice_compare(edge->parent->prefix, first->parent->prefix) : -1;
        if (order < 0 || (order == 0 && strcmp(edge->name, first->name) < 0))
            first = edge;
    }
    return first;
}

static void edge_key(const struct edge *edge, struct buf *out)
{
    out->size = 0;
    key_join(out, edge->parent->prefix, slice_str(edge->name));
}

/* Returns the directory above `node` that has no name, or else the one with the least prefix in the
 * cycle above it. */
static struct directory_node *find_top(struct directory_node *node, size_t directory_count)
{
    for (size_t steps = 0; steps < directory_count; steps++) {
        const struct edge *edge = first_live_name(node);
        if (edge == NULL)
            return node;
        node = edge->parent;
    }
    struct directory_node *top = node;
    for (struct directory_node *at = node; (at = first_live_name(at)->parent) != node;)
        if (slice_compare(at->prefix, top->prefix) < 0)
            top = at;
    return top;
}

/* Each rename of a directory changes its location record (PROTOCOL 11), and so ends a suspicion.
 * The prefix of a directory from before protocol version 3 does not lead to that record. */
static struct op_id location_version(const struct check *check, const struct directory_node *node)
{
    return fork_is_location(node->prefix) ? node->location : check->directories.locations;
}

/* In a cycle, the finding's `entry` is the name of `top`. */
static void note_unreachable(struct check *check, struct directory_node *top)
{
    const struct edge *name = first_live_name(top);
    struct buf key = {0};
    mark_below(top, VIEW_LIVE, MARK_REACHED);
    if (!check_is_whole(check))
        return;
    mark_below(top, VIEW_LIVE, MARK_IN_SCOPE);
    if (name != NULL)
        edge_key(name, &key);
    suspect_note(check, &(struct suspect){.kind = CHECK_UNREACHABLE_DIRECTORY,
                                          .key = top->prefix,
                                          .version = location_version(check, top),
                                          .entry = buf_slice(&key),
                                          .views = VIEW_LIVE,
                                          .have = name != NULL});
    buf_free(&key);
}

/* ---- directories with several live names, as a merge of two histories can leave them ---- */

/* Hides all live names of `node` but one, by preference that in its location record. Siblings of
 * one name are one name. */
static void hide_spare_names(const struct check *check, struct directory_node *node)
{
    if (node->names == NULL || node->names->next_of_child == NULL)
        return;
    const struct edge *kept = first_live_name(node);
    struct buf key = {0};
    bool is_certain = true;
    for (const struct edge *edge = node->names; edge != NULL; edge = edge->next_of_child) {
        if ((edge->views & VIEW_LIVE) == 0)
            continue;
        is_certain = is_certain && edge->role != EDGE_CHANGING && edge->pass == check->pass;
        edge_key(edge, &key);
        if (hash64(buf_slice(&key)) == node->location_hash)
            kept = edge;
    }
    buf_free(&key);
    for (struct edge *edge = node->names; is_certain && edge != NULL; edge = edge->next_of_child)
        if ((edge->views & VIEW_LIVE) &&
            (edge->parent != kept->parent || strcmp(edge->name, kept->name) != 0)) {
            edge->role = EDGE_SPARE;
            edge->views &= ~VIEW_LIVE;
        }
}

/* Shows the hidden names again. One of them leads to `node` if the preferred name does not. */
static void show_spare_names(struct directory_node *node)
{
    for (struct edge *edge = node->names; edge != NULL; edge = edge->next_of_child) {
        if (edge->role != EDGE_SPARE)
            continue;
        edge->views |= VIEW_LIVE;
        if (edge->parent->reached & ~node->reached & VIEW_LIVE) {
            edge->leads |= VIEW_LIVE;
            mark_below(node, VIEW_LIVE, MARK_REACHED);
        }
    }
}

/* Notes each live name but the one that leads to `node`, so deleting them loses no path. The
 * finding's `key` is the name that stays. */
static void note_extra_names(struct check *check, const struct directory_node *node)
{
    const struct edge *kept = NULL;
    uint64_t spares = 0;
    for (const struct edge *edge = node->names; edge != NULL; edge = edge->next_of_child) {
        spares += edge->role == EDGE_SPARE;
        kept = edge->leads & VIEW_LIVE ? edge : kept;
    }
    if (spares == 0 || kept == NULL)
        return;
    struct buf kept_key = {0}, key = {0};
    edge_key(kept, &kept_key);
    for (const struct edge *edge = node->names; edge != NULL; edge = edge->next_of_child) {
        edge_key(edge, &key);
        if ((edge->views & VIEW_LIVE) && !slice_equal(buf_slice(&key), buf_slice(&kept_key)))
            suspect_note(check, &(struct suspect){.kind = CHECK_WRONG_LINKS,
                                                  .key = buf_slice(&kept_key),
                                                  .version = location_version(check, node),
                                                  .entry = buf_slice(&key),
                                                  .views = VIEW_LIVE,
                                                  .have = spares + 1,
                                                  .want = 1});
    }
    buf_free(&kept_key);
    buf_free(&key);
}

/* ---- all directories ---- */

/* Marks the annexes of `owner` (rules/annex.h). Snapshots are read for versions, not for uploads.
 */
static void mark_annexes(struct directories *directories, const struct directory_node *owner)
{
    for (enum annex_kind kind = ANNEX_VERSIONS; kind <= ANNEX_LISTS; kind++) {
        struct buf prefix = {0};
        annex_prefix(&prefix, owner->prefix, kind);
        const struct directory_node *annex = map_get(&directories->by_prefix, buf_slice(&prefix));
        buf_free(&prefix);
        for (struct edge *edge = annex ? annex->names : NULL; edge; edge = edge->next_of_child) {
            view_set shown = edge->views & (kind == ANNEX_UPLOADS ? VIEW_LIVE : owner->reached);
            edge->leads |= shown;
            mark_below(edge->child, shown, MARK_REACHED);
            mark_below(edge->child, shown & owner->in_scope, MARK_IN_SCOPE);
        }
    }
}

/* In a snapshot, the path may lead to another directory than it does now. */
static void mark_scope_by_path(struct check *check)
{
    for (view_set left = check->views.all; left != 0;) {
        view_set view = left & -left, same = left;
        struct directory_node *node = directories_get(&check->directories, slice_of(NULL, 0));
        for (struct slice rest = check->path; node != NULL && rest.size > 0;) {
            const uint8_t *slash = memchr(rest.data, '/', rest.size);
            size_t size = slash != NULL ? (size_t)(slash - rest.data) : rest.size;
            const struct edge *edge = node->children;
            while (edge != NULL && ((edge->views & view) == 0 ||
                                    !slice_equal(slice_str(edge->name), slice_of(rest.data, size))))
                edge = edge->next_of_parent;
            node = edge != NULL ? edge->child : NULL;
            same &= edge != NULL ? edge->views : view;
            size = min_size(size + 1, rest.size);
            rest = slice_of(rest.data + size, rest.size - size);
        }
        if (node != NULL)
            mark_below(node, same, MARK_IN_SCOPE);
        left &= ~same;
    }
}

static void mark_reached(struct check *check, struct directory_node *root,
                         struct directory_node *hidden)
{
    MAP_EACH(entry, &check->directories.by_prefix)
    {
        struct directory_node *node = entry->value;
        for (struct edge *edge = node->names; edge != NULL; edge = edge->next_of_child) {
            edge->leads = 0;
            edge->role = edge->role == EDGE_SPARE ? EDGE_NAME : edge->role;
            edge->next_of_parent = edge->parent->children;
            edge->parent->children = edge;
        }
        hide_spare_names(check, node);
    }
    mark_below(root, check->views.all, MARK_REACHED);
    mark_below(hidden, VIEW_LIVE, MARK_REACHED);
    MAP_EACH(entry, &check->directories.by_prefix)
    show_spare_names(entry->value);
}

void directories_resolve(struct check *check)
{
    struct directories *directories = &check->directories;
    struct directory_node *root = directories_get(directories, slice_of(NULL, 0));
    struct directory_node *hidden = directories_get(directories, slice_str(HIDDEN_ROOT));
    struct directory_node *scope = directories_get(directories, check->prefix);
    mark_reached(check, root, hidden);
    mark_below(scope, scope->reached | VIEW_LIVE, MARK_IN_SCOPE);
    if (check_is_whole(check))
        mark_below(hidden, VIEW_LIVE, MARK_IN_SCOPE);
    else
        mark_scope_by_path(check);
    MAP_EACH(entry, &directories->by_prefix)
    {
        const struct directory_node *node = entry->value;
        if (hidden->children != NULL)
            mark_annexes(directories, node);
    }
    MAP_EACH(entry, &directories->by_prefix)
    {
        struct directory_node *node = entry->value;
        node->is_adrift = (node->reached & VIEW_LIVE) == 0;
    }
    MAP_EACH(entry, &directories->by_prefix)
    {
        struct directory_node *node = entry->value;
        if (node->live_entries > 0 && (node->reached & VIEW_LIVE) == 0)
            note_unreachable(check, find_top(node, directories->by_prefix.count));
    }
    struct check_summary *summary = &check->result.summary;
    summary->files = summary->directories = 0;
    MAP_EACH(entry, &directories->by_prefix)
    {
        const struct directory_node *node = entry->value;
        note_extra_names(check, node);
        if ((node->in_scope & VIEW_LIVE) == 0)
            continue;
        if (hidden->children != NULL)
            versions_compare(check, node);
        summary->files += node->live_files;
        summary->directories += node->live_entries - node->live_files;
    }
}

/* ---- paths ---- */

view_set directory_path(const struct directory_node *directory, view_set views, struct buf *out)
{
    view_set view = views & VIEW_LIVE ? VIEW_LIVE : views & -views;
    struct buf names = {0}; /* pointers, from the bottom up */
    for (;;) {
        const struct edge *edge = directory->names;
        while (edge != NULL && (edge->leads & view) == 0)
            edge = edge->next_of_child;
        if (edge == NULL)
            break;
        const char *name = edge->name;
        buf_append(&names, (const void *)&name, sizeof name);
        views &= edge->leads;
        directory = edge->parent;
    }
    bool is_hidden = slice_equal(directory->prefix, slice_str(HIDDEN_ROOT));
    struct slice top = is_hidden ? slice_str(KEY_RESERVED) : directory->prefix;
    buf_append(out, top.data, top.size);
    for (const char *name; names.size > 0; names.size -= sizeof name) {
        memcpy((void *)&name, names.blob->data + names.size - sizeof name, sizeof name);
        buf_append(out, "/", out->size > 0);
        buf_append(out, name, strlen(name));
    }
    buf_free(&names);
    return top.size > 0 ? view : views;
}

void directories_free(struct directories *directories)
{
    MAP_EACH(entry, &directories->by_prefix)
    {
        struct directory_node *node = entry->value;
        drop_names(node, UINT32_MAX, 0);
        buf_free(&node->version_entries);
        free(node);
    }
    map_free(&directories->by_prefix);
    *directories = (struct directories){0};
}
