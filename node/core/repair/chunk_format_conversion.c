/* chunk_format_conversion: converts old chunks to heads and bodies; see chunk_format_conversion.h.
 * It walks the tokens once, a page at a time, and runs an empty operation on each immutable key,
 * which converts it (chunk_body_commit.c). The page ends with a durable commit of the position,
 * which also frees the page's value files, so the conversion needs space for one page only. A page
 * that fails is repeated after a pause. */
#include "core/repair/chunk_format_conversion.h"

#include "base/byte_order.h"
#include "core/members/protocol_version.h"
#include "core/replica/replica.h"
#include "core/replica/tree.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdlib.h>

enum { CONVERT_SCAN = 256, CONVERT_PAGE_CHUNKS = 16, CONVERT_RETRY_PROBES = 2 };

/* META_CONVERT holds the last token that is done, or this word. */
#define CONVERTED "done"

struct convert {
    struct convert_status status;
    struct hash128 after, page_end;
    enum { PAGE_MORE, PAGE_LAST, PAGE_FAILED } page;
    unsigned open;
    struct timer timer;
    struct pace_step step;
};

struct convert *convert_new(void)
{
    return base_alloc(sizeof(struct convert));
}

void convert_free(struct convert *convert)
{
    free(convert);
}

void convert_restore(struct core *core, struct slice value)
{
    struct convert *convert = core->convert;
    if (slice_equal(value, slice_str(CONVERTED)))
        convert->status.state = CONVERT_DONE;
    else if (value.size == sizeof convert->after.bytes)
        memcpy(convert->after.bytes, value.data, value.size);
}

static void page_on_timer(struct core *core, struct timer *timer);

static void retry_later(struct core *core)
{
    timer_set_after_ms(core, &core->convert->timer,
                       (uint64_t)CONVERT_RETRY_PROBES * core->config.probe_interval_ms,
                       page_on_timer);
}

static void page_on_committed(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct convert *convert = core->convert;
    (void)resume;
    pace_end(core, &convert->step);
    if (event->status != 0 || convert->page == PAGE_FAILED) {
        convert->status.state = CONVERT_STALLED;
        retry_later(core);
        return;
    }
    convert->after = convert->page_end;
    convert->status.state = convert->page == PAGE_LAST ? CONVERT_DONE : CONVERT_RUNNING;
    if (convert->page != PAGE_LAST)
        page_on_timer(core, NULL);
}

static void page_continue(struct core *core)
{
    struct convert *convert = core->convert;
    struct batch batch = {0};
    if (--convert->open > 0)
        return;
    if (convert->page != PAGE_FAILED)
        batch_put(&batch, TOYSTORE_META, slice_str(META_CONVERT),
                  convert->page == PAGE_LAST
                      ? slice_str(CONVERTED)
                      : slice_of(convert->page_end.bytes, sizeof convert->page_end.bytes));
    disk_commit(core, &batch, true, resume_to(page_on_committed, 0, 0));
}

/* Ends the conversion of one chunk, marks the page as failed if the chunk was not converted, and
 * commits the page after its last chunk. A corrupt chunk does not hold up the conversion: its
 * repair stores a head and a body. */
static void chunk_on_done(struct core *core, struct replica_work *work)
{
    if (work->status != 0 || work->unconverted)
        core->convert->page = PAGE_FAILED;
    page_continue(core);
}

static void page_on_scanned(struct core *core, const struct core_event *event, struct resume resume)
{
    static const struct replica_incoming nothing = {.background = true};
    struct convert *convert = core->convert;
    size_t i = 0;
    (void)resume;
    convert->open = 1;
    for (; i < event->pair_count && convert->open <= CONVERT_PAGE_CHUNKS; i++) {
        struct hash128 digest;
        struct slice key, token = event->pairs[i].key;
        if (token.size == sizeof convert->page_end.bytes)
            memcpy(convert->page_end.bytes, token.data, token.size);
        if (!token_decode(event->pairs[i].value, &digest, &key) || !key_is_immutable(key))
            continue;
        convert->open++;
        replica_run_immutable(core, key, &nothing, replica_no_change, chunk_on_done, 0, 0);
    }
    convert->page = event->status != 0                     ? PAGE_FAILED
                    : event->more || i < event->pair_count ? PAGE_MORE
                                                           : PAGE_LAST;
    page_continue(core);
}

static void page_on_turn(struct core *core, struct pace_step *step)
{
    const struct convert *convert = container_of(step, struct convert, step);
    struct buf from = {0};
    buf_append(&from, convert->after.bytes, sizeof convert->after.bytes);
    buf_append(&from, "", 1);
    disk_scan(core, TOYSTORE_TOKENS, buf_slice(&from), slice_of(NULL, 0), CONVERT_SCAN,
              resume_to(page_on_scanned, 0, 0));
    buf_free(&from);
}

static void page_on_timer(struct core *core, struct timer *timer)
{
    struct convert *convert = core->convert;
    (void)timer;
    if (core->stopping)
        return;
    if (!protocol_allows(core, PROTOCOL_BODIES) || view_partition_count(core) == 0) {
        retry_later(core);
        return;
    }
    if (convert->status.state == CONVERT_WAITING)
        convert->status.state = CONVERT_RUNNING;
    pace_request(core, &convert->step, PACE_DISK, PACE_NORMAL, page_on_turn);
}

void convert_start(struct core *core)
{
    if (!core->config.storing)
        core->convert->status.state = CONVERT_DONE;
    else if (core->convert->status.state != CONVERT_DONE)
        page_on_timer(core, NULL);
}

void convert_on_view_changed(struct core *core)
{
    struct convert *convert = core->convert;
    if (core->started && convert->status.state == CONVERT_WAITING)
        timer_set(core, &convert->timer, core->now_us, page_on_timer);
}

struct convert_status convert_status(const struct core *core)
{
    struct convert_status status = core->convert->status;
    unsigned high = (unsigned)load_be(core->convert->after.bytes, 2);
    status.permille = status.state == CONVERT_DONE ? 1000 : high * 1000 / 65536;
    return status;
}
