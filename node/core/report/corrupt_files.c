/* corrupt_files: finds the files to which this node's unrepaired corrupt copies belong. The Merkle
 * trees have the tokens of these copies. Each token is resolved to its key, and the key of a chunk
 * or extent page to the file record, which lists the file's names. */
#include "core/report/corrupt_files.h"
#include "core/report/paths.h"

#include "base/arena.h"
#include "core/ask/ask.h"
#include "core/replica/tree.h"
#include "core/state/state.h"
#include "rules/key.h"
#include "wire/file_names.h"

#include <stdio.h>
#include <stdlib.h>

enum { TOKENS_MAX = 64 /* copies resolved in one round */ };

struct corrupt_files {
    struct hash128 tokens[TOKENS_MAX]; /* of the current or last round */
    size_t count, at;
    bool busy;
    struct corrupt_file_list found, published;
};

struct corrupt_files *corrupt_files_new(void)
{
    return base_alloc(sizeof(struct corrupt_files));
}

static void files_free(struct corrupt_file_list *files)
{
    for (size_t i = 0; i < files->count; i++)
        free(files->names[i]);
    files->count = 0;
}

void corrupt_files_free(struct corrupt_files *damage)
{
    files_free(&damage->found);
    files_free(&damage->published);
    free(damage);
}

const struct corrupt_file_list *corrupt_files_get(const struct core *core)
{
    return &core->reports->damage->published;
}

/* ---- resolving one copy at a time ---- */

static void resolve_next(struct core *core);

static void add_name(struct core *core, struct slice name)
{
    struct corrupt_file_list *files = &core->reports->damage->found;
    char *text = base_string(name);
    for (size_t i = 0; i < files->count; i++)
        if (strcmp(files->names[i], text) == 0 || files->count == CORRUPT_FILES_MAX) {
            free(text); /* another part of the same file, or the list is full */
            return;
        }
    files->names[files->count++] = text;
}

/* Returns .toystore/files/FILEID for the key of a chunk or extent page, and any other key as is. */
static struct slice file_record_key(struct slice key, char text[sizeof KEY_FILES + OP_TEXT_SIZE])
{
    static const char *const prefixes[] = {KEY_CHUNKS, KEY_PAGES};
    for (size_t i = 0; i < ARRAY_COUNT(prefixes); i++) {
        size_t size = strlen(prefixes[i]);
        if (!key_has_prefix(key, prefixes[i]) || key.size < size + OP_TEXT_SIZE)
            continue;
        snprintf(text, sizeof KEY_FILES + OP_TEXT_SIZE, "%s%.*s", KEY_FILES, (int)OP_TEXT_SIZE,
                 (const char *)key.data + size);
        return slice_str(text);
    }
    return key;
}

static void record_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct arena arena = {0};
    struct file_names names = {.count = 0};
    (void)handle;
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        file_names_open(&arena,
                        slice_of(result->versions[0].value.data, result->versions[0].value.size),
                        &names);
    size_t at = 0;
    while (at < names.count && file_name_is_bucket(names.items[at].key))
        at++;
    if (at < names.count)
        add_name(core, names.items[at].key);
    else if (result->status != TOYSTORE_NOT_FOUND) /* NOT_FOUND: an orphaned part */
        add_name(core, slice_str(CORRUPT_FILE_UNNAMED));
    arena_free(&arena);
    resolve_next(core);
}

static void token_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    struct hash128 digest;
    struct slice key;
    char text[sizeof KEY_FILES + OP_TEXT_SIZE];
    (void)resume;
    if (event->status != 0 || !token_decode(blob_slice(event->bytes), &digest, &key)) {
        resolve_next(core); /* repaired or deleted in the meantime */
        return;
    }
    struct slice record = file_record_key(key, text);
    if (!key_has_prefix(record, KEY_FILES)) {
        add_name(core, key);
        resolve_next(core);
        return;
    }
    struct toystore_request request = {.type = TOYSTORE_GET, .key = {record.data, record.size}};
    ask(core, &request, NULL, record_on_get, 0);
}

static void publish_on_paths(struct core *core)
{
    struct corrupt_files *damage = core->reports->damage;
    files_free(&damage->published);
    damage->published = damage->found;
    damage->found.count = 0;
    damage->busy = false;
}

static void resolve_next(struct core *core)
{
    struct corrupt_files *damage = core->reports->damage;
    if (damage->at == damage->count) {
        paths_find(core, damage->found.names, damage->found.count, publish_on_paths);
        return;
    }
    const struct hash128 *token = &damage->tokens[damage->at++];
    disk_load(core, TOYSTORE_TOKENS, slice_of(token->bytes, sizeof token->bytes),
              resume_to(token_on_loaded, 0, 0));
}

void corrupt_files_update(struct core *core)
{
    struct corrupt_files *damage = core->reports->damage;
    struct hash128 tokens[TOKENS_MAX];
    size_t count = tree_marks(core, tokens, TOKENS_MAX);
    bool same =
        count == damage->count && memcmp(tokens, damage->tokens, count * sizeof *tokens) == 0;
    if (damage->busy || same || !core->ready)
        return;
    memcpy(damage->tokens, tokens, count * sizeof *tokens);
    damage->count = count;
    damage->at = 0;
    damage->busy = true;
    resolve_next(core);
}
