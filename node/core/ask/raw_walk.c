/* raw_walk: from a path to a key, one directory after the other: where one was renamed, its entries
 * stand below a prefix that its record names (PROTOCOL 11). A put makes directories that are
 * missing, each by an exclusive put; nothing can be put below a file.
 *
 * Enters from: raw.c. Leaves to: ask.c. */
#include "core/ask/raw.h"

#include <sys/stat.h>

enum { MOVING_PAUSE_MS = 20, DIRECTORY_MODE = S_IFDIR | 0755 };

/* ---- on the way ---- */

static struct slice joined(struct arena *arena, struct slice prefix, struct slice name)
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

/* The next component of the path; behind it: raw->walked. */
static struct slice component(const struct raw *raw, size_t *ret_end)
{
    size_t start = raw->walked ? raw->walked + 1 : 0, end = start;
    while (end < raw->path.size && raw->path.data[end] != '/')
        end++;
    *ret_end = end;
    return slice_of(raw->path.data + start, end - start);
}

/* The path as far as the component that is looked at. */
static struct slice way(const struct raw *raw)
{
    size_t end;
    component(raw, &end);
    return slice_of(raw->path.data, end);
}

/* A listing is of the last component's entries; all else of that one itself. */
static void go_on(struct core *core, struct raw *raw)
{
    struct toystore_request *request = &raw->request;
    size_t end;
    struct slice name = component(raw, &end);
    bool lists = request->type == TOYSTORE_LIST;
    if (!lists && end == raw->path.size) {
        request->key = slice_to_public(joined(&raw->arena, raw->prefix, name));
        bool deletes = request->type == TOYSTORE_PUT && request->change == TOYSTORE_DELETE;
        raw_move(core, raw, deletes ? RAW_LOOK : raw_inherits(raw) ? RAW_FILES : RAW_DO);
    } else if (lists && raw->walked == raw->path.size) {
        request->key = slice_to_public(raw->prefix);
        raw_move(core, raw, RAW_DO);
    } else {
        raw_move(core, raw, RAW_WALK);
    }
}

/* Where the entries of the directory stand that was just looked at. */
static struct slice entries_of(struct raw *raw, const struct toystore_attributes *attributes,
                               struct slice value)
{
    struct op_id file = op_from_public(attributes->file);
    struct buf out = {0};
    key_entries(&out, raw->above, attributes->flags, &file, value);
    struct slice entries = arena_copy(&raw->arena, buf_slice(&out));
    buf_free(&out);
    return entries;
}

static void made(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    bool again = result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT;
    raw->made_above = raw->made_above || result->status == TOYSTORE_OK;
    if (again)
        raw_move(core, raw, RAW_WALK); /* its record says where its entries stand */
    else
        raw_fail_above(core, raw, way(raw), result->status, RAW_UNMADE);
}

static struct toystore_attributes fresh_directory(struct core *core)
{
    int64_t now_ns = (int64_t)core_hybrid_us(core) * 1000;
    return (struct toystore_attributes){
        .mode = DIRECTORY_MODE, .atime_ns = now_ns, .mtime_ns = now_ns, .ctime_ns = now_ns};
}

static void make(struct core *core, struct raw *raw)
{
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = slice_to_public(raw->above),
                                       .condition = TOYSTORE_IF_ABSENT,
                                       .kind = TOYSTORE_DIRECTORY,
                                       .attributes = fresh_directory(core),
                                       .exclusive = true,
                                       .durable = raw->request.durable,
                                       .deadline_ms = raw_left_ms(core, raw)};
    ask(core, &request, &raw->session, made, raw->op.handle);
}

/* What a name on the way shows. */
static void take(struct core *core, struct raw *raw, unsigned kind,
                 const struct toystore_attributes *attributes, struct slice value,
                 struct slice extra)
{
    bool puts = raw->request.type == TOYSTORE_PUT && raw->request.change == TOYSTORE_SET_VALUE;
    bool lists = raw->request.type == TOYSTORE_LIST;
    if (kind == TOYSTORE_DIRECTORY) {
        component(raw, &raw->walked);
        raw->prefix = entries_of(raw, attributes, value);
        struct raw_directory *directory = arena_alloc(&raw->arena, sizeof *directory);
        *directory = (struct raw_directory){.parent = raw->directory,
                                            .key = raw->above,
                                            .prefix = raw->prefix,
                                            .attributes = *attributes,
                                            .extra = arena_copy(&raw->arena, extra),
                                            .is_new = raw->made_above};
        raw->made_above = false;
        raw->directory = directory;
        go_on(core, raw);
    } else if (kind == TOYSTORE_TOMBSTONE && raw_inherits(raw)) {
        raw_move(core, raw, RAW_FILES);
    } else if (kind == TOYSTORE_TOMBSTONE && puts) {
        make(core, raw);
    } else if (kind == TOYSTORE_TOMBSTONE || (!puts && !lists)) {
        raw_fail(core, raw, TOYSTORE_NOT_FOUND, "");
    } else if (way(raw).size == raw->path.size) { /* of a listing */
        raw_fail(core, raw, TOYSTORE_NOT_DIRECTORY, "the key is not a directory");
    } else {
        raw_fail_above(core, raw, way(raw), TOYSTORE_NOT_DIRECTORY, "is no directory");
    }
}

