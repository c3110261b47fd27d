/* entry_cache: the local cache of the directories and names below delegated directories. A
 * delegated directory starts empty and only this mount changes it, so a name that is not in the
 * table does not exist. */
#include "core/delegate/directory_delegation_priv.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- versions ---- */

void held_version_set(struct held_version *to, const struct toystore_version *from)
{
    struct held_version copy = {*from, blob_new(from->value.size + from->extra.size)};
    uint8_t *value = copy.bytes->data, *extra = value + from->value.size;
    if (from->value.size > 0)
        memcpy(value, from->value.data, from->value.size);
    if (from->extra.size > 0)
        memcpy(extra, from->extra.data, from->extra.size);
    copy.shown.value.data = value;
    copy.shown.extra.data = extra;
    blob_unref(&to->bytes);
    *to = copy;
}

void held_version_clear(struct held_version *version)
{
    blob_unref(&version->bytes);
    *version = (struct held_version){0};
}

static bool condition_holds(const struct toystore_version *old, const struct toystore_request *put)
{
    bool exists = old->kind != TOYSTORE_TOMBSTONE;
    if (put->condition == TOYSTORE_ALWAYS)
        return true;
    if (put->condition == TOYSTORE_IF_ABSENT || put->match_count == 0)
        return !exists;
    return exists && put->match_count == 1 && same_op(put->match[0], old->op);
}

enum toystore_status held_version_judge(struct core *core, const struct held_version *old,
                                        const struct toystore_request *put,
                                        struct toystore_version *ret)
{
    const struct toystore_version *shown = &old->shown;
    if (!condition_holds(shown, put))
        return TOYSTORE_CONFLICT;
    struct record base = {.has_register = shown->kind != TOYSTORE_TOMBSTONE,
                          .reg.version = {.op = op_from_public(shown->op),
                                          .kind = (uint8_t)shown->kind,
                                          .attributes = shown->attributes,
                                          .value = slice_public(shown->value),
                                          .extra = slice_public(shown->extra)}};
    struct judge_put judged = {.op = {.id = core_op_new(core), .time_us = core_hybrid_us(core)},
                               .condition = put->condition,
                               .match = &base.reg.version.op, /* the condition holds */
                               .match_count = put->match_count > 0,
                               .change = put->change,
                               .kind = put->kind,
                               .attributes = put->attributes,
                               .value = slice_public(put->value),
                               .extra = slice_public(put->extra)};
    if (put->kind == TOYSTORE_DIRECTORY)
        judged.attributes.flags |= TOYSTORE_FLAG_KNOWS;
    struct version made;
    enum toystore_status status = judge_change(&base, &judged, &made);
    if (status == TOYSTORE_OK)
        *ret = (struct toystore_version){.op = op_to_public(made.op),
                                         .kind = (enum toystore_kind)made.kind,
                                         .attributes = made.attributes,
                                         .value = slice_to_public(made.value),
                                         .extra = slice_to_public(made.extra),
                                         .time_us = made.time_us,
                                         .node = core->id};
    return status;
}

/* ---- directories and names ---- */

/* Changes the memory that is counted for the tree, from `before` to `after` bytes. */
static void count_bytes(struct delegations *all, struct tree *tree, size_t before, size_t after)
{
    tree->bytes = tree->bytes - before + after;
    all->bytes = all->bytes - before + after;
}

static size_t name_size(const struct held_name *name)
{
    size_t dir_size = name->subdir ? sizeof *name->subdir + 3 * name->key->size : 0;
    return sizeof *name + 2 * name->key->size + blob_slice(name->now.bytes).size + dir_size;
}

struct held_dir *table_add_dir(struct tree *tree, struct slice key, struct slice prefix,
                               struct toystore_op file)
{
    struct held_dir *dir = base_alloc(sizeof *dir);
    *dir = (struct held_dir){
        .tree = tree, .key = blob_copy(key), .prefix = blob_copy(prefix), .file = file};
    list_init(&dir->names);
    list_push_back(&tree->dirs, &dir->link);
    return dir;
}

struct held_dir *table_add_new_dir(struct core *core, struct tree *tree, struct slice key,
                                   struct toystore_op file)
{
    struct buf prefix = {0};
    struct op_id id = op_from_public(file);
    key_entries(&prefix, key, TOYSTORE_FLAG_APART, &id, slice_of(NULL, 0));
    struct held_dir *dir = table_add_dir(tree, key, buf_slice(&prefix), file);
    map_put(&core->delegations->dirs, buf_slice(&prefix), dir);
    buf_free(&prefix);
    return dir;
}

static void forget_order(struct held_dir *dir)
{
    free(dir->sorted);
    dir->sorted = NULL;
}

void table_remove_name(struct delegations *all, struct held_name *name)
{
    count_bytes(all, name->dir->tree, name_size(name), 0);
    forget_order(name->dir);
    name->dir->name_count--;
    list_remove(&name->link);
    map_remove(&all->names, blob_slice(name->key));
    held_version_clear(&name->now);
    blob_unref(&name->key);
    blob_unref(&name->conflict_key);
    free(name);
}

void table_free(struct delegations *all, struct tree *tree)
{
    LIST_EACH(link, &tree->dirs)
    {
        struct held_dir *dir = container_of(link, struct held_dir, link);
        LIST_EACH(item, &dir->names)
        table_remove_name(all, container_of(item, struct held_name, link));
        if (map_get(&all->dirs, blob_slice(dir->prefix)) == dir)
            map_remove(&all->dirs, blob_slice(dir->prefix));
        blob_unref(&dir->key);
        blob_unref(&dir->prefix);
        free(dir->sorted);
        free(dir);
    }
    count_bytes(all, tree, tree->bytes, 0);
}

