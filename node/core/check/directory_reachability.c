/* directory_reachability: finds out which views reach each directory, and which directories are
 * unreachable or have several names. The first half of a pass collects the facts; a job does the
 * rest, on the table that it builds from them (directory_table.h). */
#include "core/check/check_priv.h"

#include "rules/hidden_bucket_dirs.h"
#include "rules/diverged_record_merge.h"

enum { VERSION_ENTRIES_BYTES_MAX = 4096 };

/* ---- collecting the facts ---- */

static void flush_entries(struct check *check)
{
    struct directories *directories = &check->directories;
    directory_fact_entries(&check->sorters[SORTER_DIRECTORIES], buf_slice(&directories->prefix),
                           directories->counts, buf_slice(&directories->version_entries));
    directories->counts = (struct entry_counts){0};
    directories->version_entries.size = 0;
}

void directories_enter(struct check *check, struct slice prefix)
{
    struct directories *directories = &check->directories;
    if (slice_equal(prefix, buf_slice(&directories->prefix)) &&
        directories->version_entries.size < VERSION_ENTRIES_BYTES_MAX)
        return;
    flush_entries(check);
    directories->prefix.size = 0;
    buf_append(&directories->prefix, prefix.data, prefix.size);
}

void directories_note_location(struct check *check, struct slice key,
                               const struct version *location)
{
    const struct op_id *version = &location->op;
    directory_fact_location(&check->sorters[SORTER_DIRECTORIES], key,
                            (struct directory_location){*version, hash64(location->value)});
    check->directories.locations.sequence +=
        hash64_seeded(slice_of(version->session.bytes, SESSION_SIZE), version->sequence);
}

void directories_free(struct directories *directories)
{
    directory_table_free(&directories->table);
    buf_free(&directories->prefix);
    buf_free(&directories->version_entries);
    *directories = (struct directories){.table = directories->table};
}

/* ---- reachability ---- */

enum marking { MARK_REACHED, MARK_IN_SCOPE };

static view_set *marks_of(struct directory_node *node, enum marking marking)
{
    return marking == MARK_REACHED ? &node->reached : &node->in_scope;
}

/* Adds `views` to the marks of `node`, and offers its marks to the edges below it. */
static void mark(struct directory_table *table, struct directory_node *node, view_set views,
                 enum marking marking, struct sorter *offers)
{
    uint8_t key[sizeof(uint64_t)];
    view_set marks = *marks_of(node, marking) |= views;
    directory_put(table, node);
    for (uint64_t i = 0, edge; directory_child_at(table, node, i, &edge); i++)
        SORTER_ADD(offers, sorter_key_of_u64(key, edge), BYTES_OF(marks));
}

static void take_offer(struct directory_table *table, struct sorter_record offer,
                       enum marking marking, struct sorter *offers)
{
    struct directory_node child;
    struct edge edge;
    view_set added;
    sorter_value_take(offer.value, &added, sizeof added);
    if (!edge_get(table, sorter_key_to_u64(offer.key.data), &edge) ||
        !directory_get(table, edge.child, &child))
        return;
    added &= edge.views & ~*marks_of(&child, marking);
    if (added == 0)
        return;
    if (marking == MARK_REACHED) {
        edge.leads |= added;
        edge_put(table, &edge);
    }
    mark(table, &child, added, marking, offers);
}

/* Marks the directory `top` in `views`, and each directory below it in the views in which it is
 * below. The search takes one level at a time, sorted, so that it reads the table in order. */
static void mark_below(struct directory_table *table, uint64_t top, view_set views,
                       enum marking marking)
{
    struct directory_node node;
    struct sorter level, next;
    struct sorter_record offer;
    sorter_init(&next, table->scratch);
    if (directory_get(table, top, &node))
        mark(table, &node, views, marking, &next);
    for (bool has_offers = true; has_offers; sorter_clear(&level)) {
        level = next;
        sorter_init(&next, table->scratch);
        sorter_seal(&level);
        for (has_offers = false; sorter_next(&level, &offer); has_offers = true)
            take_offer(table, offer, marking, &next);
    }
}

