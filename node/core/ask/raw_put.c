/* After a raw put has created a name, it reads the name's directory again. A concurrent rmdir may
 * have removed that; a write beats a delete, so the directory is restored as the put's walk saw it,
 * as NAME.restored-... if its name is taken. A directory that the put has created or restored is a
 * new name too, so its parent is checked in the same way. */
#include "core/ask/raw.h"
#include "core/members/protocol_version.h"
#include "rules/directory_delegation.h"
#include "rules/conflict_key_suffix.h"

enum { MAKE_TRIES_MAX = 16, RENAME_PAUSE_MS = 100, FAILURE_PAUSE_MS = 1000 };

/* The directory exists. Goes on with the nearest one above that has got a new entry. */
static void check_next(struct core *core, struct raw *raw)
{
    struct raw_directory *child = raw->directory;
    /* The client that has renamed a directory to another parent checks that parent. */
    if (!slice_equal(key_parent(raw->above), key_parent(child->key)))
        child = NULL;
    while (child && !child->is_new)
        child = child->parent;
    if (child == NULL || child->parent == NULL) {
        raw_move(core, raw, RAW_DONE);
        return;
    }
    raw->directory = child->parent;
    raw->above = raw->directory->key;
    raw->tries = 0;
    raw->location = (struct toystore_op){0};
    raw_move(core, raw, RAW_BEHIND);
}

static void behind_on_timer(struct core *core, struct timer *timer)
{
    raw_move(core, raw_find(core, timer->handle), RAW_BEHIND);
}

/* Reads the name again after a pause. While it has an intent record, the location record may still
 * be the old one, and the name may be deleted at any time. */
static void await_rename(struct core *core, struct raw *raw)
{
    if (++raw->tries >= MAKE_TRIES_MAX) {
        raw_move(core, raw, RAW_DONE);
        return;
    }
    raw->pause.handle = raw->op.handle;
    timer_set_after_ms(core, &raw->pause, RENAME_PAUSE_MS, behind_on_timer);
}

/* The client that has removed the directory lists it again later, but it may not live that long. A
 * failed step therefore starts the check again, unless this node is about to stop. */
static void retry_check(struct core *core, struct raw *raw)
{
    if (++raw->tries >= MAKE_TRIES_MAX || core->stopping || core->asks->refuses_simple) {
        raw_move(core, raw, RAW_DONE);
        return;
    }
    raw->deadline_us = core->now_us + 1000ULL * (FAILURE_PAUSE_MS + PUT_DEADLINE_MS);
    raw->pause.handle = raw->op.handle;
    timer_set_after_ms(core, &raw->pause, FAILURE_PAUSE_MS, behind_on_timer);
}

static void looked_again(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    raw->verdict = parent_judge(result, &raw->directory->attributes.file);
    switch (raw->verdict) {
    case PARENT_MOVING:
        await_rename(core, raw);
        break;
    case PARENT_GONE:
    case PARENT_REPLACED:
        raw_move(core, raw, ++raw->tries < MAKE_TRIES_MAX ? RAW_HOME : RAW_DONE);
        break;
    case PARENT_SEALED:
        raw->shown = result->versions[0];
        raw->shown.value = (struct toystore_bytes){NULL, 0};
        raw->shown.extra = slice_to_public(arena_copy(&raw->arena, slice_public(raw->shown.extra)));
        raw_move(core, raw, RAW_REVIVE);
        break;
    case PARENT_PRESENT:
        check_next(core, raw);
        break;
    case PARENT_UNKNOWN:
        retry_check(core, raw);
        break;
    }
}

void raw_behind(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    struct toystore_request look = {.type = TOYSTORE_GET,
                                    .key = slice_to_public(raw->above),
                                    .deadline_ms = raw_left_ms(core, raw)};
    ask(core, &look, &raw->session, looked_again, raw->op.handle);
}

/* Follows the location record to another name, or else recreates the directory at its last one. A
 * new name is only chosen if the last one was read after this version of the location record;
 * otherwise another client may have recreated the directory there. */
