/* The scrub of records: reads every record in turn, so that a corrupt copy is found while the other
 * replicas are intact. A corrupt record is repaired like one that a client's read finds
 * (replica.c). The position survives a restart. The body store scrubs the bodies of chunks.
 *
 * A step scans a page of keys and reads their records, in turns from the pacer. The background pass
 * follows the tokens. They are hashes, so its position shows the progress without a count of the
 * keys. A small store gets one step per tick, and a large one as many as it takes to end a pass
 * within SCRUB_DAYS.
 *
 * A pass that `toystore repair` has asked for takes every turn that it can get, also after a
 * restart. It scans the records in key order, in which they lie on the disk. That scan may miss two
 * kinds of records: those that it has skipped (scrub_key_progress.h), and those that are marked as
 * corrupt, which may have vanished or be intact again. If there are any, the tokens name them. */
#include "core/repair/entropy_priv.h"
#include "core/replica/replica_priv.h"
#include "core/replica/tree.h"
#include "core/view/view.h"
#include "rules/key.h"

/* A pass that is half a day behind its schedule does not rest, and gets a larger share. */
static const double BEHIND = 0.5 / (double)SCRUB_DAYS;
/* The share of a requested pass that the records in key order take. */
static const double KEY_ORDER_SHARE = 0.9;

/* The byte after the token in META_SCRUB, which only a requested pass has. */
enum { ASKED_BY_TOKEN, ASKED_BY_KEY };
enum { WITH_VALUES, KEYS_ONLY }; /* a scan of records */

static void read_more(struct core *core);
static void step_on_turn(struct core *core, struct pace_step *step);

/* ---- the position ---- */

/* Returns the share of all tokens that sort before this one. */
static double share_before(const struct hash128 *token)
{
    double share = 0;
    for (size_t i = 6; i-- > 0;)
        share = (share + token->bytes[i]) / 256;
    return share;
}

static double share_done(const struct scrub *scrub)
{
    const struct scrub_keys *keys = &scrub->by_key;
    double by_key = KEY_ORDER_SHARE * (double)keys->count /
                    (double)max_u64(max_u64(keys->total, keys->count), 1);
    return by_key + (1 - by_key) * share_before(&scrub->after);
}

unsigned scrub_permille(const struct scrub *scrub)
{
    return scrub->restart ? 0 : (unsigned)(share_done(scrub) * 1000);
}

/* META_SCRUB has the last token that was read. One more byte marks a requested pass; a release that
 * does not know it starts an ordinary one. META_SCRUB_KEYS counts only if the byte is ASKED_BY_KEY.
 * A release that ignores that row goes on in token order, and its next save resets the byte. */
static void save_cursor(struct core *core, bool durable)
{
    static const struct scrub_keys first = {.state = SCRUB_KEYS_READING};
    struct scrub *scrub = &core->entropy->scrub;
    const struct scrub_keys *keys = scrub->restart ? &first : &scrub->by_key;
    struct batch batch = {0};
    uint8_t value[sizeof scrub->after.bytes + 1] = {0};
    if (!scrub->restart)
        memcpy(value, scrub->after.bytes, sizeof scrub->after.bytes);
    if (keys->state != SCRUB_KEYS_NONE) {
        struct buf encoded = {0};
        scrub_keys_encode(&encoded, keys);
        batch_put_blob(&batch, TOYSTORE_META, slice_str(META_SCRUB_KEYS), buf_take(&encoded));
        value[sizeof scrub->after.bytes] = ASKED_BY_KEY;
    } else if (scrub->has_stored_keys) {
        batch_remove(&batch, TOYSTORE_META, slice_str(META_SCRUB_KEYS));
    }
    scrub->has_stored_keys = keys->state != SCRUB_KEYS_NONE;
    scrub->unsaved = 0;
    batch_put(&batch, TOYSTORE_META, slice_str(META_SCRUB),
              slice_of(value, sizeof scrub->after.bytes + scrub->asked));
    disk_commit(core, &batch, durable, (struct resume){0});
}

void scrub_restore(struct core *core, struct slice value)
{
    struct scrub *scrub = &core->entropy->scrub;
    scrub->asked = value.size == sizeof scrub->after.bytes + 1;
    if (scrub->asked || value.size == sizeof scrub->after.bytes)
        memcpy(scrub->after.bytes, value.data, sizeof scrub->after.bytes);
    scrub->has_stored_keys = scrub->asked && value.data[value.size - 1] == ASKED_BY_KEY;
}

void scrub_restore_keys(struct core *core, struct slice value)
{
    struct scrub *scrub = &core->entropy->scrub;
    if (scrub->has_stored_keys)
        scrub_keys_decode(value, &scrub->by_key);
    scrub->has_stored_keys = true;
}