/* Finds the live name of `node` that has the least key, so that all passes choose the same. */
static bool first_live_name(struct directory_table *table, const struct directory_node *node,
                            struct buf *ret_key)
{
    struct buf key = {0};
    struct edge edge;
    bool is_found = false;
    for (uint64_t i = 0; directory_name_at(table, node, i, &edge); i++) {
        if ((edge.views & VIEW_LIVE) == 0)
            continue;
        if (!is_found || slice_compare(edge_key(table, &edge, &key), buf_slice(ret_key)) < 0)
            edge_key(table, &edge, ret_key);
        is_found = true;
    }
    buf_free(&key);
    return is_found;
}

/* Replaces `node` with the parent of its first live name. Returns false if it has none. */
static bool climb(struct directory_table *table, struct directory_node *node)
{
    struct buf key = {0};
    struct directory_node parent;
    bool has_parent = first_live_name(table, node, &key) &&
                      directory_find(table, key_parent(buf_slice(&key)), &parent);
    if (has_parent)
        *node = parent;
    buf_free(&key);
    return has_parent;
}

/* Returns the directory above `node` that has no name, or else the one with the least prefix in the
 * cycle above it, which Brent's algorithm finds. */
static struct directory_node find_top(struct directory_table *table, struct directory_node node)
{
    uint64_t landmark = node.index;
    for (uint64_t steps = 1;; steps++) {
        if (!climb(table, &node))
            return node;
        if (node.index == landmark)
            break;
        if ((steps & (steps - 1)) == 0)
            landmark = node.index;
    }
    struct directory_node top = node;
    while (climb(table, &node) && node.index != landmark)
        if (node.index < top.index)
            top = node;
    return top;
}

/* Each rename of a directory changes its location record
 * (protocol/directory-rename.md#location-records), and so ends a suspicion. The prefix of a
 * directory from before protocol version 3 does not lead to that record. */
static struct op_id location_version(const struct check *check, const struct directory_node *node,
                                     struct slice prefix)
{
    return fork_is_location(prefix) ? node->location.version : check->directories.locations;
}

/* In a cycle, the finding's `entry` is the name of `top`. */
static void note_unreachable(struct check *check, struct directory_node top)
{
    struct directory_table *table = &check->directories.table;
    struct buf prefix = {0}, key = {0};
    mark_below(table, top.index, VIEW_LIVE, MARK_REACHED);
    if (!check_is_whole(check))
        return;
    mark_below(table, top.index, VIEW_LIVE, MARK_IN_SCOPE);
    bool has_name = first_live_name(table, &top, &key);
    directory_prefix(table, &top, &prefix);
    suspect_note(check,
                 &(struct suspect){.kind = CHECK_UNREACHABLE_DIRECTORY,
                                   .key = buf_slice(&prefix),
                                   .version = location_version(check, &top, buf_slice(&prefix)),
                                   .entry = buf_slice(&key),
                                   .views = VIEW_LIVE,
                                   .have = has_name});
    buf_free(&prefix);
    buf_free(&key);
}

/* ---- directories with several live names, as a merge of two histories can leave them ---- */

/* Hides all live names of `node` but one, by preference that in its location record. Siblings of
 * one name are one name. */
static void hide_spare_names(struct directory_table *table, const struct directory_node *node)
{
    struct buf kept = {0}, key = {0};
    struct edge edge;
    bool is_certain = node->names.count > 1 && first_live_name(table, node, &kept);
    for (uint64_t i = 0; is_certain && directory_name_at(table, node, i, &edge); i++) {
        if ((edge.views & VIEW_LIVE) == 0)
            continue;
        is_certain = edge.role != EDGE_CHANGING;
        if (hash64(edge_key(table, &edge, &key)) == node->location.key_hash)
            edge_key(table, &edge, &kept);
    }
    for (uint64_t i = 0; is_certain && directory_name_at(table, node, i, &edge); i++) {
        if ((edge.views & VIEW_LIVE) == 0 ||
            slice_equal(edge_key(table, &edge, &key), buf_slice(&kept)))
            continue;
        edge.role = EDGE_SPARE;
        edge.views &= ~VIEW_LIVE;
        edge_put(table, &edge);
    }
    buf_free(&kept);
    buf_free(&key);
}

/* Shows the hidden names again. One of them leads to `node` if the preferred name does not. */
static void show_spare_names(struct directory_table *table, struct directory_node node)
{
    struct directory_node parent;
    struct edge edge;
    for (uint64_t i = 0; node.names.count > 1 && directory_name_at(table, &node, i, &edge); i++) {
        if (edge.role != EDGE_SPARE || !edge_parent(table, &edge, &parent))
            continue;
        view_set added = parent.reached & ~node.reached & VIEW_LIVE;
        edge.views |= VIEW_LIVE;
        edge.leads |= added;
        edge_put(table, &edge);
        node.reached |= added;
        if (added != 0)
            mark_below(table, node.index, added, MARK_REACHED);
    }
}