static void home_seen(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    bool exists = result->status == TOYSTORE_OK;
    struct toystore_op location = exists ? result->versions[0].op : (struct toystore_op){0};
    struct slice home = exists ? slice_public(result->versions[0].value) : raw->above;
    bool is_newer = !same_op(location, raw->location);
    bool is_taken = raw->verdict == PARENT_REPLACED;
    raw->location = location;
    if (!exists && result->status != TOYSTORE_NOT_FOUND) {
        retry_check(core, raw);
    } else if (!slice_equal(home, raw->above) || (is_taken && is_newer)) {
        raw->above = arena_copy(&raw->arena, home);
        raw_move(core, raw, RAW_BEHIND);
    } else {
        raw_move(core, raw,
                 is_taken && protocol_allows(core, PROTOCOL_MOVES) ? RAW_CLAIM : RAW_REVIVE);
    }
}

static struct slice location_key(const struct raw *raw, char key[PART_KEY_SIZE_MAX])
{
    struct op_id file = op_from_public(raw->directory->attributes.file);
    return slice_public(key_part(key, KEY_DIRS, &file, NULL));
}

void raw_home(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    char key[PART_KEY_SIZE_MAX];
    struct toystore_request look = {.type = TOYSTORE_GET,
                                    .key = slice_to_public(location_key(raw, key))};
    ask(core, &look, &raw->session, home_seen, raw->op.handle);
}

/* The check begins again, and follows the location record, whichever client has written it. */
static void claim_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT)
        raw_move(core, raw, RAW_BEHIND);
    else
        retry_check(core, raw);
}

void raw_claim(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    char key[PART_KEY_SIZE_MAX];
    assert(raw->verdict == PARENT_REPLACED);
    struct blob *name =
        key_restored(raw->above, raw->directory->attributes.file.sequence + raw->tries);
    struct toystore_version location = {.kind = TOYSTORE_INTERNAL,
                                        .value = slice_to_public(blob_slice(name))};
    struct toystore_request request = put_of_version(
        location_key(raw, key), &location, raw->location.sequence != 0 ? &raw->location : NULL);
    request.deadline_ms = raw_left_ms(core, raw);
    ask(core, &request, &raw->session, claim_on_put, raw->op.handle);
    blob_unref(&name);
}

static void revived(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    /* A put that has failed may still take effect. */
    if (result->status != TOYSTORE_CONFLICT && raw->verdict != PARENT_SEALED)
        raw->directory->is_new = true;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_CONFLICT)
        retry_check(core, raw);
    else if (result->status == TOYSTORE_CONFLICT && ++raw->tries < MAKE_TRIES_MAX)
        raw_move(core, raw, RAW_BEHIND);
    else
        check_next(core, raw);
}

/* Removes the directory's seal, or recreates the directory with the same entries. */
void raw_revive(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    struct buf value = {0};
    struct toystore_request request;
    if (raw->verdict == PARENT_SEALED) {
        request = parent_unseal_request(raw->above, &raw->shown);
    } else {
        assert(raw->verdict == PARENT_GONE || raw->verdict == PARENT_REPLACED);
        dir_place_encode(&value, &(struct dir_place){.prefix = raw->directory->prefix});
        struct toystore_version version = {.kind = TOYSTORE_DIRECTORY,
                                           .attributes = raw->directory->attributes,
                                           .value = slice_to_public(buf_slice(&value)),
                                           .extra = slice_to_public(raw->directory->extra)};
        version.attributes.mtime_ns = version.attributes.ctime_ns =
            (int64_t)core_hybrid_us(core) * 1000;
        version.attributes.flags = TOYSTORE_FLAG_PREFIX;
        request = put_of_version(raw->above, &version, NULL);
    }
    request.deadline_ms = raw_left_ms(core, raw);
    ask(core, &request, &raw->session, revived, raw->op.handle);
    buf_free(&value);
}