struct held_name *table_put(struct core *core, struct held_dir *dir, struct slice key,
                            const struct toystore_version *version)
{
    struct delegations *all = core->delegations;
    struct held_name *name = map_get(&all->names, key);
    size_t size_before = name ? name_size(name) : 0;
    if (name == NULL) {
        name = base_alloc(sizeof *name);
        *name = (struct held_name){
            .dir = dir, .key = blob_copy(key), .cookie = key_cookie(key_name(key))};
        list_push_back(&dir->names, &name->link);
        dir->name_count++;
        forget_order(dir);
        map_put(&all->names, key, name);
    }
    held_version_set(&name->now, version);
    struct toystore_op file = name->now.shown.attributes.file;
    if (name->now.shown.kind == TOYSTORE_DIRECTORY &&
        (name->subdir == NULL || !same_op(name->subdir->file, file))) {
        size_before -= name->subdir ? sizeof *name->subdir : 0; /* that one stays in the table */
        name->subdir = table_add_new_dir(core, dir->tree, key, file);
        name->subdir->parent = dir;
        name->subdir->name = name;
    }
    count_bytes(all, dir->tree, size_before, name_size(name));
    return name;
}

bool table_is_exposed(const struct held_name *name, struct toystore_op file)
{
    return same_op(name->stored_file, file) ||
           (name->publication && same_op(name->publication->version.shown.attributes.file, file));
}

struct slice table_stored_key(const struct held_name *name)
{
    return blob_slice(name->conflict_key ? name->conflict_key : name->key);
}

static struct slice dir_key(const struct held_dir *dir)
{
    return dir->name ? table_stored_key(dir->name) : blob_slice(dir->key);
}

struct blob *table_whole_path(const struct held_dir *dir, struct slice key)
{
    size_t at = key_name(key).size;
    for (const struct held_dir *above = dir; above != NULL; above = above->parent)
        at += key_name(dir_key(above)).size + 1;
    struct blob *path = blob_new(at);
    for (;; dir = dir->parent) {
        struct slice name = key_name(key);
        at -= name.size;
        memcpy(path->data + at, name.data, name.size);
        if (dir == NULL)
            return path;
        path->data[--at] = '/';
        key = dir_key(dir);
    }
}

void table_path(const struct held_dir *dir, struct slice key, char text[PATH_TEXT_SIZE])
{
    static const char cut[] = "...";
    struct blob *path = table_whole_path(dir, key);
    bool fits = path->size < PATH_TEXT_SIZE;
    size_t size = fits ? path->size : PATH_TEXT_SIZE - sizeof cut;
    snprintf(text, PATH_TEXT_SIZE, "%s%.*s", fits ? "" : cut, (int)size,
             (const char *)path->data + path->size - size);
    blob_unref(&path);
}

/* ---- reading ---- */

void table_answer_get(struct core *core, const struct held_version *version,
                      const struct held_call *call)
{
    struct toystore_result result = {.status = TOYSTORE_NOT_FOUND, .message = ""};
    if (version != NULL) {
        const struct toystore_version *shown = &version->shown;
        result.status = shown->kind == TOYSTORE_TOMBSTONE ? TOYSTORE_NOT_FOUND : TOYSTORE_OK;
        /* A tombstone may never be published, so its op is not offered for a later sync. */
        if (result.status == TOYSTORE_OK)
            result.op = shown->op;
        result.versions = shown;
        result.version_count = result.status == TOYSTORE_OK || shown->extra.size > 0;
    }
    call->done(core, call->done_handle, &result);
}

static int compare_names(const void *a, const void *b)
{
    const struct held_name *const *x = a, *const *y = b;
    int order = compare_u64((*x)->cookie, (*y)->cookie);
    return order != 0 ? order : slice_compare(blob_slice((*x)->key), blob_slice((*y)->key));
}

/* Returns the index of the directory's first name after the cookie, in dir->sorted. */
static size_t first_after(struct held_dir *dir, uint64_t cookie)
{
    size_t low = 0, high = dir->name_count;
    if (dir->sorted == NULL) {
        size_t count = 0;
        dir->sorted = base_alloc((dir->name_count + 1) * sizeof(struct held_name *));
        LIST_EACH(link, &dir->names)
        dir->sorted[count++] = container_of(link, struct held_name, link);
        qsort(dir->sorted, count, sizeof(struct held_name *), compare_names);
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (dir->sorted[middle]->cookie <= cookie)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void table_answer_list(struct core *core, struct held_dir *dir, const struct held_call *call)
{
    const struct toystore_request *list = &call->request;
    size_t limit = min_size(list->limit ? list->limit : LIST_ENTRIES_MAX, LIST_ENTRIES_MAX);
    struct toystore_entry *entries =
        base_alloc((min_size(limit, dir->name_count) + 1) * sizeof *entries);
    struct toystore_result result = {.message = "", .entries = entries};
    for (size_t at = first_after(dir, list->after); at < dir->name_count && !result.more; at++) {
        const struct held_name *name = dir->sorted[at];
        const struct toystore_version *shown = &name->now.shown;
        if (shown->kind == TOYSTORE_TOMBSTONE)
            continue;
        result.more = result.entry_count == limit;
        if (!result.more)
            entries[result.entry_count++] =
                (struct toystore_entry){.name = slice_to_public(key_name(blob_slice(name->key))),
                                        .cookie = name->cookie,
                                        .kind = shown->kind,
                                        .op = shown->op,
                                        .attributes = shown->attributes};
    }
    call->done(core, call->done_handle, &result);
    free(entries);
}
