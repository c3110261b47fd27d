/* path_rpc_resolution: resolves a path to a key, one directory at a time, because the entries of a
 * renamed directory are stored under a prefix that its record names
 * (protocol/directory-rename.md#prefixes). A put creates each missing directory with an exclusive
 * put, and fails if a component is a file. */
#include "core/ask/raw.h"

#include <sys/stat.h>

enum { MOVING_PAUSE_MS = 20, DIRECTORY_MODE = S_IFDIR | 0755 };

static const char UNREADABLE_RENAME[] = "a rename that is under way cannot be read";

/* ---- path components ---- */

static struct slice join_key(struct arena *arena, struct slice prefix, struct slice name)
{
    size_t head = prefix.size ? prefix.size + 1 : 0;
    uint8_t *key = arena_alloc(arena, head + name.size + 1);
    if (head) {
        memcpy(key, prefix.data, prefix.size);
        key[prefix.size] = '/';
    }
    memcpy(key + head, name.data, name.size);
    return slice_of(key, head + name.size);
}

/* Returns the path component after raw->walked, and the offset of its end in *ret_end. */
static struct slice component(const struct raw *raw, size_t *ret_end)
{
    size_t start = raw->walked ? raw->walked + 1 : 0, end = start;
    while (end < raw->path.size && raw->path.data[end] != '/')
        end++;
    *ret_end = end;
    return slice_of(raw->path.data + start, end - start);
}

/* Returns the path up to and including the current component. */
static struct slice current_path(const struct raw *raw)
{
    size_t end;
    component(raw, &end);
    return slice_of(raw->path.data, end);
}

/* A listing also resolves the last component, because it needs that directory's prefix. */
void raw_walk_continue(struct core *core, struct raw *raw)
{
    struct toystore_request *request = &raw->request;
    size_t end;
    struct slice name = component(raw, &end);
    bool lists = request->type == TOYSTORE_LIST;
    if (!lists && end == raw->path.size) {
        request->key = slice_to_public(join_key(&raw->arena, raw->prefix, name));
        bool deletes = request->type == TOYSTORE_PUT && request->change == TOYSTORE_DELETE;
        raw_move(core, raw,
                 deletes                        ? RAW_LOOK
                 : raw_inherits(raw)            ? RAW_FILES
                 : raw_needs_measure(core, raw) ? RAW_MEASURE
                                                : RAW_DO);
    } else if (lists && raw->walked == raw->path.size) {
        request->key = slice_to_public(raw->prefix);
        raw_move(core, raw, RAW_DO);
    } else {
        raw_move(core, raw, RAW_WALK);
    }
}

/* Returns the key prefix of the entries of the directory that was just read. */
static struct slice entries_prefix(struct raw *raw, const struct toystore_attributes *attributes,
                                   struct slice value)
{
    struct op_id file = op_from_public(attributes->file);
    struct buf out = {0};
    key_entries(&out, raw->above, attributes->flags, &file, value);
    struct slice entries = arena_copy(&raw->arena, buf_slice(&out));
    buf_free(&out);
    return entries;
}

static void mkdir_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    bool again = result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT;
    raw->made_above = raw->made_above || result->status == TOYSTORE_OK;
    if (result->status == TOYSTORE_OK)
        raw_account_directory(core, raw);
    if (again)
        raw_move(core, raw, RAW_WALK); /* read its record to learn the prefix */
    else
        raw_fail_above(core, raw, current_path(raw), result->status, RAW_UNMADE);
}

static struct toystore_attributes new_directory_attributes(struct core *core)
{
    int64_t now_ns = (int64_t)core_hybrid_us(core) * 1000;
    return (struct toystore_attributes){
        .mode = DIRECTORY_MODE, .atime_ns = now_ns, .mtime_ns = now_ns, .ctime_ns = now_ns};
}

static void make_directory(struct core *core, struct raw *raw)
{
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = slice_to_public(raw->above),
                                       .condition = TOYSTORE_IF_ABSENT,
                                       .kind = TOYSTORE_DIRECTORY,
                                       .attributes = new_directory_attributes(core),
                                       .exclusive = true,
                                       .durable = raw->request.durable,
                                       .deadline_ms = raw_left_ms(core, raw)};
    ask(core, &request, &raw->session, mkdir_on_put, raw->op.handle);
}

