/* A directory tree as a table; see directory_tree_table.h. */
#include "tree/directory_tree_table.h"

#include "base/hash.h"
#include "tree/fileid_merge_join.h"

#include <stdlib.h>

enum { NS_PER_S = 1000000000 };

static const struct tree_entry empty_top = {.attr.mode = S_IFDIR};

void tree_init(struct tree *tree, struct scratch *scratch)
{
    *tree = (struct tree){.scratch = scratch,
                          .count = 1,
                          .entries = SCRATCH_ROWS_OF(scratch, empty_top),
                          .buckets = entry_list_new(scratch),
                          .last_probe = base_alloc(sizeof *tree->last_probe)};
}

void tree_free(struct tree *tree)
{
    scratch_rows_free(&tree->entries);
    scratch_array_free(tree->scratch, &tree->names);
    entry_list_free(&tree->buckets);
    free(tree->last_probe);
    *tree = (struct tree){0};
}

struct tree_entry tree_get(const struct tree *tree, uint32_t entry)
{
    struct tree_entry row;
    assert(entry < tree->count);
    scratch_rows_get(&tree->entries, entry, &row);
    return row;
}

static struct tree_name read_name(const struct tree *tree, const struct tree_entry *entry)
{
    struct tree_name name;
    scratch_read(tree->scratch, &tree->names, entry->name_at, name.text, entry->name_size);
    name.text[entry->name_size] = '\0';
    return name;
}

struct tree_name tree_name_of(const struct tree *tree, uint32_t entry)
{
    struct tree_entry row = tree_get(tree, entry);
    return read_name(tree, &row);
}

/* ---- changes ---- */

static void store_entry(struct tree *tree, uint32_t number, uint32_t parent, struct slice name,
                        struct tree_entry row)
{
    assert(name.size <= TOYSTORE_COMPONENT_SIZE_MAX);
    row.parent = parent;
    row.primary = number;
    row.first_child = row.child_count = 0;
    row.name_at = tree->names.size;
    row.name_size = (uint8_t)name.size;
    scratch_append(tree->scratch, &tree->names, name.data, name.size);
    scratch_rows_set(&tree->entries, number, &row);
    if (row.is_bucket)
        entry_list_add(&tree->buckets, number);
}

void tree_set_top(struct tree *tree, const struct tree_entry *like)
{
    assert(tree->count == 1);
    entry_list_free(&tree->buckets);
    store_entry(tree, TREE_TOP, TREE_TOP, slice_str(""), *like);
}

uint32_t tree_add(struct tree *tree, uint32_t parent, struct slice name,
                  const struct tree_entry *like)
{
    struct tree_entry directory = tree_get(tree, parent);
    if (directory.child_count++ == 0)
        directory.first_child = tree->count;
    assert(tree->count < TREE_ENTRIES_MAX &&
           directory.first_child + directory.child_count == tree->count + 1);
    scratch_rows_set(&tree->entries, parent, &directory);
    store_entry(tree, tree->count, parent, name, *like);
    return tree->count++;
}

void tree_set_primary(struct tree *tree, uint32_t entry, uint32_t primary)
{
    struct tree_entry row = tree_get(tree, entry);
    row.primary = primary;
    scratch_rows_set(&tree->entries, entry, &row);
}

void tree_set_attributes(struct tree *tree, uint32_t entry, struct tree_attributes attr)
{
    struct tree_entry row = tree_get(tree, entry);
    row.attr = attr;
    scratch_rows_set(&tree->entries, entry, &row);
}

void tree_join_links(struct tree *tree)
{
    struct {
        struct op_key file;
        uint8_t part;
    } key;
    struct sorter by_file, links;
    struct sorter_record record;
    uint32_t number, primary = TREE_NONE;
    sorter_init(&by_file, tree->scratch);
    sorter_init(&links, tree->scratch);
    for (number = 0; number < tree->count; number++) {
        struct tree_entry entry = tree_get(tree, number);
        op_key_of(&key.file, &entry.identity.file);
        key.part = entry.part;
        if (entry.identity.has_record)
            SORTER_ADD(&by_file, BYTES_OF(key), BYTES_OF(number));
    }
    for (sorter_seal(&by_file); sorter_next(&by_file, &record);) {
        uint8_t room[sizeof(uint64_t)];
        sorter_value_take(record.value, &number, sizeof number);
        if (primary != TREE_NONE && slice_equal(record.key, BYTES_OF(key)))
            SORTER_ADD(&links, sorter_key_of_u64(room, number), BYTES_OF(primary));
        else
            primary = number;
        memcpy(&key, record.key.data, sizeof key);
    }
    for (sorter_seal(&links); sorter_next(&links, &record);) {
        sorter_value_take(record.value, &primary, sizeof primary);
        tree_set_primary(tree, (uint32_t)sorter_key_to_u64(record.key.data), primary);
    }
    sorter_clear(&by_file);
    sorter_clear(&links);
}

