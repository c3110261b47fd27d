/* retire: the sessions that are noted here as retired, in memory and in TOYSTORE_META
 * ("session/ID", beside the record of .toystore/sessions/ID where this node keeps that). What
 * stands in memory is durable, so that whoever is told "noted" can build on it. Enters from the
 * replica (a record of .toystore/sessions/ was stored), retire_tell.c (another member has noted it)
 * and boot. */
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "rules/version.h"

#include <stdlib.h>

#include "rules/key.h"

enum { SESSION_TEXT_SIZE = 2 * SESSION_SIZE };

static const char META_SESSION[] = "session/";

struct retire *retire_new(void)
{
    struct retire *retire = base_alloc(sizeof *retire);
    list_init(&retire->due);
    retire_tell_init(retire);
    return retire;
}

void retire_free(struct retire *retire)
{
    if (retire == NULL)
        return;
    retire_tell_free(retire);
    map_free(&retire->earlier_sessions);
    map_free(&retire->clean_sessions);
    map_free(&retire->end.unpublished);
    map_free(&retire->noted);
    free(retire->forgetting.batch);
    free(retire->ranges);
    free(retire->list);
    free(retire->marks);
    free(retire->swept_us);
    free(retire->again);
    free(retire);
}

/* ---- words ---- */

static bool session_of_text(struct slice text, struct session *ret)
{
    if (text.size != SESSION_TEXT_SIZE)
        return false;
    for (size_t i = 0; i < SESSION_SIZE; i++) {
        int high = hex_value(text.data[2 * i]), low = hex_value(text.data[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        ret->bytes[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

static struct slice after_prefix(struct slice key, const char *prefix)
{
    size_t size = strlen(prefix);
    return slice_of(key.data + size, key.size - size);
}

static bool session_of_key(struct slice key, struct session *ret)
{
    return key_has_prefix(key, KEY_SESSIONS) &&
           session_of_text(after_prefix(key, KEY_SESSIONS), ret);
}

/* ---- the list ---- */

bool retire_covers(const struct core *core, const struct session *session)
{
    for (size_t i = 0; i < core->retire->range_count; i++)
        if (session_range_covers(&core->retire->ranges[i], session))
            return true;
    return false;
}

static bool is_listed(const struct core *core, const struct session *session)
{
    return map_get(&core->retire->noted, session_slice(session)) != NULL;
}

bool retire_noted(const struct core *core, const struct session *session)
{
    return is_listed(core, session) || retire_covers(core, session);
}

bool retire_refuses(const struct core *core, const struct op_id *op)
{
    return op->sequence != 0 && retire_noted(core, &op->session);
}

size_t retire_count(const struct core *core)
{
    return core->retire->count;
}

struct hash128 retire_digest(const struct core *core)
{
    return core->retire->digest;
}

static void digest_toggle(struct retire *retire, const struct session *session)
{
    struct hash128 digest = hash128(session_slice(session));
    hash128_xor(&retire->digest, &digest);
}

/* Nodes forget covered sessions at different times, so the digest leaves them out at once. */
static void add_range(struct core *core, const struct session *range)
{
    struct retire *retire = core->retire;
    size_t kept = 0;
    for (size_t i = 0; i < retire->count; i++)
        if (session_range_covers(range, &retire->list[i]) && !retire_covers(core, &retire->list[i]))
            digest_toggle(retire, &retire->list[i]);
    for (size_t i = 0; i < retire->range_count; i++)
        if (!session_range_covers(range, &retire->ranges[i]))
            retire->ranges[kept++] = retire->ranges[i];
    retire->ranges = base_realloc(retire->ranges, (kept + 1) * sizeof *retire->ranges);
    retire->ranges[kept] = *range;
    retire->range_count = kept + 1;
    retire->range_changes++;
}

/* A covered session is listed too, so that its row and its record are deleted. */
void retire_note(struct core *core, const struct session *session)
{
    struct retire *retire = core->retire;
    if (is_listed(core, session))
        return;
    if (retire->count == retire->capacity) {
        retire->capacity = retire->capacity ? retire->capacity * 2 : 64;
        retire->list = base_realloc(retire->list, retire->capacity * sizeof *retire->list);
        retire->marks = base_realloc(retire->marks, retire->capacity * sizeof *retire->marks);
        retire->swept_us =
            base_realloc(retire->swept_us, retire->capacity * sizeof *retire->swept_us);
        retire->again = base_realloc(retire->again, retire->capacity * sizeof *retire->again);
    }
    retire->marks[retire->count] = MARK_NOTED;
    retire->again[retire->count] = false;
    retire->swept_us[retire->count] = 0;
    retire->list[retire->count++] = *session;
    map_put(&retire->noted, session_slice(session), retire);
    if (retire_covers(core, session))
        return;
    digest_toggle(retire, session);
    if (session_is_range(session))
        add_range(core, session);
}

void retire_restore(struct core *core, struct slice meta_key, struct slice value)
{
    struct session session;
    if (!key_has_prefix(meta_key, META_SESSION) ||
        !session_of_text(after_prefix(meta_key, META_SESSION), &session))
        return;
    retire_note(core, &session);
    size_t at = core->retire->count - 1;
    bool is_mark = value.size == 1 && value.data[0] >= '1' && value.data[0] < '1' + MARKS_COUNT;
    core->retire->marks[at] = is_mark ? (uint8_t)(value.data[0] - '1') : MARK_NOTED;
    core->retire->again[at] = core->retire->marks[at] != MARK_NOTED;
    core->retire->swept_us[at] = core->now_us;
}

static struct slice row_key(char name[sizeof META_SESSION + SESSION_TEXT_SIZE],
                            const struct session *session)
{
    static const char digits[] = "0123456789abcdef";
    char *at = name + sizeof META_SESSION - 1;
    memcpy(name, META_SESSION, sizeof META_SESSION - 1);
    for (size_t i = 0; i < SESSION_SIZE; i++) {
        *at++ = digits[session->bytes[i] >> 4];
        *at++ = digits[session->bytes[i] & 15];
    }
    return slice_of(name, (size_t)(at - name));
}

void retire_add(struct batch *batch, const struct session *session, enum retire_mark mark)
{
    char name[sizeof META_SESSION + SESSION_TEXT_SIZE];
    batch_put(batch, TOYSTORE_META, row_key(name, session),
              slice_of(&(char){(char)('1' + mark)}, 1));
}

/* `kept_before[n]`: how many of the first n entries of the list stay. */
static void move_indexes(struct retire *retire, const size_t *kept_before)
{
    struct sweep *sweep = &retire->sweep;
    size_t *counts[] = {&retire->in_force, &sweep->upto, &sweep->aging, &sweep->repair.examined};
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++)
        *counts[i] = kept_before[*counts[i]];
    MAP_VALUES (struct teller, teller, &retire->tellers) {
        if (teller->is_client)
            continue;
        teller->told = kept_before[teller->told];
        teller->sent = kept_before[teller->sent];
    }
    sweep->unclean = 0;
    retire->told_more = true;
}

void retire_remove(struct core *core, const bool *is_forgotten)
{
    struct retire *retire = core->retire;
    struct batch batch = {0};
    size_t *kept_before = base_alloc((retire->count + 1) * sizeof *kept_before), kept = 0;
    assert(retire->sweep.state == PASS_NONE && !retire->sweep.reads_session);
    for (size_t i = 0; i < retire->count; kept_before[++i] = kept) {
        char name[sizeof META_SESSION + SESSION_TEXT_SIZE];
        if (is_forgotten[i]) {
            assert(retire_covers(core, &retire->list[i]));
            batch_remove(&batch, TOYSTORE_META, row_key(name, &retire->list[i]));
            map_remove(&retire->noted, session_slice(&retire->list[i]));
            map_remove(&retire->sweep.repair.ended, session_slice(&retire->list[i]));
            continue;
        }
        retire->list[kept] = retire->list[i];
        retire->marks[kept] = retire->marks[i];
        retire->swept_us[kept] = retire->swept_us[i];
        retire->again[kept++] = retire->again[i];
    }
    retire->count = kept;
    move_indexes(retire, kept_before);
    free(kept_before);
    if (core->config.storing && batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
    batch_free(&batch);
}

static void recorded(struct core *core, const struct core_event *event, struct resume resume)
{
    struct session session;
    memcpy(session.bytes, &resume.handle, sizeof resume.handle);
    memcpy(session.bytes + sizeof resume.handle, &resume.index,
           SESSION_SIZE - sizeof resume.handle);
    if (event->status == 0)
        retire_note(core, &session);
    retire_wake(core);
}

/* It was put, by whomever: to be noted here, too. */
void retire_record(struct core *core, const struct session *session)
{
    struct batch batch = {0};
    struct resume resume = resume_to(recorded, 0, 0);
    memcpy(&resume.handle, session->bytes, sizeof resume.handle);
    memcpy(&resume.index, session->bytes + sizeof resume.handle,
           SESSION_SIZE - sizeof resume.handle);
    retire_add(&batch, session, MARK_NOTED);
    disk_commit(core, &batch, true, resume);
}

/* A record of .toystore/sessions/ID is being stored: the note goes with it, */
void retire_with_record(struct batch *batch, struct slice key, const struct record *record)
{
    struct session session;
    if (!record_absent(record) && session_of_key(key, &session))
        retire_add(batch, &session, MARK_NOTED);
}

/* and counts once both are durable. */
void retire_record_stored(struct core *core, struct slice key, const struct record *record)
{
    struct session session;
    if (record_absent(record) || !session_of_key(key, &session))
        return;
    retire_note(core, &session);
    retire_wake(core);
}
