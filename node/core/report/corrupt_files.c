/* corrupt_files: finds the files to which this node's unrepaired corrupt copies belong. The Merkle
 * trees have the tokens of these copies. Each token is resolved to its key, and the key of a chunk
 * or extent page to the file record, which lists the file's names. The keys of unreadable bodies
 * come from the filler and the body store. */
#include "core/report/corrupt_files.h"
#include "core/report/key_to_path.h"

#include "base/arena.h"
#include "base/hash.h"
#include "core/ask/ask.h"
#include "core/losses/acknowledged_losses.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/tree.h"
#include "core/state/chunk_body_store.h"
#include "core/state/state.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "rules/sibling_name.h"
#include "wire/hard_link_list.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    TOKENS_MAX = 64,    /* copies resolved in one round */
    REFRESH_MS = 30000, /* files are renamed, so the names are looked up again after this time */
    REFRESH_FACTOR = 50 /* and after this many times the duration of the last round */
};

struct corrupt_files {
    /* Tokens (key hashes) of the corrupt records in the current or last round. */
    struct hash128 tokens[TOKENS_MAX];
    size_t count, at;
    /* Keys of unreadable chunks that this round has yet to resolve to files. */
    struct blob *keys[FILLER_LOST_MAX];
    size_t key_count;
    uint64_t bodies_digest; /* hash of the set of unreadable chunks in the current or last round */
    bool busy;
    uint64_t began_us, refresh_us;
    /* Key of the file record that is being resolved. */
    char record[sizeof KEY_FILES + OP_TEXT_SIZE];
    struct blob *name; /* one of the names that this file record lists */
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
    while (damage->key_count > 0)
        blob_unref(&damage->keys[--damage->key_count]);
    blob_unref(&damage->name);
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
    for (size_t i = 0; i < files->count; i++)
        if (slice_equal(slice_str(files->names[i]), name))
            return; /* another part of the same file */
    if (files->count == CORRUPT_FILES_MAX)
        files->is_partial = true;
    else
        files->names[files->count++] = base_string(name);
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

/* One replica is enough for a name, and the others may be down. */
static void get_from_any(struct core *core, struct slice key, ask_done_fn *done)
{
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = slice_to_public(key),
                                       .r = 1,
                                       .deadline_ms = REPLICA_TIMEOUT_MS};
    ask(core, &request, NULL, done, 0);
}

/* A record may list a name that is gone, or that another file has taken, which a warning must not
 * advise deleting. The walk of the tree then searches for the record's key. If the file is
 * a sibling that the name does not show, the warning names the conflict file. */
static void name_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct corrupt_files *damage = core->reports->damage;
    bool is_outdated = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    char suffix[SIBLING_SUFFIX_SIZE] = "";
    struct buf name = {0};
    (void)handle;
    for (size_t i = 0; result->status == TOYSTORE_OK && is_outdated && i < result->version_count;
         i++) {
        char key[PART_KEY_SIZE_MAX];
        struct op_id file = op_from_public(result->versions[i].attributes.file);
        key_part(key, KEY_FILES, &file, NULL);
        is_outdated = strcmp(key, damage->record) != 0;
        if (!is_outdated && i > 0)
            sibling_name_suffix(suffix, result->versions[i].time_us, result->versions[i].node);
    }
    buf_append(&name, damage->name->data, damage->name->size);
    buf_append(&name, suffix, strlen(suffix));
    add_name(core, is_outdated ? slice_str(damage->record) : buf_slice(&name));
    buf_free(&name);
    blob_unref(&damage->name);
    resolve_next(core);
}

static void record_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct corrupt_files *damage = core->reports->damage;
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
        damage->name = blob_copy(names.items[at].key);
    else if (result->status == TOYSTORE_OK)
        add_name(core, slice_str(damage->record));
    else if (result->status != TOYSTORE_NOT_FOUND) /* NOT_FOUND: an orphaned part */
        add_name(core, slice_str(CORRUPT_FILE_UNNAMED));
    arena_free(&arena);
    if (damage->name != NULL)
        get_from_any(core, blob_slice(damage->name), name_on_get);
    else
        resolve_next(core);
}

static void resolve_key(struct core *core, struct slice key)
{
    char text[sizeof KEY_FILES + OP_TEXT_SIZE];
    struct slice record = file_record_key(key, text);
    if (!key_has_prefix(record, KEY_FILES)) {
        add_name(core, key);
        resolve_next(core);
        return;
    }
    struct corrupt_files *damage = core->reports->damage;
    snprintf(damage->record, sizeof damage->record, "%.*s", (int)record.size,
             (const char *)record.data);
    get_from_any(core, record, record_on_get);
}