/* ---- names ---- */

struct tree_range tree_children(const struct tree *tree, uint32_t directory)
{
    if (directory == TREE_NONE)
        return (struct tree_range){0, 0};
    struct tree_entry entry = tree_get(tree, directory);
    return (struct tree_range){entry.first_child, entry.first_child + entry.child_count};
}

int tree_compare_next(const struct tree *a, struct tree_range in_a, const struct tree *b,
                      struct tree_range in_b)
{
    if (in_a.at == in_a.end || in_b.at == in_b.end)
        return in_a.at == in_a.end ? 1 : -1;
    return strcmp(tree_name_of(a, in_a.at).text, tree_name_of(b, in_b.at).text);
}

/* Most callers search the names of a directory in order. The first probes therefore move away from
 * the last one in doubling steps, until they have passed the name; a bisection does the rest. */
uint32_t tree_child(const struct tree *tree, uint32_t directory, const char *name)
{
    struct tree_range left = tree_children(tree, directory);
    uint32_t probe =
        *tree->last_probe >= left.at && *tree->last_probe < left.end ? *tree->last_probe : left.at;
    for (uint64_t step = 1; left.at < left.end; step = min_u64(2 * step, UINT32_MAX)) {
        int order = strcmp(name, tree_name_of(tree, probe).text);
        *tree->last_probe = probe;
        if (order == 0)
            return probe;
        if (order < 0)
            left.end = probe;
        else
            left.at = probe + 1;
        uint32_t distance = (uint32_t)min_u64(step, (left.end - left.at + 1) / 2);
        probe = order < 0 ? probe - distance : probe + distance;
    }
    return TREE_NONE;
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

char *tree_path(const struct tree *tree, uint32_t entry, const char *top)
{
    struct tree_entry row;
    size_t top_size = strlen(top), size = top_size;
    for (uint32_t at = entry; at != TREE_TOP; at = row.parent) {
        row = tree_get(tree, at);
        size += 1U + row.name_size;
    }
    size -= top_size == 0 && size > 0; /* no leading slash */
    char *path = base_alloc(size + 1);
    for (uint32_t at = entry; at != TREE_TOP; at = row.parent) {
        row = tree_get(tree, at);
        size -= row.name_size;
        memcpy(path + size, read_name(tree, &row).text, row.name_size);
        if (size > 0)
            path[--size] = '/';
    }
    memcpy(path, slice_str(top).data, top_size);
    return path;
}

/* ---- digests ---- */

uint64_t tree_shape_digest(const struct tree *tree)
{
    uint64_t digest = tree->count;
    for (uint32_t i = 1; i < tree->count; i++) {
        struct tree_entry entry = tree_get(tree, i);
        const struct tree_attributes *attr = &entry.attr;
        uint64_t numbers[] = {entry.parent, entry.primary, attr->mode, attr->uid,
                              attr->gid,    attr->size,    attr->rdev, (uint64_t)attr->mtime_ns};
        for (size_t n = 0; n < ARRAY_COUNT(numbers); n++)
            numbers[n] = htole64(numbers[n]);
        digest = hash64_seeded(slice_of(numbers, sizeof numbers), digest);
        digest = hash64_seeded(slice_str(read_name(tree, &entry).text), digest);
    }
    return digest;
}

uint64_t tree_version_digest(const struct tree *tree)
{
    uint64_t digest = tree_shape_digest(tree);
    for (uint32_t i = 0; i < tree->count; i++) {
        struct vfs_identity identity = tree_get(tree, i).identity;
        struct op_key room;
        digest = hash64_seeded(op_key_of(&room, &identity.file), digest);
        digest = hash64_seeded(op_key_of(&room, &identity.version), digest);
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

struct stat tree_attributes_to_stat(struct tree_attributes attr)
{
    return (struct stat){.st_mode = attr.mode,
                         .st_uid = attr.uid,
                         .st_gid = attr.gid,
                         .st_size = (off_t)attr.size,
                         .st_rdev = attr.rdev,
                         .st_atim = timespec_from(attr.atime_ns),
                         .st_mtim = timespec_from(attr.mtime_ns)};
}

bool tree_attributes_equal(struct tree_attributes a, struct tree_attributes b)
{
    return a.mode == b.mode && a.uid == b.uid && a.gid == b.gid && a.size == b.size &&
           a.rdev == b.rdev && a.atime_ns == b.atime_ns && a.mtime_ns == b.mtime_ns;
}