/* ---- a step ---- */

static void page_free(struct scrub_page *page)
{
    while (page->first < page->count)
        blob_unref(&page->keys[page->first++]);
    blob_unref(&page->last);
    page->first = page->count = 0;
}

void scrub_free(struct scrub *scrub)
{
    page_free(&scrub->page);
    scrub_keys_clear(&scrub->by_key);
}

static void request_turn(struct core *core, pace_run_fn *run)
{
    struct scrub *scrub = &core->entropy->scrub;
    scrub->running = true;
    pace_request(core, &scrub->step, PACE_LOOP, scrub->owed >= BEHIND ? PACE_DEGRADED : PACE_NORMAL,
                 run);
}

static void pass_end(struct scrub *scrub)
{
    scrub_keys_clear(&scrub->by_key);
    scrub->after = (struct hash128){{0}};
    scrub->rest = SCRUB_REST_TICKS;
    scrub->owed = 0;
    scrub->bytes = 0;
    scrub->asked = scrub->restart;
    scrub->passes++;
}

static void advance_by_key(struct scrub_keys *keys, const struct scrub_page *page)
{
    if (page->last != NULL)
        scrub_keys_advance(keys, blob_slice(page->last), page->rows);
    if (page->is_last)
        keys->state = SCRUB_KEYS_ENDED;
    else if (page->last == NULL)
        scrub_keys_skip(keys);
}

/* A rebuild of the trees may yet find marks. */
static bool needs_tokens(const struct core *core)
{
    return !scrub_keys_cover_all(&core->entropy->scrub.by_key) || tree_any_marked(core) ||
           recount_is_running(core, RECOUNT_TREES);
}

/* Moves the position behind the page, all of whose records have been read. */
static void advance(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    const struct scrub_page *page = &scrub->page;
    bool is_by_key = scrub->by_key.state == SCRUB_KEYS_READING;
    double done_before = share_done(scrub);
    if (is_by_key)
        advance_by_key(&scrub->by_key, page);
    else if (page->last != NULL)
        memcpy(scrub->after.bytes, page->last->data, sizeof scrub->after.bytes);
    scrub->owed -= share_done(scrub) - done_before;
    if (page->is_last && !(is_by_key && needs_tokens(core)))
        pass_end(scrub);
    if (++scrub->unsaved >= SCRUB_SAVE_SCANS || scrub->asked || page->is_last)
        save_cursor(core, false);
}

static void step_end(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    bool is_complete = !scrub->page.failed && !core->stopping;
    pace_end(core, &scrub->step);
    scrub->running = false;
    if (is_complete)
        advance(core);
    page_free(&scrub->page);
    if (is_complete && (scrub->asked || scrub->owed > 0))
        request_turn(core, step_on_turn);
}

static void record_on_loaded(struct core *core, struct replica_work *work)
{
    core->entropy->scrub.bytes += work->entry.record.size;
    core->entropy->scrub.keys_read++;
}

static void reads_on_turn(struct core *core, struct pace_step *step)
{
    (void)step;
    read_more(core);
}

/* The replica has logged a record that it could not read. It has not tried one that it refused. */
static void record_on_done(struct core *core, struct replica_work *work)
{
    struct scrub *scrub = &core->entropy->scrub;
    struct scrub_page *page = &scrub->page;
    scrub->reads--;
    page->failed = page->failed || work->status == -EBUSY;
    if (work->damaged && scrub->asked)
        entropy_ask(core, view_partition_of(core, work->key));
    if (page->first == page->count || !pace_should_yield(core, &scrub->step))
        read_more(core);
    else if (scrub->reads == 0)
        request_turn(core, reads_on_turn);
}

/* A key that has been dropped since the scan is read as an empty record. */
static void read_more(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    struct scrub_page *page = &scrub->page;
    while (page->first < page->count && scrub->reads < SCRUB_READS_MAX && !core->stopping) {
        struct blob **key = &page->keys[page->first++];
        scrub->reads++;
        replica_run_raw(core, blob_slice(*key), record_on_loaded, record_on_done, 0, 0);
        blob_unref(key);
    }
    if (scrub->reads == 0)
        step_end(core);
}

/* For an intact record, a load adds only two things to the scan: it checks the body of a chunk, and
 * it reads the database's filters. A block of those covers at least one block of records, so a load
 * every SCRUB_LOAD_BYTES is enough for that. */
static void take_record(struct scrub *scrub, const struct scan_pair *pair)
{
    struct entry entry;
    if (key_has_prefix(pair->key, KEY_LAYOUTS)) /* they are in no tree, which could repair them */
        return;
    scrub->unloaded_bytes += pair->key.size + pair->value.size;
    if (scrub->unloaded_bytes < SCRUB_LOAD_BYTES && !key_is_immutable(pair->key) &&
        entry_decode(pair->value, &entry) == 0) {
        scrub->keys_read++;
        return;
    }
    scrub->unloaded_bytes = 0;
    scrub->page.keys[scrub->page.count++] = blob_copy(pair->key);
}

