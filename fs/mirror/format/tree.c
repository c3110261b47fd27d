/* A directory tree in memory; see tree.h. */
#include "mirror/format/tree.h"

#include "base/hash.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

enum { NS_PER_S = 1000000000 };

void tree_init(struct tree *tree)
{
    *tree = (struct tree){.capacity = 64};
    tree->entries = base_alloc(tree->capacity * sizeof *tree->entries);
    tree->entries[tree->count++] = (struct tree_entry){.name = "", .attr.mode = S_IFDIR};
}

void tree_free(struct tree *tree)
{
    free(tree->entries);
    arena_free(&tree->names);
    *tree = (struct tree){0};
}

uint32_t tree_add(struct tree *tree, uint32_t parent, struct slice name,
                  struct tree_attributes attr)
{
    if (tree->count == tree->capacity) {
        assert(tree->capacity <= UINT32_MAX / 2);
        tree->capacity *= 2;
        tree->entries = base_realloc(tree->entries, (size_t)tree->capacity * sizeof *tree->entries);
    }
    struct tree_entry *directory = &tree->entries[parent];
    if (directory->child_count++ == 0)
        directory->first_child = tree->count;
    assert(directory->first_child + directory->child_count == tree->count + 1);
    char *copy = memcpy(arena_alloc(&tree->names, name.size + 1), name.data, name.size);
    tree->entries[tree->count] =
        (struct tree_entry){.name = copy, .parent = parent, .primary = tree->count, .attr = attr};
    return tree->count++;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct tree_entry *)a)->name, ((const struct tree_entry *)b)->name);
}

void tree_sort_children(struct tree *tree, uint32_t directory)
{
    uint32_t first = tree->entries[directory].first_child;
    uint32_t count = tree->entries[directory].child_count;
    qsort(tree->entries + first, count, sizeof *tree->entries, compare_names);
    for (uint32_t i = first; i < first + count; i++)
        tree->entries[i].primary = i;
}

struct slice op_key_of(struct op_key *room, const struct toystore_op *op)
{
    memcpy(room->bytes, op->session, sizeof op->session);
    memcpy(room->bytes + sizeof op->session, &op->sequence, sizeof op->sequence);
    return slice_of(room->bytes, sizeof room->bytes);
}

void tree_join_links(struct tree *tree)
{
    struct map primaries = {0};
    for (uint32_t i = 0; i < tree->count; i++) {
        struct tree_entry *entry = &tree->entries[i];
        struct {
            struct op_key file;
            uint8_t part;
        } room = {.part = entry->part};
        if (!entry->identity.has_record)
            continue;
        op_key_of(&room.file, &entry->identity.file);
        struct slice key = slice_of(&room, sizeof room);
        const struct tree_entry *primary = map_get(&primaries, key);
        if (primary)
            entry->primary = primary->primary;
        else
            map_put(&primaries, key, entry);
    }
    map_free(&primaries);
}

uint32_t tree_child(const struct tree *tree, uint32_t directory, const char *name)
{
    if (directory == TREE_NONE)
        return TREE_NONE;
    const struct tree_entry *parent = &tree->entries[directory];
    const struct tree_entry wanted = {.name = name};
    const struct tree_entry *found = bsearch(&wanted, tree->entries + parent->first_child,
                                             parent->child_count, sizeof wanted, compare_names);
    return found ? (uint32_t)(found - tree->entries) : TREE_NONE;
}

uint32_t tree_lookup(const struct tree *tree, const char *path)
{
    char *copy = base_string(slice_str(path)), *rest = *copy != '\0' ? copy : NULL;
    uint32_t entry = TREE_TOP;
    while (rest != NULL)
        entry = tree_child(tree, entry, strsep(&rest, "/"));
    free(copy);
    return entry;
}

uint32_t tree_find_file(const struct tree *tree, struct map *index, uint32_t directory,
                        const struct tree_entry *wanted)
{
    struct op_key room;
    uint32_t same_name = tree_child(tree, directory, wanted->name);
    const struct tree_entry *found = same_name == TREE_NONE ? NULL : &tree->entries[same_name];
    if (found == NULL || !op_equal(&found->identity.file, &wanted->identity.file)) {
        for (uint32_t i = index->count == 0 ? tree->count : 0; i-- > 1;)
            map_put(index, op_key_of(&room, &tree->entries[i].identity.file), &tree->entries[i]);
        found = map_get(index, op_key_of(&room, &wanted->identity.file));
    }
    return found && tree_same_kind(found, wanted) ? found->primary : TREE_NONE;
}

