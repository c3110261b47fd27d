/* The scrub of records: reads every record in turn, so that a corrupt copy is found while the other
 * replicas are intact. A corrupt record is repaired like one that a client's read finds
 * (replica.c). The position survives a restart. The body store scrubs the bodies of chunks.
 *
 * A step reads a few records, in a turn from the pacer. A small store gets one step per tick, and a
 * large one as many as it takes to end a pass within SCRUB_DAYS. Tokens are hashes, so the position
 * shows the progress without a count of the keys. A pass that `toystore repair` has asked for takes
 * every turn that it can get, also after a restart. */
#include "core/repair/entropy_priv.h"
#include "core/replica/replica_priv.h"
#include "core/replica/tree.h"
#include "core/view/view.h"

/* A pass that is half a day behind its schedule does not rest, and gets a larger share. */
static const double BEHIND = 0.5 / (double)SCRUB_DAYS;

static void read_more(struct core *core);
static void step_on_turn(struct core *core, struct pace_step *step);

/* Returns the share of all tokens that sort before this one. */
static double share_before(const struct hash128 *token)
{
    double share = 0;
    for (size_t i = 6; i-- > 0;)
        share = (share + token->bytes[i]) / 256;
    return share;
}

unsigned scrub_permille(const struct scrub *scrub)
{
    return scrub->restart ? 0 : (unsigned)(share_before(&scrub->after) * 1000);
}

/* The value is the last token that was read. One more byte marks a requested pass, which an older
 * release then starts again as an ordinary one. */
static void save_cursor(struct core *core, bool durable)
{
    struct scrub *scrub = &core->entropy->scrub;
    struct batch batch = {0};
    uint8_t value[sizeof scrub->after.bytes + 1] = {0};
    if (!scrub->restart)
        memcpy(value, scrub->after.bytes, sizeof scrub->after.bytes);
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
}

void scrub_free(struct scrub *scrub)
{
    while (scrub->first < scrub->count)
        blob_unref(&scrub->keys[scrub->first++]);
}

/* ---- a step ---- */

static void step_request(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    scrub->running = true;
    pace_request(core, &scrub->step, PACE_LOOP, scrub->owed >= BEHIND ? PACE_DEGRADED : PACE_NORMAL,
                 step_on_turn);
}

static void pass_end(struct scrub *scrub)
{
    scrub->after = (struct hash128){{0}};
    scrub->rest = SCRUB_REST_TICKS;
    scrub->owed = 0;
    scrub->bytes = 0;
    scrub->asked = scrub->restart;
    scrub->passes++;
}

static void step_end(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    pace_end(core, &scrub->step);
    scrub_free(scrub);
    scrub->running = false;
    if (scrub->failed || core->stopping) {
        scrub->after = scrub->before;
        return;
    }
    scrub->owed -= share_before(&scrub->after) - share_before(&scrub->before);
    if (scrub->is_last)
        pass_end(scrub);
    if (++scrub->unsaved >= SCRUB_SAVE_SCANS || scrub->is_last)
        save_cursor(core, false);
    if (scrub->asked || scrub->owed > 0)
        step_request(core);
}

static void record_on_loaded(struct core *core, struct replica_work *work)
{
    core->entropy->scrub.bytes += work->entry.record.size;
    core->entropy->scrub.keys_read++;
}

/* The replica has logged a record that it could not read. It has not tried one that it refused. */
static void record_on_done(struct core *core, struct replica_work *work)
{
    struct scrub *scrub = &core->entropy->scrub;
    scrub->reads--;
    scrub->failed = scrub->failed || work->status == -EBUSY;
    if (work->damaged && scrub->asked)
        entropy_ask(core, view_partition_of(core, work->key));
    read_more(core);
}

static void read_more(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    while (scrub->first < scrub->count && scrub->reads < SCRUB_READS_MAX && !core->stopping) {
        struct blob **key = &scrub->keys[scrub->first++];
        scrub->reads++;
        replica_run_raw(core, blob_slice(*key), record_on_loaded, record_on_done, 0, 0);
        blob_unref(key);
    }
    if (scrub->reads == 0)
        step_end(core);
}

/* A key that has been dropped since the scan is read as an empty record. */
static void step_on_tokens(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    struct scrub *scrub = &core->entropy->scrub;
    scrub->first = scrub->count = 0;
    scrub->failed = event->status != 0;
    scrub->is_last = !event->more;
    for (size_t i = 0; i < event->pair_count; i++) {
        struct hash128 digest;
        struct slice key, token = event->pairs[i].key;
        if (token.size == sizeof scrub->after.bytes)
            memcpy(scrub->after.bytes, token.data, token.size);
        if (token_decode(event->pairs[i].value, &digest, &key))
            scrub->keys[scrub->count++] = blob_copy(key);
    }
    read_more(core);
}

static void step_on_turn(struct core *core, struct pace_step *step)
{
    struct scrub *scrub = container_of(step, struct scrub, step);
    struct buf from = {0};
    if (scrub->restart) {
        scrub->after = (struct hash128){{0}};
        scrub->owed = 0;
        scrub->restart = false;
    }
    scrub->before = scrub->after;
    buf_append(&from, scrub->after.bytes, sizeof scrub->after.bytes);
    buf_append(&from, "", 1); /* the next token there could be */
    disk_scan(core, TOYSTORE_TOKENS, buf_slice(&from), slice_of(NULL, 0), SCRUB_TICK_KEYS,
              resume_to(step_on_tokens, 0, 0));
    buf_free(&from);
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
        step_request(core);
}

void scrub_begin(struct core *core)
{
    struct scrub *scrub = &core->entropy->scrub;
    scrub->asked = scrub->restart = true;
    save_cursor(core, true);
    if (!scrub->running && !core->stopping)
        step_request(core);
}