/* A scan that fails returns the rows before the error, so the next one fails without any. If only
 * a value is unreadable, a scan of the keys still succeeds; all those records are then loaded. */
static void step_on_records(struct core *core, const struct core_event *event, struct resume resume)
{
    struct scrub *scrub = &core->entropy->scrub;
    struct scrub_page *page = &scrub->page;
    if (event->status != 0 && event->pair_count == 0 && resume.index == WITH_VALUES) {
        disk_scan_keys(core, TOYSTORE_RECORDS, blob_slice(scrub->by_key.next), slice_of(NULL, 0),
                       SCRUB_ASKED_KEYS, resume_to(step_on_records, 0, KEYS_ONLY));
        return;
    }
    page->failed = false;
    page->is_last = event->status == 0 && !event->more;
    page->rows = event->pair_count;
    if (event->pair_count > 0)
        page->last = blob_copy(event->pairs[event->pair_count - 1].key);
    for (size_t i = 0; i < event->pair_count; i++)
        take_record(scrub, &event->pairs[i]);
    read_more(core);
}

static bool is_mark(const struct core *core, const struct hash128 *token,
                    const struct hash128 *digest)
{
    struct hash128 mark = token_damaged(core, token);
    return memcmp(&mark, digest, sizeof mark) == 0;
}

static void step_on_tokens(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    struct scrub *scrub = &core->entropy->scrub;
    struct scrub_page *page = &scrub->page;
    struct hash128 token = scrub->after;
    page->failed = event->status != 0;
    page->is_last = !event->more;
    for (size_t i = 0; i < event->pair_count; i++) {
        struct hash128 digest;
        struct slice key;
        if (event->pairs[i].key.size == sizeof token.bytes)
            memcpy(token.bytes, event->pairs[i].key.data, sizeof token.bytes);
        if (token_decode(event->pairs[i].value, &digest, &key) &&
            (!scrub_keys_cover(&scrub->by_key, key) || is_mark(core, &token, &digest)))
            page->keys[page->count++] = blob_copy(key);
    }
    page->last = blob_copy(slice_of(token.bytes, sizeof token.bytes));
    read_more(core);
}

static void scan_records(struct core *core, struct scrub_keys *keys)
{
    uint64_t total = 0;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        total += tree_key_count(core, i);
    keys->total = max_u64(keys->total, total);
    disk_scan(core, TOYSTORE_RECORDS, blob_slice(keys->next), slice_of(NULL, 0), SCRUB_ASKED_KEYS,
              resume_to(step_on_records, 0, WITH_VALUES));
}

static void scan_tokens(struct core *core, const struct scrub *scrub)
{
    uint8_t from[sizeof scrub->after.bytes + 1] = {0}; /* the next token there could be */
    memcpy(from, scrub->after.bytes, sizeof scrub->after.bytes);
    disk_scan(core, TOYSTORE_TOKENS, slice_of(from, sizeof from), slice_of(NULL, 0),
              scrub->asked ? SCRUB_ASKED_KEYS : SCRUB_TICK_KEYS, resume_to(step_on_tokens, 0, 0));
}

static void step_on_turn(struct core *core, struct pace_step *step)
{
    struct scrub *scrub = container_of(step, struct scrub, step);
    if (scrub->restart) {
        scrub_keys_clear(&scrub->by_key);
        scrub->by_key.state = SCRUB_KEYS_READING;
        scrub->after = (struct hash128){{0}};
        scrub->owed = 0;
        scrub->restart = false;
    }
    if (scrub->by_key.state == SCRUB_KEYS_READING)
        scan_records(core, &scrub->by_key);
    else
        scan_tokens(core, scrub);
}

/* ---- the schedule ---- */

void scrub_tick(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    scrub->bytes -= min_u64(scrub->bytes, SCRUB_TICK_BYTES);
    scrub->owed += core->config.handoff_interval_ms / ((double)SCRUB_DAYS * 86400000);
    scrub->rest = scrub->rest == 0 || scrub->owed >= BEHIND ? 0 : scrub->rest - 1;
    bool is_due = scrub->rest == 0 && (scrub->bytes == 0 || scrub->owed > 0);
    if (!scrub->running && !core->stopping && (scrub->asked || is_due))
        request_turn(core, step_on_turn);
}

void scrub_begin(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    scrub->asked = scrub->restart = true;
    save_cursor(core, true);
    if (!scrub->running && !core->stopping)
        request_turn(core, step_on_turn);
}