static void token_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    struct hash128 digest;
    struct slice key;
    (void)resume;
    if (event->status == 0 && token_decode(blob_slice(event->bytes), &digest, &key))
        resolve_key(core, key);
    else
        resolve_next(core); /* repaired or deleted in the meantime */
}

static void publish_on_paths(struct core *core)
{
    struct corrupt_files *damage = core->reports->damage;
    files_free(&damage->published);
    damage->published = damage->found;
    damage->found.count = 0;
    damage->busy = false;
    damage->refresh_us = core->now_us + max_u64(REFRESH_MS * 1000ULL,
                                                REFRESH_FACTOR * (core->now_us - damage->began_us));
}

static void resolve_next(struct core *core)
{
    struct corrupt_files *damage = core->reports->damage;
    if (damage->key_count > 0) {
        struct blob *key = damage->keys[--damage->key_count];
        resolve_key(core, blob_slice(key));
        blob_unref(&key);
        return;
    }
    if (damage->at == damage->count) {
        paths_find(core, PATHS_OF_CORRUPT, damage->found.names, damage->found.count,
                   publish_on_paths);
        return;
    }
    const struct hash128 *token = &damage->tokens[damage->at++];
    disk_load(core, TOYSTORE_TOKENS, slice_of(token->bytes, sizeof token->bytes),
              resume_to(token_on_loaded, 0, 0));
}

/* ---- starting a round ---- */

static void missing_on_listed(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct corrupt_files *damage = core->reports->damage;
    (void)resume;
    for (size_t i = 0; i < event->pair_count && i < TOKENS_MAX; i++)
        damage->keys[damage->key_count++] = blob_copy(event->pairs[i].value);
    resolve_next(core);
}

/* Returns a digest of this node's unrepaired bodies, which changes when that set does. Returns 0 if
 * the node has no corrupt body that it has failed to repair. */
static uint64_t digest_bodies(const struct core *core)
{
    struct body_counts counts = body_status_counts(core);
    uint64_t digest = counts.lost;
    for (size_t i = 0; counts.lost > 0 && filler_lost_key(core, i).size > 0; i++)
        digest += hash64(filler_lost_key(core, i));
    if (counts.lost == 0 && counts.blocked > 0 && counts.corrupt > counts.repaired)
        digest = counts.corrupt << 32 | 1;
    return digest;
}

/* Like tree_marks(), without the records whose loss is acknowledged. */
static size_t list_marks(const struct core *core, struct hash128 ret[TOKENS_MAX])
{
    size_t count =
        min_size(tree_marked_count(core), TOKENS_MAX + lost_parts_count(acknowledged_list(core)));
    struct hash128 *marks = base_alloc((count + 1) * sizeof *marks);
    size_t kept = 0;
    count = tree_marks(core, marks, count);
    for (size_t i = 0; i < count && kept < TOKENS_MAX; i++)
        if (!acknowledged_has(core, lost_part_of_token(&marks[i])))
            ret[kept++] = marks[i];
    free(marks);
    return kept;
}

static bool has_changed(const struct core *core)
{
    const struct corrupt_files *damage = core->reports->damage;
    struct hash128 tokens[TOKENS_MAX];
    size_t count = list_marks(core, tokens);
    return count != damage->count || memcmp(tokens, damage->tokens, count * sizeof *tokens) != 0 ||
           digest_bodies(core) != damage->bodies_digest;
}

bool corrupt_files_are_current(const struct core *core)
{
    return !core->reports->damage->busy && !has_changed(core);
}

void corrupt_files_update(struct core *core)
{
    struct corrupt_files *damage = core->reports->damage;
    bool is_old = damage->published.count > 0 && core->now_us >= damage->refresh_us;
    if (damage->busy || !core->ready || !(is_old || has_changed(core)))
        return;
    damage->began_us = core->now_us;
    uint64_t lost = body_status_counts(core).lost;
    damage->count = list_marks(core, damage->tokens);
    damage->bodies_digest = digest_bodies(core);
    damage->busy = true;
    damage->found.has_lost = lost > 0;
    damage->found.is_partial = lost > FILLER_LOST_MAX;
    /* Corrupt records can still be repaired, unless there is no other replica. */
    damage->at = lost > 0 && layout_owner_count(view_newest(core)) > 1 ? damage->count : 0;
    for (size_t i = 0; lost > 0 && filler_lost_key(core, i).size > 0; i++)
        damage->keys[damage->key_count++] = blob_copy(filler_lost_key(core, i));
    if (lost == 0 && damage->bodies_digest != 0)
        body_list_missing(core, slice_of(NULL, 0), TOKENS_MAX, resume_to(missing_on_listed, 0, 0));
    else
        resolve_next(core);
}