/* Handles the entry found for the current component: descends into it, creates it, or fails. */
static void walk_entry(struct core *core, struct raw *raw, unsigned kind,
                       const struct toystore_attributes *attributes, struct slice value,
                       struct slice extra)
{
    bool puts = raw->request.type == TOYSTORE_PUT && raw->request.change == TOYSTORE_SET_VALUE;
    bool lists = raw->request.type == TOYSTORE_LIST;
    if (kind == TOYSTORE_DIRECTORY) {
        component(raw, &raw->walked);
        raw->prefix = entries_prefix(raw, attributes, value);
        struct raw_directory *directory = arena_alloc(&raw->arena, sizeof *directory);
        *directory = (struct raw_directory){.parent = raw->directory,
                                            .key = raw->above,
                                            .prefix = raw->prefix,
                                            .attributes = *attributes,
                                            .extra = arena_copy(&raw->arena, extra),
                                            .is_new = raw->made_above};
        raw->made_above = false;
        raw->directory = directory;
        raw_walk_continue(core, raw);
    } else if (kind == TOYSTORE_TOMBSTONE && raw_needs_root(raw)) {
        raw_move(core, raw, RAW_ROOT);
    } else if (kind == TOYSTORE_TOMBSTONE && raw_inherits(raw)) {
        raw_move(core, raw, RAW_FILES);
    } else if (kind == TOYSTORE_TOMBSTONE && puts) {
        make_directory(core, raw);
    } else if (kind == TOYSTORE_TOMBSTONE || (!puts && !lists)) {
        raw_fail(core, raw, TOYSTORE_NOT_FOUND, "");
    } else if (current_path(raw).size == raw->path.size) { /* the last component of a listing */
        raw_fail(core, raw, TOYSTORE_NOT_DIRECTORY, "the key is not a directory");
    } else {
        raw_fail_above(core, raw, current_path(raw), TOYSTORE_NOT_DIRECTORY, "is no directory");
    }
}

static void walk_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    const struct toystore_version *version =
        result->status == TOYSTORE_OK ? &result->versions[0] : NULL;
    if (!version && result->status != TOYSTORE_NOT_FOUND) {
        raw_fail_above(core, raw, current_path(raw), result->status, "could not be read");
    } else if (!version) {
        walk_entry(core, raw, TOYSTORE_TOMBSTONE, NULL, slice_of(NULL, 0), slice_of(NULL, 0));
    } else if (!version_is_rename_intent(version)) {
        walk_entry(core, raw, version->kind, &version->attributes, slice_public(version->value),
                   slice_public(version->extra));
    } else if (rename_intent_decode(result, &raw->arena, &raw->intent)) {
        raw_move(core, raw, RAW_OTHER);
    } else {
        raw_fail(core, raw, TOYSTORE_IO, UNREADABLE_RENAME);
    }
}

void raw_walk(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    size_t end;
    raw->above = join_key(&raw->arena, raw->prefix, component(raw, &end));
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = slice_to_public(raw->above),
                                   .deadline_ms = raw_left_ms(core, raw)};
    ask(core, &get, &raw->session, walk_on_get, raw->op.handle);
}

bool raw_walk_begin(struct core *core, struct raw *raw)
{
    raw->path = slice_public(raw->request.key);
    bool below = memchr(raw->path.data, '/', raw->path.size) != NULL;
    if (raw->path.size == 0 || (raw->request.type != TOYSTORE_LIST && !below))
        return false;
    raw_move(core, raw, RAW_WALK);
    return true;
}

/* ---- a component is being renamed ---- */

static void walk_saved_entry(struct core *core, struct raw *raw, const struct standing *entry)
{
    walk_entry(core, raw, entry->kind, &entry->attributes, entry->value, entry->extra);
}

static void walk_on_other_end(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    struct rename_end source;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        raw_fail(core, raw, result->status, UNREADABLE_RENAME);
    } else if (!rename_intent_decode(result, NULL, &source)) {
        raw_fail(core, raw, TOYSTORE_IO, UNREADABLE_RENAME);
    } else if (rename_intent_resolve(&raw->intent, &source) == RENAME_VOID) {
        /* The rename may have been completed between the two reads, so read the name again. */
        raw->void_claim = raw->intent.op;
        raw_move(core, raw, RAW_WALK);
    } else {
        walk_saved_entry(core, raw, rename_intent_entry(&raw->intent, &source));
    }
}

void raw_other(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    if (raw->intent.state != MOVING_CLAIM || op_id_equal(&raw->intent.op, &raw->void_claim)) {
        walk_saved_entry(core, raw, rename_intent_entry(&raw->intent, &(struct rename_end){0}));
        return;
    }
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = slice_to_public(raw->intent.other),
                                   .deadline_ms = raw_left_ms(core, raw)};
    ask(core, &get, &raw->session, walk_on_other_end, raw->op.handle);
}

/* Retries the request after the pause for a key that was being renamed, or fails it with BUSY if
 * its deadline is near. The rename is about to finish, or a mount that reads the name will clean it
 * up. */
static void pause_on_timer(struct core *core, struct timer *timer)
{
    struct raw *raw = raw_find(core, timer->handle);
    if (raw_left_ms(core, raw) <= 2 * MOVING_PAUSE_MS)
        raw_fail(core, raw, TOYSTORE_BUSY, "the name is being renamed");
    else
        raw_walk_continue(core, raw);
}

void raw_pause(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    raw->pause.handle = raw->op.handle;
    timer_set_after_ms(core, &raw->pause, MOVING_PAUSE_MS, pause_on_timer);
}

bool raw_is_moving(struct core *core, struct raw *raw, const struct toystore_version *version)
{
    if (!version_is_rename_intent(version))
        return false;
    raw_move(core, raw, RAW_PAUSE);
    return true;
}