/* Notes each live name but the one that leads to `node`, so deleting them loses no path. The
 * finding's `key` is the name that stays. */
static void note_extra_names(struct check *check, const struct directory_node *node)
{
    struct directory_table *table = &check->directories.table;
    struct buf prefix = {0}, kept = {0}, key = {0};
    struct edge edge;
    uint64_t spares = 0;
    if (node->names.count < 2)
        return;
    for (uint64_t i = 0; directory_name_at(table, node, i, &edge); i++) {
        spares += edge.role == EDGE_SPARE;
        if (edge.leads & VIEW_LIVE)
            edge_key(table, &edge, &kept);
    }
    struct op_id version = location_version(check, node, directory_prefix(table, node, &prefix));
    for (uint64_t i = 0; spares > 0 && kept.size > 0 && directory_name_at(table, node, i, &edge);
         i++)
        if ((edge.views & VIEW_LIVE) &&
            !slice_equal(edge_key(table, &edge, &key), buf_slice(&kept)))
            suspect_note(check, &(struct suspect){.kind = CHECK_WRONG_LINKS,
                                                  .key = buf_slice(&kept),
                                                  .version = version,
                                                  .entry = buf_slice(&key),
                                                  .views = VIEW_LIVE,
                                                  .have = spares + 1,
                                                  .want = 1});
    buf_free(&prefix);
    buf_free(&kept);
    buf_free(&key);
}

/* ---- all directories ---- */

bool directories_find_annex(struct directory_table *table, struct slice owner_prefix,
                            enum annex_kind kind, struct directory_node *ret)
{
    struct buf prefix = {0};
    annex_prefix(&prefix, owner_prefix, kind);
    bool is_found = directory_find(table, buf_slice(&prefix), ret);
    buf_free(&prefix);
    return is_found;
}

/* Marks the annexes of `owner` (rules/hidden_bucket_dirs.h). Snapshots are read for versions, not
 * for uploads.
 */
static void mark_annexes(struct directory_table *table, const struct directory_node *owner)
{
    struct buf prefix = {0};
    directory_prefix(table, owner, &prefix);
    for (enum annex_kind kind = ANNEX_VERSIONS; kind <= ANNEX_LISTS; kind++) {
        struct directory_node annex;
        struct edge edge;
        if (!directories_find_annex(table, buf_slice(&prefix), kind, &annex))
            continue;
        for (uint64_t i = 0; directory_name_at(table, &annex, i, &edge); i++) {
            view_set shown = edge.views & (kind == ANNEX_UPLOADS ? VIEW_LIVE : owner->reached);
            edge.leads |= shown;
            edge_put(table, &edge);
            mark_below(table, annex.index, shown, MARK_REACHED);
            mark_below(table, annex.index, shown & owner->in_scope, MARK_IN_SCOPE);
        }
    }
    buf_free(&prefix);
}

static bool find_child(struct directory_table *table, const struct directory_node *node,
                       struct slice name, view_set view, struct edge *ret)
{
    struct buf key = {0};
    bool is_found = false;
    for (uint64_t i = 0, index; !is_found && directory_child_at(table, node, i, &index); i++)
        is_found = edge_get(table, index, ret) && (ret->views & view) &&
                   slice_equal(key_name(edge_key(table, ret, &key)), name);
    buf_free(&key);
    return is_found;
}

/* In a snapshot, the path may lead to another directory than it does now. */
static void mark_scope_by_path(struct check *check, const struct directory_node *root)
{
    struct directory_table *table = &check->directories.table;
    for (view_set left = check->views.all; left != 0;) {
        view_set view = left & -left, same = left;
        struct directory_node node = *root;
        bool exists = true;
        for (struct slice rest = check->path; exists && rest.size > 0;) {
            const uint8_t *slash = memchr(rest.data, '/', rest.size);
            size_t size = slash != NULL ? (size_t)(slash - rest.data) : rest.size;
            struct edge edge;
            exists = find_child(table, &node, slice_of(rest.data, size), view, &edge) &&
                     directory_get(table, edge.child, &node);
            same &= exists ? edge.views : view;
            size = min_size(size + 1, rest.size);
            rest = slice_of(rest.data + size, rest.size - size);
        }
        if (exists)
            mark_below(table, node.index, same, MARK_IN_SCOPE);
        left &= ~same;
    }
}