static void seen(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    const struct toystore_version *there =
        result->status == TOYSTORE_OK ? &result->versions[0] : NULL;
    if (!there && result->status != TOYSTORE_NOT_FOUND) {
        raw_fail_above(core, raw, way(raw), result->status, "could not be read");
    } else if (!there) {
        take(core, raw, TOYSTORE_TOMBSTONE, NULL, slice_of(NULL, 0), slice_of(NULL, 0));
    } else if ((there->attributes.flags & TOYSTORE_FLAG_MOVING) == 0) {
        take(core, raw, there->kind, &there->attributes, slice_public(there->value),
             slice_public(there->extra));
    } else {
        raw->mark = there->op;
        raw->mark_value = arena_copy(&raw->arena, slice_public(there->value));
        raw_move(core, raw, RAW_OTHER);
    }
}

void raw_walk(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    size_t end;
    raw->above = joined(&raw->arena, raw->prefix, component(raw, &end));
    struct toystore_request look = {.type = TOYSTORE_GET,
                                    .key = slice_to_public(raw->above),
                                    .deadline_ms = raw_left_ms(core, raw)};
    ask(core, &look, &raw->session, seen, raw->op.handle);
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

/* ---- a rename is under way there: fs/entries/marks.h has the marks ---- */

static void take_standing(struct core *core, struct raw *raw, struct slice bytes)
{
    struct standing standing;
    if (standing_decode(bytes, &standing))
        take(core, raw, standing.kind, &standing.attributes, standing.value, standing.extra);
    else
        raw_fail(core, raw, TOYSTORE_IO, "a rename that is under way cannot be read");
}

/* A claim shows what it claims once the other end has decided so, until then what was there. */
static void other_seen(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    struct moving moving, other;
    struct op_id mark = op_from_public(raw->mark);
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        raw_fail(core, raw, result->status, "a rename that is under way cannot be read");
        return;
    }
    bool counts = result->status == TOYSTORE_OK &&
                  (result->versions[0].attributes.flags & TOYSTORE_FLAG_MOVING) &&
                  moving_decode(slice_public(result->versions[0].value), &other) &&
                  other.state == MOVING_DONE && op_id_equal(&other.claim, &mark);
    if (moving_decode(raw->mark_value, &moving))
        take_standing(core, raw, counts ? moving.comes : moving.here);
}

void raw_other(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    struct moving moving;
    if (!moving_decode(raw->mark_value, &moving)) {
        raw_fail(core, raw, TOYSTORE_IO, "a rename that is under way cannot be read");
        return;
    }
    if (moving.state != MOVING_CLAIM) {
        take_standing(core, raw, moving.state == MOVING_DONE ? moving.comes : moving.here);
        return;
    }
    struct toystore_request look = {.type = TOYSTORE_GET,
                                    .key = slice_to_public(moving.other),
                                    .deadline_ms = raw_left_ms(core, raw)};
    ask(core, &look, &raw->session, other_seen, raw->op.handle);
}

/* The key itself: who renames is about to end, or a mount that looks at the name cleans up. */
static void paused(struct core *core, struct timer *timer)
{
    struct raw *raw = raw_find(core, timer->handle);
    if (raw_left_ms(core, raw) <= 2 * MOVING_PAUSE_MS)
        raw_fail(core, raw, TOYSTORE_BUSY, "the name is being renamed");
    else
        go_on(core, raw);
}

void raw_pause(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    raw->pause.handle = raw->op.handle;
    timer_set_after_ms(core, &raw->pause, MOVING_PAUSE_MS, paused);
}

bool raw_is_moving(struct core *core, struct raw *raw, const struct toystore_version *version)
{
    if (version->kind != TOYSTORE_DIRECTORY || !(version->attributes.flags & TOYSTORE_FLAG_MOVING))
        return false;
    raw_move(core, raw, RAW_PAUSE);
    return true;
}