char *tree_path(const struct tree *tree, uint32_t entry, const char *top)
{
    size_t top_size = strlen(top), size = top_size;
    for (uint32_t at = entry; at != TREE_TOP; at = tree->entries[at].parent)
        size += 1 + strlen(tree->entries[at].name);
    size -= top_size == 0 && size > 0; /* no leading slash */
    char *path = base_alloc(size + 1);
    for (uint32_t at = entry; at != TREE_TOP; at = tree->entries[at].parent) {
        struct slice name = slice_str(tree->entries[at].name);
        size -= name.size;
        memcpy(path + size, name.data, name.size);
        if (size > 0)
            path[--size] = '/';
    }
    memcpy(path, slice_str(top).data, top_size);
    return path;
}

uint32_t *tree_new_table(const struct tree *tree)
{
    size_t size = (size_t)tree->count * sizeof(uint32_t);
    return memset(base_alloc(size), 0xff, size);
}

void entry_list_add(struct entry_list *list, uint32_t entry)
{
    if (list->count == list->capacity) {
        list->capacity = max_size(64, 2 * list->capacity);
        list->items = base_realloc(list->items, list->capacity * sizeof *list->items);
    }
    list->items[list->count++] = entry;
}

/* ---- digests ---- */

uint64_t tree_shape_digest(const struct tree *tree)
{
    uint64_t digest = tree->count;
    for (uint32_t i = 1; i < tree->count; i++) {
        const struct tree_entry *entry = &tree->entries[i];
        const struct tree_attributes *attr = &entry->attr;
        uint64_t numbers[] = {entry->parent, entry->primary, attr->mode, attr->uid,
                              attr->gid,     attr->size,     attr->rdev, (uint64_t)attr->mtime_ns};
        for (size_t n = 0; n < ARRAY_COUNT(numbers); n++)
            numbers[n] = htole64(numbers[n]);
        digest = hash64_seeded(slice_of(numbers, sizeof numbers), digest);
        digest = hash64_seeded(slice_str(entry->name), digest);
    }
    return digest;
}

uint64_t tree_version_digest(const struct tree *tree)
{
    uint64_t digest = tree_shape_digest(tree);
    for (uint32_t i = 0; i < tree->count; i++) {
        struct op_key room;
        digest = hash64_seeded(op_key_of(&room, &tree->entries[i].identity.file), digest);
        digest = hash64_seeded(op_key_of(&room, &tree->entries[i].identity.version), digest);
    }
    return digest;
}

/* ---- attributes ---- */

static int64_t ns_of(struct timespec time)
{
    return (int64_t)((uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec);
}

static struct timespec timespec_from(int64_t ns)
{
    return (struct timespec){.tv_sec = ns / NS_PER_S - (ns % NS_PER_S < 0),
                             .tv_nsec = (ns % NS_PER_S + NS_PER_S) % NS_PER_S};
}

struct tree_attributes tree_attributes_of(const struct stat *attr)
{
    bool device = S_ISCHR(attr->st_mode) || S_ISBLK(attr->st_mode);
    return (struct tree_attributes){.mode = S_ISLNK(attr->st_mode) ? S_IFLNK | 0777 : attr->st_mode,
                                    .uid = attr->st_uid,
                                    .gid = attr->st_gid,
                                    .size = S_ISREG(attr->st_mode) ? (uint64_t)attr->st_size : 0,
                                    .rdev = device ? attr->st_rdev : 0,
                                    .atime_ns = ns_of(attr->st_atim),
                                    .mtime_ns = ns_of(attr->st_mtim)};
}

struct stat tree_attributes_to_stat(const struct tree_attributes *attr)
{
    return (struct stat){.st_mode = attr->mode,
                         .st_uid = attr->uid,
                         .st_gid = attr->gid,
                         .st_size = (off_t)attr->size,
                         .st_rdev = attr->rdev,
                         .st_atim = timespec_from(attr->atime_ns),
                         .st_mtim = timespec_from(attr->mtime_ns)};
}

bool tree_attributes_equal(const struct tree_attributes *a, const struct tree_attributes *b)
{
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->size == b->size &&
           a->rdev == b->rdev && a->atime_ns == b->atime_ns && a->mtime_ns == b->mtime_ns;
}
