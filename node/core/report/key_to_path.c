/* key_to_path: translates keys to the paths that users know. A directory's entries are stored under
 * its id (protocol/directory-rename.md#prefixes), and nothing reliably maps that id to a path. The
 * tree is therefore walked from the root, one directory at a time, until all keys are resolved. */
#include "core/report/key_to_path.h"

#include "core/ask/ask.h"
#include "core/state/state.h"
#include "rules/key.h"
#include "wire/record.h"

#include <stdio.h>
#include <stdlib.h>

enum { DIRECTORIES_MAX = 100000 };

struct paths {
    char **keys; /* the caller's array, whose keys under a directory id are replaced with paths */
    size_t key_count;
    void (*done)(struct core *core);
    char **directories; /* queue of paths to list; those before `first` are freed */
    size_t first, count, capacity;
    uint64_t after;
};

struct paths *path_searches_new(void)
{
    return base_alloc(PATHS_USERS * sizeof(struct paths));
}

static void search_clear(struct paths *paths)
{
    while (paths->first < paths->count)
        free(paths->directories[paths->first++]);
    free(paths->directories);
    *paths = (struct paths){0};
}

void path_searches_free(struct paths *paths)
{
    for (size_t user = 0; user < PATHS_USERS; user++)
        search_clear(&paths[user]);
    free(paths);
}

static bool is_unresolved(const char *key)
{
    return key_has_prefix(slice_str(key), KEY_DIRS) || key_has_prefix(slice_str(key), KEY_FILES);
}

static char *join_path(const char *directory, struct slice name)
{
    size_t size = strlen(directory) + 1 + name.size + 1;
    char *path = base_alloc(size);
    snprintf(path, size, "%s%s%.*s", directory, directory[0] ? "/" : "", (int)name.size,
             (const char *)name.data);
    return path;
}

/* Replaces the keys under directory `id` with paths under `path`. */
static void resolve_keys(struct paths *paths, const char *path, const struct op_id *id)
{
    char text[OP_TEXT_SIZE + 1];
    size_t head = strlen(KEY_DIRS) + OP_TEXT_SIZE;
    op_text(text, id);
    for (size_t i = 0; i < paths->key_count; i++) {
        char *key = paths->keys[i];
        if (!key_has_prefix(slice_str(key), KEY_DIRS) || strlen(key) <= head + 1 ||
            memcmp(key + strlen(KEY_DIRS), text, OP_TEXT_SIZE) != 0)
            continue;
        paths->keys[i] = join_path(path, slice_str(key + head + 1));
        free(key);
    }
}

/* Replaces the key of the entry's file record with the entry's path. */
static void resolve_record(struct paths *paths, const char *directory,
                           const struct toystore_entry *entry)
{
    char text[PART_KEY_SIZE_MAX];
    struct op_id file = op_from_public(entry->attributes.file);
    key_part(text, KEY_FILES, &file, NULL);
    for (size_t i = 0; i < paths->key_count; i++) {
        if (strcmp(paths->keys[i], text) != 0)
            continue;
        free(paths->keys[i]);
        paths->keys[i] = join_path(directory, slice_public(entry->name));
    }
}

static void queue_directory(struct paths *paths, char *path)
{
    ARRAY_RESERVE(paths->directories, paths->count, paths->capacity, 64);
    paths->directories[paths->count++] = path;
}

static void list_next(struct core *core, uint64_t user);

static void search_on_listed(struct core *core, uint64_t user, const struct toystore_result *result)
{
    struct paths *paths = &core->reports->paths[user];
    const char *directory = paths->directories[paths->first];
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        paths->after = entry->cookie;
        if (entry->kind != TOYSTORE_DIRECTORY)
            resolve_record(paths, directory, entry);
        if (entry->kind != TOYSTORE_DIRECTORY || paths->count == DIRECTORIES_MAX)
            continue;
        struct op_id file = op_from_public(entry->attributes.file), op = op_from_public(entry->op);
        char *path = join_path(directory, slice_of(entry->name.data, entry->name.size));
        resolve_keys(paths, path, file.sequence != 0 ? &file : &op);
        queue_directory(paths, path);
    }
    if (result->status != TOYSTORE_OK || !result->more || result->entry_count == 0) {
        free(paths->directories[paths->first++]);
        paths->after = 0;
    }
    list_next(core, user);
}

static void list_next(struct core *core, uint64_t user)
{
    struct paths *paths = &core->reports->paths[user];
    bool unresolved = false;
    for (size_t i = 0; i < paths->key_count; i++)
        unresolved = unresolved || is_unresolved(paths->keys[i]);
    if (!unresolved || paths->first == paths->count || core->stopping) {
        void (*done)(struct core *) = paths->done;
        search_clear(paths);
        done(core);
        return;
    }
    const char *directory = paths->directories[paths->first];
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .simple = true,
                                       .key = {directory, strlen(directory)},
                                       .after = paths->after};
    ask_any(core, &request, &(struct session){{0}}, search_on_listed, user);
}

void paths_find(struct core *core, enum paths_user user, char **keys, size_t count,
                void (*done)(struct core *core))
{
    struct paths *paths = &core->reports->paths[user];
    assert(paths->done == NULL);
    *paths = (struct paths){.keys = keys, .key_count = count, .done = done};
    queue_directory(paths, base_string(slice_str("")));
    list_next(core, user);
}