/* Returns true if the store has annexes. */
static bool mark_all(struct check *check)
{
    struct directory_table *table = &check->directories.table;
    struct directory_node root, hidden, node;
    if (!directory_find(table, slice_of(NULL, 0), &root) ||
        !directory_find(table, slice_str(HIDDEN_ROOT), &hidden))
        return false;
    for (uint64_t index = 0; directory_get(table, index, &node); index++)
        hide_spare_names(table, &node);
    mark_below(table, root.index, check->views.all, MARK_REACHED);
    mark_below(table, hidden.index, VIEW_LIVE, MARK_REACHED);
    for (uint64_t index = 0; directory_get(table, index, &node); index++)
        show_spare_names(table, node);
    if (directory_find(table, check->prefix, &node))
        mark_below(table, node.index, node.reached | VIEW_LIVE, MARK_IN_SCOPE);
    if (check_is_whole(check))
        mark_below(table, hidden.index, VIEW_LIVE, MARK_IN_SCOPE);
    else
        mark_scope_by_path(check, &root);
    bool has_annexes = hidden.children.count > 0;
    for (uint64_t index = 0; has_annexes && directory_get(table, index, &node); index++)
        mark_annexes(table, &node);
    return has_annexes;
}

void directories_resolve(struct check *check)
{
    struct directory_table *table = &check->directories.table;
    struct check_summary *summary = &check->result.summary;
    const struct slice needed[] = {slice_of(NULL, 0), slice_str(HIDDEN_ROOT), check->prefix};
    struct directory_node node;
    for (size_t i = 0; i < ARRAY_COUNT(needed); i++)
        directories_enter(check, needed[i]);
    flush_entries(check);
    directory_table_build(table, &check->sorters[SORTER_DIRECTORIES]);
    bool has_annexes = mark_all(check);
    for (uint64_t index = 0; directory_get(table, index, &node); index++) {
        node.is_adrift = (node.reached & VIEW_LIVE) == 0;
        if (node.is_adrift)
            directory_put(table, &node);
    }
    for (uint64_t index = 0; directory_get(table, index, &node); index++)
        if (node.counts.live_entries > 0 && (node.reached & VIEW_LIVE) == 0)
            note_unreachable(check, find_top(table, node));
    summary->files = summary->directories = 0;
    for (uint64_t index = 0; directory_get(table, index, &node); index++) {
        note_extra_names(check, &node);
        if ((node.in_scope & VIEW_LIVE) == 0)
            continue;
        if (has_annexes)
            versions_compare(check, &node);
        summary->files += node.counts.live_files;
        summary->directories += node.counts.live_entries - node.counts.live_files;
    }
    check->directories.locations = (struct op_id){0};
}

/* ---- paths ---- */

static bool find_leading_name(struct directory_table *table, const struct directory_node *node,
                              view_set view, struct edge *ret)
{
    for (uint64_t i = 0; directory_name_at(table, node, i, ret); i++)
        if (ret->leads & view)
            return true;
    return false;
}

view_set directory_path(struct directory_table *table, struct directory_node node, view_set views,
                        struct buf *out)
{
    view_set view = views & VIEW_LIVE ? VIEW_LIVE : views & -views;
    struct buf names = {0}, key = {0}; /* `names`: a path, from the bottom up */
    for (struct edge edge; find_leading_name(table, &node, view, &edge);) {
        struct slice name = key_name(edge_key(table, &edge, &key));
        buf_append(&names, "/", names.size > 0);
        buf_append(&names, name.data, name.size);
        views &= edge.leads;
        if (!edge_parent(table, &edge, &node))
            break;
    }
    struct slice top = directory_prefix(table, &node, &key);
    if (slice_equal(top, slice_str(HIDDEN_ROOT)))
        top = slice_str(KEY_RESERVED);
    buf_append(out, top.data, top.size);
    for (struct slice rest = buf_slice(&names); rest.size > 0; rest = key_parent(rest)) {
        buf_append(out, "/", out->size > 0);
        buf_append(out, key_name(rest).data, key_name(rest).size);
    }
    buf_free(&names);
    buf_free(&key);
    return top.size > 0 ? view : views;
}
